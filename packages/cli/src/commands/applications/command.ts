/** Defines `witan application` and `witan rollback`. */
import { UPDATE_CODES, VERIFY_CODES } from '../../exit-codes.ts';
import { command, group, repeatable, type Definition, type Flags } from '../define.ts';
import { CLUSTER, MANIFEST, RESTORING, UPDATE, VERBOSE } from '../flags.ts';

const CHANGE: Flags = {
  ...UPDATE,
  '--dry-run': 'show what would change, and send nothing',
  ...VERBOSE,
  ...MANIFEST,
  ...CLUSTER,
};

export const APPLICATIONS_COMMANDS: readonly Definition[] = [
  group('application', 'manage applications, their old pods and their deploy keys'),
  command('application list', {
    description: 'list the applications in the active manifest',
    flags: { ...MANIFEST, ...CLUSTER },
    example: 'witan application list',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./applications.ts')).list(...args),
  }),
  command('application history <application>', {
    description: 'list the generations that changed an application',
    flags: { ...MANIFEST, ...CLUSTER },
    example: 'witan application history shop',
    exitCodes: VERIFY_CODES,
    run: async (context, application, options: object) =>
      (await import('../../approvals/history.ts')).history(context, { ...options, application }),
  }),
  command('application remove <application>', {
    description: 'remove the workloads of an application, and revoke their certificates',
    flags: {
      '-y, --yes': 'do not ask for confirmation on a terminal',
      '--delete-data': 'also delete its held values, encrypted volumes and transit keys',
      ...CHANGE,
    },
    example: 'witan application remove shop --owner-key alice.key.pem',
    exitCodes: UPDATE_CODES,
    run: async (...args) => (await import('./applications.ts')).remove(...args),
  }),
  command('application retire <application>', {
    description: 'after a rollout, stop accepting all but the newest pods of an application',
    flags: CHANGE,
    example: 'witan application retire shop --owner-key alice.key.pem',
    exitCodes: UPDATE_CODES,
    run: async (...args) => (await import('./applications.ts')).retire(...args),
  }),
  command('application grant <application>', {
    description: 'let deploy keys release an application without the owners',
    flags: {
      '--key <file>': repeatable('public key to add; ci.pub.pem gets the name ci'),
      '--threshold <n>': 'number of deploy keys that must sign (default: as before, or 1)',
      '--out <file>': 'also write the cluster file for witan context import',
      '--allow-renewals': 'accept that each release renews all pods under a per-update mesh CA',
      ...CHANGE,
    },
    example: 'witan application grant shop --key ci.pub.pem --out witan-cluster.json',
    exitCodes: UPDATE_CODES,
    run: async (...args) => (await import('./deployers.ts')).grant(...args),
  }),
  command('application revoke <application> [name...]', {
    description: 'remove deploy keys, and list the pods and secrets that they could reach',
    flags: {
      '--all': 'remove all deploy keys of the application',
      '--threshold <n>': 'number of the remaining keys that must sign (default: as before)',
      ...CHANGE,
    },
    example: 'witan application revoke shop ci',
    exitCodes: UPDATE_CODES,
    run: async (...args) => (await import('./deployers.ts')).revoke(...args),
  }),
  command('application pause [application]', {
    description: 'suspend the deploy keys of one application, or of all',
    flags: CHANGE,
    example: 'witan application pause shop',
    exitCodes: UPDATE_CODES,
    run: async (...args) => (await import('./deployers.ts')).setPaused(true, ...args),
  }),
  command('application resume [application]', {
    description: 'accept the paused deploy keys of one application, or of all, again',
    flags: CHANGE,
    example: 'witan application resume shop',
    exitCodes: UPDATE_CODES,
    run: async (...args) => (await import('./deployers.ts')).setPaused(false, ...args),
  }),
  command('rollback <application>', {
    description: 'return an application to an earlier generation, as a new approved change',
    flags: {
      '--to <generation>': 'generation to return to (default: before its last change)',
      '--allow-downgrade': 'allow a retired or weaker guest, or looser platform requirements',
      '--adopt': 'take over workload names that a removed application has used since',
      '--share-secret <name>': repeatable('secret that another application also uses'),
      ...RESTORING,
      ...CHANGE,
    },
    example: 'witan rollback shop --owner-key alice.key.pem',
    exitCodes: UPDATE_CODES,
    run: async (...args) => (await import('./applications.ts')).rollback(...args),
  }),
];
