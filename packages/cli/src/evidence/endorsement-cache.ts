/** The options for the cache of the hardware vendors' endorsements. */
import { join } from 'node:path';
import { AMD_ROOTS, INTEL_ROOTS } from '@witan/attestation';
import { configDirectory } from '@witan/client';
import type { Clock } from '@witan/core';
import { endorsementSettings, type DirectoryStoreOptions } from '@witan/evidence';
import type { CommandContext } from '../context.ts';
import { readTrustRoots, warnOfRoots } from './trust-roots.ts';
import { warningText } from '../output/warning-text.ts';

/** Options that all three commands take, as commander gives them. */
export interface CacheOptions {
  readonly endorsements?: string;
  readonly mirror?: readonly string[];
  readonly proxy?: string;
  readonly offline?: boolean;
  readonly maxAge?: string;
  readonly trustRoot?: readonly string[];
}

/** The store that the options describe. @throws EndorsementsError, CliError */
export async function storeOptions(
  { env, printer }: CommandContext,
  options: CacheOptions,
  clock: Clock,
): Promise<DirectoryStoreOptions> {
  const { endorsements, mirror, proxy, offline, maxAge, trustRoot = [] } = options;
  const settings = endorsementSettings(
    {
      endorsements,
      'endorsements-mirror': mirror,
      'endorsements-proxy': proxy,
      'endorsements-offline': offline,
      'endorsements-max-age': maxAge,
    },
    env,
  );
  const roots = await readTrustRoots(trustRoot);
  printer.note(warnOfRoots(roots));
  const development = roots.map(({ fingerprint }) => fingerprint);
  const { given: _given, directory, ...rest } = settings;
  return {
    ...rest,
    directory: directory ?? join(configDirectory(env), 'endorsements'),
    clock,
    roots: {
      snp: { production: AMD_ROOTS, development },
      tdx: { production: INTEL_ROOTS, development },
    },
    onEvent: (event) => {
      if ('error' in event) printer.note(`Warning: ${event.key}: ${warningText(event.error)}\n`);
    },
  };
}
