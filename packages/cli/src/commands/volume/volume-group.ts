/** The commands `witan volume …` and their options, for commander. */
import type { Command } from 'commander';
import {
  CONFIG_DIR,
  finish,
  type JsonOption,
  list,
  MANIFEST,
  type RunCommand,
  withCluster,
  withOwners,
} from '../../options.ts';
import type { VolumeRestoreOptions } from './volume-restore.ts';
import type { VolumeChangeOptions, VolumeListOptions } from './volume.ts';

const CHANGE_HELP = `
  VOLUME is WORKLOAD/NAME/ORDINAL, as in witan volume list. A pod that holds the volume loses it
  and its certificate. With --propose or --attach, the change waits until enough owners have
  approved it with the same command or with witan approve --proposal ID.`;

const DESCRIPTIONS = {
  accept: 'let one restored copy of a disk open, once',
  reset: 'give up the data, and let a blank disk become a new volume',
  erase: 'delete the key, so that the cluster never opens the data again',
} as const;

/** Adds the group `volume`. */
export function addVolume(program: Command, run: RunCommand): void {
  const group = program
    .command('volume')
    .description('list, accept, reset, erase and restore encrypted volumes');
  const listing = withCluster(
    group
      .command('list')
      .description('list the encrypted volumes that pods have used')
      .option('--workload <name>', 'list only the volumes of this workload')
      .option(...MANIFEST),
  );
  finish(listing, 'witan volume list --endpoint witan-0:7070').action(
    (options: VolumeListOptions & JsonOption) =>
      run(options, async (context) => (await import('./volume.ts')).volumeList(context, options)),
  );
  for (const action of ['accept', 'reset', 'erase'] as const) addChange(group, run, action);
  addRestore(group, run);
}

function addChange(group: Command, run: RunCommand, action: keyof typeof DESCRIPTIONS): void {
  const command = group.command(`${action} <volume>`).description(DESCRIPTIONS[action]);
  if (action === 'accept') {
    command
      .requiredOption('--counter <number>', "the disk's counter, from the refused pod's log")
      .option('--id <hex>', "the disk's volume ID, from the same log (default: the current one)");
  }
  withCluster(withOwners(command.option(...MANIFEST))).addHelpText('after', CHANGE_HELP);
  const counter = action === 'accept' ? ' --counter 17' : '';
  finish(command, `witan volume ${action} db/data/0${counter} --owner-key alice.key.pem`).action(
    (name: string, options: VolumeChangeOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./volume.ts')).changeVolume(context, action, name, options),
      ),
  );
}

function addRestore(group: Command, run: RunCommand): void {
  const command = group
    .command('restore')
    .description("decrypt a disk image with the recovery owners' keys, without a cluster")
    .requiredOption('--image <file>', 'raw copy of the claim’s block device; it is not changed')
    .requiredOption('--out <file>', 'new file for the plaintext ext4 image')
    .option('--key <file>', 'private key of a recovery owner (repeatable)', list)
    .option('--share <file>', 'share from witan share open, instead of a key (repeatable)', list)
    .option(...CONFIG_DIR)
    .option('--unverified', 'skip the check that the image comes from a cluster verified here');
  const example =
    'witan volume restore --image disk.img --key alice.key.pem --key bob.key.pem --out data.ext4';
  finish(command, example).action((options: VolumeRestoreOptions & JsonOption) =>
    run(options, async (context) =>
      (await import('./volume-restore.ts')).volumeRestore(context, options),
    ),
  );
}
