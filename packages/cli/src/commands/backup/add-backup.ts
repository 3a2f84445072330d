/** The commands `witan backup …` and their options, for commander. */
import type { Command } from 'commander';
import type { TrustOptions } from '../../trust/trust.ts';
import { withPlacement } from '../install/add-install.ts';
import {
  CONFIG_DIR,
  finish,
  INITDATA,
  type JsonOption,
  list,
  MANIFEST,
  type RunCommand,
  withCluster,
} from '../../options.ts';
import type { RestoreOptions, VerifyBackupOptions } from './backup.ts';
import type { ExtractOptions } from './extract.ts';
import type { SimulatedTee } from '../../simulated-tee.ts';

const load = () => import('./backup.ts');

/** Adds the group `backup`. */
export function addBackup(
  program: Command,
  run: RunCommand,
  simulatedTee: SimulatedTee | undefined,
): void {
  const group = program.command('backup').description('save, verify and restore encrypted backups');
  const save = withCluster(
    group
      .command('save <file>')
      .description('save the current state, encrypted for a threshold of recovery owners')
      .option(...MANIFEST),
  );
  finish(save, 'witan backup save shop.backup --endpoint witan-0:7070').action(
    (file: string, options: TrustOptions & JsonOption) =>
      run(options, async (context) => (await load()).saveBackup(context, file, options)),
  );
  const verify = group
    .command('verify <file>')
    .description(
      'check offline that a backup is complete and signed, and show what a restore would do',
    )
    .option('--key <file>', 'also check that this key decrypts its share (repeatable)', list)
    .option(...CONFIG_DIR);
  finish(verify, 'witan backup verify shop.backup --key alice.key.pem').action(
    (file: string, options: VerifyBackupOptions & JsonOption) =>
      run(options, async (context) => (await load()).verifyBackup(context, file, options)),
  );
  addExtract(group, run, simulatedTee);
  const restore = withCluster(
    group
      .command('restore <file>')
      .description('restore a backup into a new installation; needs a threshold of owners')
      .option('--key <file>', 'private key of a recovery owner (repeatable)', list)
      .option('--share <file>', 'decrypted recovery share, instead of --key (repeatable)', list)
      .option('--accept-loss', 'give up every change made after the backup')
      .option('--accept-missing <slot...>', 'restore without these slots, or the floor-keeper')
      .option('--manifest <file>', 'trust these Coordinators (default: the last verified ones)')
      .option('--owner-key <file>', 'approve --manifest as the next manifest (repeatable)', list)
      .option(...INITDATA)
      .option('--no-floor', 'restore from a machine that has never verified the cluster')
      .option('--wait <seconds>', 'wait up to this many seconds for the cluster (default: 30)'),
  );
  const example =
    'witan backup restore shop.backup --key alice.key.pem --accept-loss --endpoint kubernetes';
  finish(restore, example).action((file: string, options: RestoreOptions & JsonOption) =>
    run(options, async (context) => (await load()).restoreBackup(context, file, options)),
  );
}

function addExtract(group: Command, run: RunCommand, simulatedTee: SimulatedTee | undefined): void {
  const command = group
    .command('extract <file>')
    .description("write a backup's manifest, and the objects that reinstall its Coordinators")
    .requiredOption('--out <dir>', 'output directory')
    .option('--unverified', 'accept a backup of a cluster that this machine has never verified')
    .option('--settings <file>', 'settings of the installation, if they had aa.toml or cdh.toml')
    .option('--reference-values-from <file>', "guest measurements (default: the manifest's)")
    .option('--storage <size>', 'volume size of each Coordinator, as for witan install')
    .option('--storage-class <name>', 'StorageClass of the volumes (default: the cluster’s)')
    .option('--kubernetes <version>', 'oldest Kubernetes version to support, as for witan install')
    .option('--kustomize <dir>', 'write kustomize files instead of YAML')
    .option('--helm <dir>', 'write a Helm chart instead of YAML')
    .option('--simulated-keys <file>', 'keys of the simulated TEE (default: in this directory)')
    .option(...CONFIG_DIR);
  finish(withPlacement(command), 'witan backup extract shop.backup --out restored').action(
    (file: string, options: ExtractOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./extract.ts')).extractBackup(context, file, options, simulatedTee),
      ),
  );
}
