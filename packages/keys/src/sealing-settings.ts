/** The field `sealing` of the Coordinators' measured configuration, for any provider. */
import { fieldsOf } from '@witan/core';
import { parseTransitSettings } from './transit-settings.ts';
import type { SettingRefusal, TransitSettings } from './transit-settings.ts';

/** The provider that uses the SEV-SNP processor's derived key. It has no settings. */
export const SNP_DERIVED_KEY = 'snp-derived-key';

export type SealingSettings = TransitSettings | { readonly provider: typeof SNP_DERIVED_KEY };

/** Whether the value of `sealing` selects the processor's key. */
export function usesProcessorKey(sealing: unknown): boolean {
  return fieldsOf(sealing)['provider'] === SNP_DERIVED_KEY;
}

/** @returns the settings, or the first invalid one */
export function parseSealingSettings(value: unknown): SealingSettings | SettingRefusal {
  if (!usesProcessorKey(value)) return parseTransitSettings(value);
  const field = Object.keys(fieldsOf(value)).find((name) => name !== 'provider');
  if (field === undefined) return { provider: SNP_DERIVED_KEY };
  return { field, expected: 'only the field provider', found: 'an unknown field' };
}
