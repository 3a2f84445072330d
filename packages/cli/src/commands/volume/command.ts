/** Defines `witan volume`. */
import { CHANGE_CODES, VERIFY_CODES } from '../../exit-codes.ts';
import { command, group, repeatable, required, type Definition } from '../define.ts';
import { APPROVAL, CLUSTER, CONFIG_DIR, MANIFEST } from '../flags.ts';

const CHANGE_NOTES = `
  VOLUME is WORKLOAD/NAME/ORDINAL, as in witan volume list. A pod that holds the volume loses it
  and its certificate. With --propose or --attach, the change waits until enough owners have
  approved it with the same command or with witan approve --proposal ID.`;

export const VOLUME_COMMANDS: readonly Definition[] = [
  group('volume', 'list, accept, reset, erase and restore encrypted volumes'),
  command('volume list', {
    description: 'list the encrypted volumes that pods have used',
    flags: {
      '--workload <name>': 'list only the volumes of this workload',
      ...MANIFEST,
      ...CLUSTER,
    },
    example: 'witan volume list --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./volume.ts')).volumeList(...args),
  }),
  command('volume accept <volume>', {
    description: 'let one restored copy of a disk open, once',
    flags: {
      '--counter <number>': required("the disk's counter, from the refused pod's log"),
      '--id <hex>': "the disk's volume ID, from the same log (default: the current one)",
      ...MANIFEST,
      ...APPROVAL,
      ...CLUSTER,
    },
    notes: CHANGE_NOTES,
    example: 'witan volume accept db/data/0 --counter 17 --owner-key alice.key.pem',
    exitCodes: CHANGE_CODES,
    run: async (context, ...rest) =>
      (await import('./volume.ts')).changeVolume(context, 'accept', ...rest),
  }),
  command('volume reset <volume>', {
    description: 'give up the data, and let a blank disk become a new volume',
    flags: { ...MANIFEST, ...APPROVAL, ...CLUSTER },
    notes: CHANGE_NOTES,
    example: 'witan volume reset db/data/0 --owner-key alice.key.pem',
    exitCodes: CHANGE_CODES,
    run: async (context, ...rest) =>
      (await import('./volume.ts')).changeVolume(context, 'reset', ...rest),
  }),
  command('volume erase <volume>', {
    description: 'delete the key, so that the cluster never opens the data again',
    flags: { ...MANIFEST, ...APPROVAL, ...CLUSTER },
    notes: CHANGE_NOTES,
    example: 'witan volume erase db/data/0 --owner-key alice.key.pem',
    exitCodes: CHANGE_CODES,
    run: async (context, ...rest) =>
      (await import('./volume.ts')).changeVolume(context, 'erase', ...rest),
  }),
  command('volume restore', {
    description: "decrypt a disk image with the recovery owners' keys, without a cluster",
    flags: {
      '--image <file>': required('raw copy of the claim’s block device; it is not changed'),
      '--out <file>': required('new file for the plaintext ext4 image'),
      '--key <file>': repeatable('private key of a recovery owner'),
      '--share <file>': repeatable('share from witan share open, instead of a key'),
      ...CONFIG_DIR,
      '--unverified': 'skip the check that the image comes from a cluster verified here',
    },
    example:
      'witan volume restore --image disk.img --key alice.key.pem --key bob.key.pem --out ' +
      'data.ext4',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./volume-restore.ts')).volumeRestore(...args),
  }),
];
