/** Defines `witan purge`. */
import { CHANGE_CODES } from '../../exit-codes.ts';
import { command, type Definition } from '../define.ts';
import { APPROVAL, CLUSTER, MANIFEST } from '../flags.ts';

const NOTES = `
  Items are named secret/NAME, volume/WORKLOAD/NAME/ORDINAL and transit-key/WORKLOAD/KEY. In a
  pattern, * matches any characters. Without --delete-data, the command only lists the items.
  An item that a retained revision uses matches only its full name.

  One change deletes up to 256 items. With all keys at hand, the command makes as many changes as it
  needs. With --propose or --prepare, run it again after each one has taken effect.`;

export const PURGE_COMMANDS: readonly Definition[] = [
  command('purge <patterns...>', {
    description: 'list or delete the values, volumes and transit keys that no workload uses',
    flags: {
      '--delete-data': 'delete the items, which cannot be undone',
      ...MANIFEST,
      ...APPROVAL,
      ...CLUSTER,
    },
    notes: NOTES,
    example: "witan purge '*/preview-*' --delete-data --owner-key alice.key.pem",
    exitCodes: CHANGE_CODES,
    run: async (...args) => (await import('./purge.ts')).purge(...args),
  }),
];
