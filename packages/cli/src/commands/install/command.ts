/** Defines `witan install`. */
import { STORAGE } from '@witan/kubernetes/settings';
import { wrongOption } from '../../errors.ts';
import { UPDATE_CODES } from '../../exit-codes.ts';
import { command, repeatable, type Definition, type RunContext } from '../define.ts';
import type { ApplyOptions } from './apply.ts';
import { COORDINATOR_SETTINGS } from '../coordinator-flags.ts';

const ONLY_WITH_APPLY = ['owner-key', 'recovery-owner', 'no-shares', 'timeout', 'cluster'];
const NOT_WITH_APPLY = [
  'helm',
  'kustomize',
  'upgrade-from',
  'upgrade-done',
  'reference-values',
  'simulated-keys',
];

export const INSTALL_COMMANDS: readonly Definition[] = [
  command('install', {
    description: 'install a cluster of Coordinators on Kubernetes, or print its objects',
    flags: {
      '--apply':
        'apply the objects, create an owner key and a context, set the first manifest, and verify',
      '--owner-key <file>': repeatable(
        'with --apply: private key of an owner, instead of a new one',
      ),
      '--recovery-owner <file>': repeatable('with --apply: public key that only holds a share'),
      '--no-shares': 'with --apply: give no recovery shares to the owners of --owner',
      '--timeout <seconds>': 'with --apply: timeout of each step (default: 300)',
      '--cluster <new>': {
        help: 'with --apply: replace the cluster that is pinned for this namespace',
        choices: ['new'],
      },
      '--simulated': 'use a simulated TEE, which provides no protection (development only)',
      '--tee <kind>': 'TEE of the Coordinators: snp or tdx, or az-snp or az-tdx for peer pods',
      '--name <name>': 'name of the Kubernetes objects (default: witan)',
      '-n, --namespace <name>': 'namespace of the Kubernetes objects (default: default)',
      '--replicas <n>': 'number of Coordinators: 1, 3, 5 or 7 (default: 3)',
      '--storage <size>': `volume size of each Coordinator (default: ${STORAGE})`,
      '--storage-class <name>': 'StorageClass of the volumes (default: the cluster’s)',
      '--reference-values <file>': {
        help: 'output file for the Coordinators’ expected measurements',
        default: 'witan-reference-values.json',
      },
      '--upgrade-from <file>':
        'upgrade the Coordinators with these reference values; keeps their owners, settings, ' +
        'size, storage, network and placement unless overridden',
      '--upgrade-done':
        'remove the replaced Coordinators from the reference values; prints no YAML',
      ...COORDINATOR_SETTINGS,
    },
    example: 'witan install --simulated --apply',
    exitCodes: UPDATE_CODES,
    run: async (context, options: ApplyOptions) => {
      checkFlags(context, options.apply === true);
      const start = options.apply
        ? (await import('./apply.ts')).installAndApply
        : (await import('./install.ts')).install;
      await start(context, options, context.ports.simulatedTee);
    },
  }),
];

function checkFlags({ parsed }: RunContext, isApplied: boolean): void {
  const wrong = parsed.options.find(
    (option) =>
      (isApplied ? NOT_WITH_APPLY : ONLY_WITH_APPLY).includes(option.name()) &&
      parsed.getOptionValueSource(option.attributeName()) === 'cli',
  );
  if (wrong === undefined) return;
  const [expected, found] = isApplied ? ['no --apply', 'both'] : ['--apply', 'nothing'];
  throw wrongOption({ option: `--${wrong.name()}`, expected, found });
}
