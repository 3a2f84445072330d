/** Defines `witan deploy`. */
import { UPDATE_CODES } from '../../exit-codes.ts';
import { command, repeatable, required, type Definition } from '../define.ts';
import { INSTALLATION, SHOW_LOGS, WEAKENING } from '../flags.ts';
import { configuredOptions, WORKLOAD_SETTINGS } from '../workload-flags.ts';
import type { DeployOptions } from './deploy.ts';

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
