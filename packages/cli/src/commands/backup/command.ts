/** Defines `witan backup`. */
import { RECOVERY_CODES, VERIFY_CODES } from '../../exit-codes.ts';
import { command, group, repeatable, required, type Definition } from '../define.ts';
import { CLUSTER, CONFIG_DIR, INITDATA, MANIFEST } from '../flags.ts';
import { PLACEMENT } from '../coordinator-flags.ts';

export const BACKUP_COMMANDS: readonly Definition[] = [
  group('backup', 'save, verify and restore encrypted backups'),
  command('backup save <file>', {
    description: 'save the current state, encrypted for a threshold of recovery owners',
    flags: {
      ...MANIFEST,
      '--reference-values <file>': 'trust the Coordinators in this file from witan install',
      '--keep <n>': 'then delete all but this cluster’s newest n *.backup files in that directory',
      ...CLUSTER,
    },
    example: 'witan backup save shop.backup --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./backup.ts')).saveBackup(...args),
  }),
  command('backup schedule', {
    description: 'create a CronJob that saves a backup every hour, and wait for the first one',
    flags: {
      '--storage <size>': 'size of the volume for the backups (default: the current one, else 2Gi)',
      '--storage-class <name>': 'StorageClass of that volume (default: the cluster’s)',
      '--reuse-claim': 'take over an existing claim, and delete its older backups',
      '--image <image>': 'image of this program (default: from the Coordinators’ registry)',
      ...MANIFEST,
      ...CLUSTER,
      '--timeout <seconds>': { help: 'timeout of each step', default: '300' },
    },
    example: 'witan backup schedule --storage 10Gi',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./schedule.ts')).scheduleBackups(...args),
  }),
  command('backup verify <file>', {
    description:
      'check offline that a backup is complete and signed, and show what a restore would do',
    flags: {
      '--key <file>': repeatable('also check that this key decrypts its share'),
      ...CONFIG_DIR,
    },
    example: 'witan backup verify shop.backup --key alice.key.pem',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./backup.ts')).verifyBackup(...args),
  }),
  command('backup extract <file>', {
    description: "write a backup's manifest, and the objects that reinstall its Coordinators",
    flags: {
      '--out <dir>': required('output directory'),
      '--unverified': 'accept a backup of a cluster that this machine has never verified',
      '--settings <file>': 'settings of the installation, if they had aa.toml or cdh.toml',
      '--reference-values-from <file>': "guest measurements (default: the manifest's)",
      '--storage <size>': 'volume size of each Coordinator, as for witan install',
      '--storage-class <name>': 'StorageClass of the volumes (default: the cluster’s)',
      '--memory <size>': 'memory limit of each Coordinator, as for witan install',
      '--kubernetes <version>': 'oldest Kubernetes version to support, as for witan install',
      '--kustomize <dir>': 'write kustomize files instead of YAML',
      '--helm <dir>': 'write a Helm chart instead of YAML',
      '--simulated-keys <file>': 'keys of the simulated TEE (default: in this directory)',
      ...CONFIG_DIR,
      ...PLACEMENT,
    },
    example: 'witan backup extract shop.backup --out restored',
    exitCodes: VERIFY_CODES,
    run: async (context, ...rest) =>
      (await import('./extract.ts')).extractBackup(context, ...rest, context.ports.simulatedTee),
  }),
  command('backup restore <file>', {
    description: 'restore a backup into a new installation; needs a threshold of owners',
    flags: {
      '--key <file>': repeatable('private key of a recovery owner'),
      '--share <file>': repeatable('decrypted recovery share, instead of --key'),
      '--accept-loss': 'give up every change made after the backup',
      '--accept-missing <slot...>': 'restore without these slots, or the floor-keeper',
      '--manifest <file>': 'trust these Coordinators (default: the last verified ones)',
      '--owner-key <file>': repeatable('approve --manifest as the next manifest'),
      '--previous <hash>': 'let --manifest change anything in the state with this transition',
      '--upload-token <token>': 'token in WITAN_RESTORE_BACKUP, if no first owner signs the upload',
      ...INITDATA,
      '--no-floor': 'restore from a machine that has never verified the cluster',
      '--wait <seconds>': 'wait up to this many seconds for the cluster (default: 30)',
      ...CLUSTER,
    },
    example:
      'witan backup restore shop.backup --key alice.key.pem --accept-loss --endpoint kubernetes',
    exitCodes: RECOVERY_CODES,
    run: async (...args) => (await import('./backup.ts')).restoreBackup(...args),
  }),
];
