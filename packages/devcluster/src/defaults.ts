/** Allowed values and defaults of the development commands. */
import type { TeeChoice } from './reference-values.ts';

/** The TEE choices for a cluster. */
export const TEE_CHOICES: readonly TeeChoice[] = [
  'snp',
  'tdx',
  'mixed',
  'azure',
  'azure-tdx',
  'hybrid',
];

/** Default directory of a cluster. */
export const DIRECTORY = '.witan/dev';

/** Default directory of the quickstart. */
export const QUICKSTART_DIRECTORY = '.witan/quickstart';
