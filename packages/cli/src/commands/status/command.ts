/** Defines `witan status`. */
import { VERIFY_CODES } from '../../exit-codes.ts';
import { command, type Definition } from '../define.ts';
import { CLUSTER, EXPECTED_MANIFEST, FIRST_REFERENCE_VALUES } from '../flags.ts';

export const STATUS_COMMANDS: readonly Definition[] = [
  command('status', {
    description: 'show the status of each replica',
    flags: {
      ...EXPECTED_MANIFEST,
      ...FIRST_REFERENCE_VALUES,
      '--watch': 'watch for changes until interrupted',
      ...CLUSTER,
    },
    example: 'witan status --endpoint witan-0:7070,witan-1:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./status.ts')).status(...args),
  }),
];
