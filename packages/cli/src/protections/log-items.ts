/** Tells signers and verifiers who can read what an application prints (I13). */
import { fingerprintOf, logSettingsIn } from './log-readers.ts';
import type { Initdata } from './documents.ts';
import type { Items } from './items.ts';
import type { Guests } from './subjects.ts';

/** One statement for each reader. It claims no protection, so it needs no condition. */
export const LOG_ITEMS: Items<{
  readonly document: Initdata | undefined;
  readonly owners: Guests['owners'];
}> = {
  'log-readers': ({ document, owners = [] }) =>
    logSettingsIn(document).readers.map((reader) => {
      const fingerprint = fingerprintOf(reader);
      const owner = owners.find((one) => one.fingerprint === fingerprint);
      const who = owner ? `the owner ${owner.name}` : `the key ${fingerprint}, of no owner,`;
      return ['host', `${who} can decrypt the logs, with any user data in them`];
    }),
};
