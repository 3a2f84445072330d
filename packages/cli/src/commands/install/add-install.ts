/** The options of `witan install`, for commander. */
import type { Command } from 'commander';
import { KUBERNETES_MINOR, STORAGE } from '@witan/kubernetes/settings';
import type { CommandContext } from '../../context.ts';
import { wrongOption } from '../../errors.ts';
import { finish, type JsonOption, list, type RunCommand } from '../../options.ts';
import type { ApplyOptions } from './apply.ts';
import type { SimulatedTee } from '../../simulated-tee.ts';

const ONLY_WITH_APPLY = ['owner-key', 'timeout'];
const NOT_WITH_APPLY = [
  'helm',
  'kustomize',
  'upgrade-from',
  'upgrade-done',
  'reference-values',
  'simulated-keys',
];

/** Adds the command. In one piece: a list of options. */
export function addInstall(
  program: Command,
  run: RunCommand,
  simulatedTee: SimulatedTee | undefined,
): void {
  const command = program
    .command('install')
    .description('install a cluster of Coordinators on Kubernetes, or print its objects')
    .option(
      '--apply',
      'apply the objects, create an owner key and a context, set the first manifest, and verify',
    )
    .option(
      '--owner-key <file>',
      'with --apply: private key of an owner, instead of a new one (repeatable)',
      list,
    )
    .option('--timeout <seconds>', 'with --apply: timeout of each step (default: 300)');
  withPlacement(withHardware(command))
    .option(
      '--owner <file>',
      'public key of an owner who approves the first manifest (repeatable; default: anyone ' +
        'can set it)',
      list,
    )
    .option('--threshold <n>', 'number of these owners who must approve it (default: 1)')
    .option('--name <name>', 'name of the Kubernetes objects (default: witan)')
    .option('-n, --namespace <name>', 'namespace of the Kubernetes objects (default: default)')
    .option('--replicas <n>', 'number of Coordinators: 1, 3, 5 or 7 (default: 3)')
    .option('--image <image>', 'Coordinator image, pinned by digest (default: from this build)')
    .option('--registry <prefix>', 'registry prefix under which this build’s images were pushed')
    .option(
      '--settings <file>',
      'JSON file with the sealing provider, floor keeper, aa.toml and cdh.toml',
    )
    .option('--key-broker', 'serve registry credentials and image keys to attested guests')
    .option('--no-key-broker', 'disable the key broker in an upgrade')
    .option('--storage <size>', `volume size of each Coordinator (default: ${STORAGE})`)
    .option('--storage-class <name>', 'StorageClass of the volumes (default: the cluster’s)')
    .option(
      '--kubernetes <version>',
      `oldest Kubernetes version to support (default: 1.${KUBERNETES_MINOR})`,
    )
    .option(
      '--reference-values <file>',
      'output file for the Coordinators’ expected measurements',
      'witan-reference-values.json',
    )
    .option(
      '--upgrade-from <file>',
      'upgrade the Coordinators with these reference values; keeps their owners, settings, size, ' +
        'storage, registry and placement unless overridden',
    )
    .option(
      '--upgrade-done',
      'remove the replaced Coordinators from the reference values; prints no YAML',
    )
    .option('--kustomize <dir>', 'write kustomize files instead of printing YAML')
    .option('--helm <dir>', 'write a Helm chart instead of printing YAML')
    .option(
      '--simulated-keys <file>',
      'keys of the simulated TEE (default: next to the reference values)',
    );
  finish(command, 'witan install --simulated --apply').action(
    (options: ApplyOptions & JsonOption) =>
      run(options, (context) => start(context, command, options, simulatedTee)),
  );
}

async function start(
  context: CommandContext,
  command: Command,
  options: ApplyOptions,
  simulatedTee: SimulatedTee | undefined,
): Promise<void> {
  const isApplied = options.apply === true;
  const wrong = command.options.find(
    (option) =>
      (isApplied ? NOT_WITH_APPLY : ONLY_WITH_APPLY).includes(option.name()) &&
      command.getOptionValueSource(option.attributeName()) === 'cli',
  );
  if (wrong !== undefined) {
    const [expected, found] = isApplied ? ['no --apply', 'both'] : ['--apply', 'nothing'];
    throw wrongOption({ option: `--${wrong.name()}`, expected, found });
  }
  if (isApplied) await (await import('./apply.ts')).installAndApply(context, options, simulatedTee);
  else await (await import('./install.ts')).install(context, options, simulatedTee);
}

/** Adds the options that say where the Coordinators run. */
export function withPlacement(command: Command): Command {
  return command
    .option('--node-selector <key=value>', 'run only on nodes with this label (repeatable)', list)
    .option('--toleration <taint>', 'tolerate the taint KEY[=VALUE][:EFFECT] (repeatable)', list)
    .option('--image-pull-secret <name>', 'Secret with registry credentials (repeatable)', list);
}

/** Adds the options for the hardware, and for the risks that an owner accepts on it. */
function withHardware(command: Command): Command {
  return command
    .option('--simulated', 'use a simulated TEE, which provides no protection (development only)')
    .option('--tee <kind>', 'TEE of the nodes: snp or tdx')
    .option(
      '--reference-values-from <file>',
      'output of witan evidence reference-values; required with --tee',
    )
    .option(
      '--runtime-class <name>',
      'runtime class, such as kata-qemu-snp-runtime-rs (default: the current or measured class, ' +
        'else kata-qemu-snp or kata-qemu-tdx)',
    )
    .option(
      '--allow-host-readable-login',
      'allow a Vault login whose credential the host can read and use to decrypt the seed',
    )
    .option(
      '--allow-old-tdx-kernel',
      'allow a TDX guest kernel before Linux 6.16, on which the host can swap the initdata',
    );
}
