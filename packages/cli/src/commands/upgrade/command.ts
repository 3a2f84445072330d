/** Defines `witan upgrade` and `witan scale`. */
import { UPDATE_CODES } from '../../exit-codes.ts';
import { command, repeatable, type Definition, type Flags } from '../define.ts';
import { CONFIG_DIR, INITDATA, MANIFEST, VERBOSE } from '../flags.ts';
import { COORDINATOR_SETTINGS, INSTALL_FILES } from '../coordinator-flags.ts';
import type { GivenOptions } from './upgrade.ts';

const ROLLOUT: Flags = {
  '--reference-values <file>':
    'reference values file from witan install, which is updated (default: ' +
    'witan-reference-values.json if it exists, else that of the context)',
  '--owner-key <file>': repeatable(
    'private key of an owner who approves (default: the stored one)',
  ),
  '--dry-run': 'show the plan, and change nothing',
  '--no-apply': 'write the YAML when it is safe to apply, instead of applying it',
  '--out <dir>':
    'directory for the manifests and the YAML (default: witan-upgrade, or one of the context)',
  ...INITDATA,
  ...VERBOSE,
  '--skip-pod-check': 'continue although some pods may refuse the new Coordinators',
  ...MANIFEST,
  '--endpoint <host:port>': repeatable('Coordinator address (default: the installed pods)'),
  '--context <name>': 'context to use (default: the current context)',
  ...CONFIG_DIR,
  '--cluster <id>': 'use this verified cluster',
  '--timeout <seconds>': { help: 'timeout of each step, and for each replica', default: '300' },
};

export const UPGRADE_COMMANDS: readonly Definition[] = [
  command('upgrade', {
    description: 'replace the Coordinators on Kubernetes with this version, or with new settings',
    flags: {
      ...COORDINATOR_SETTINGS,
      '--forget-peers': 'keep the build, and stop trusting replaced builds and older firmware',
      '--allow-downgrade': 'allow a weaker guest, or looser platform requirements',
      ...ROLLOUT,
    },
    example: 'witan upgrade --owner-key alice.key.pem',
    exitCodes: UPDATE_CODES,
    run: async (context, ...rest) =>
      (await import('./upgrade.ts')).upgrade(context, ...rest, context.ports.simulatedTee),
  }),
  command('scale <replicas>', {
    description: 'change the number of Coordinators on Kubernetes to 3, 5 or 7',
    flags: { ...INSTALL_FILES, ...ROLLOUT },
    example: 'witan scale 5 --owner-key alice.key.pem',
    exitCodes: UPDATE_CODES,
    run: async (context, replicas, options: GivenOptions) => {
      const { upgrade } = await import('./upgrade.ts');
      await upgrade(context, { ...options, replicas }, context.ports.simulatedTee);
    },
  }),
];
