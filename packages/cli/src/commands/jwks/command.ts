/** Defines `witan jwks`. */
import { VERIFY_CODES } from '../../exit-codes.ts';
import { command, required, type Definition } from '../define.ts';
import { CLUSTER, MANIFEST } from '../flags.ts';

export const JWKS_COMMANDS: readonly Definition[] = [
  command('jwks', {
    description: 'export the keys that validate JWT-SVIDs, and the OIDC discovery document',
    flags: {
      '--out <dir>': required('write the files to this directory'),
      ...MANIFEST,
      ...CLUSTER,
    },
    example: 'witan jwks --out public --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./jwks.ts')).jwks(...args),
  }),
];
