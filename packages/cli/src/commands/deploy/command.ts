/** Defines `witan deploy`. */
import { UPDATE_CODES } from '../../exit-codes.ts';
import { command, repeatable, required, type Definition, type Flags } from '../define.ts';
import { RESTORING, SHOW_LOGS } from '../flags.ts';
import { WORKLOAD_SETTINGS } from '../generate/flags.ts';
import { configuredOptions } from '../generate/command.ts';
import type { DeployOptions } from './deploy.ts';

/** Flags that select an installation, its files and the keys that sign. */
export const INSTALLATION: Flags = {
  '--owner-key <file>': repeatable('private key of an owner who approves, besides the stored one'),
  '--reference-values <file>':
    'reference values from witan install (default: witan-reference-values.json if it ' +
    'exists, else those of the context)',
  '--context <name>': 'context to use (default: the current context)',
  '--endpoint <host:port>': repeatable('Coordinator address (default: the installed pods)'),
  '--cluster <id>': 'use this verified cluster; "new" after reinstalling the Coordinators',
  '--simulated-keys <file>':
    'keys of the simulated TEE, which are copied to the workloads’ namespaces (default: ' +
    'next to the reference values, else from the cluster)',
};

/** The flags of a new revision that each name a weakening. */
export const WEAKENING: Flags = {
  '--no-mesh': 'take the pods out of the mesh (default: as the previous revision)',
  '--no-hold-secrets': 'give held Secrets to the host (default: as the previous revision)',
  '--no-strict': 'stop using --strict (default: as the previous revision)',
  '--no-encrypt-logs': 'stop encrypting logs to anyone (default: as the previous revision)',
  '--allow-lost-writes': 'allow writable claims that are not encrypted, whose writes are lost',
  ...RESTORING,
};

export const DEPLOY_COMMANDS: readonly Definition[] = [
  command('deploy', {
    description: 'deploy files in one step: generate, sign, apply, wait and verify',
    flags: {
      '-f, --file <path>': required(repeatable('YAML file or directory to deploy')),
      '--out <dir>':
        'output directory for the manifest and generated YAML (default: that of the context; ' +
        'with a reference values file witan-deployment, which also gets the owner key)',
      '--owner <name|file>': repeatable(
        'owner who approves, whose key is created on first use (default: owner); or the ' +
          'public key file of another owner',
      ),
      '--keep <manifest>': 'active manifest, if it was not deployed from this directory',
      '--dry-run':
        'show the manifest changes and run the server-side checks; write and apply nothing',
      '-n, --namespace <name>':
        'namespace for objects without one (default: from the kubectl context)',
      '--upgrade-done':
        'stop accepting the previous pods; fails if any is still running (automatic with ' +
        '--application, unless only the guest image or minimum TCB has changed)',
      '--recreate': 'delete and recreate Pods and Jobs that cannot be updated in place',
      ...SHOW_LOGS,
      '--client-side': 'use client-side apply, for objects that server-side apply rejects',
      '-y, --yes': 'do not ask before removing running workloads',
      '--timeout <seconds>': { help: 'timeout of each step', default: '180' },
      ...INSTALLATION,
      '-R, --recursive': 'also read subdirectories',
      '-l, --selector <labels>': 'also make the pods with these labels confidential',
      ...WORKLOAD_SETTINGS,
      ...WEAKENING,
    },
    example: 'witan deploy --application shop -f app/',
    exitCodes: UPDATE_CODES,
    run: async (context, options: DeployOptions) =>
      (await import('./deploy.ts')).deploy(context, {
        ...options,
        ...(await configuredOptions(context)),
      }),
  }),
];
