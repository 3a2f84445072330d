/** The last generations that pods of version 0.3.0 accept are kept for replacing them (I14). */
import type { ValidatedManifest } from '@witan/manifest';
import { expect, it } from 'vitest';
import { refuseLastGenerations } from '../../src/checks/last-generation.ts';
import type { Asked } from '../../src/checks/removals.ts';

function manifestWith(changed: readonly string[]): ValidatedManifest {
  const entries = ['db', 'web', 'new'].map(
    (name) => [name, { text: String(changed.includes(name)) }] as const,
  );
  return { workloads: new Map(entries) } as unknown as ValidatedManifest;
}

it.each([
  [64_511, ['new'], '', undefined],
  [64_512, ['new'], '', 'db, web'],
  [64_512, ['new'], 'true', undefined],
  [65_535, ['web'], '', undefined],
  [65_536, ['web'], '', 'db'],
  [65_536, ['db', 'web'], '', undefined],
  [65_537, ['new'], '', undefined],
])(
  'in generation %i, an update of %j with consent "%s" stops for %s',
  async (generation, changed, consent, workloads) => {
    const asked = {
      context: { env: { WITAN_STRAND_OLD_PODS: consent }, printer: { note: () => undefined } },
      client: { getRotations: () => Promise.resolve({ seed: { stranded: ['db', 'web'] } }) },
      deployment: { mark: { generation }, manifest: manifestWith([]) },
    } as unknown as Asked;
    const outcome = await refuseLastGenerations(asked, manifestWith(changed)).catch(
      (error: unknown) => error,
    );
    expect({ outcome }).toMatchObject({
      outcome: workloads && { code: 'CLI_PODS_TOO_OLD', fields: { workloads } },
    });
  },
);
