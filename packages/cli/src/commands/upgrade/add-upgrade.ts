/** The options of `witan upgrade` and `witan scale`, for commander. */
import type { Command } from 'commander';
import { CONFIG_DIR, finish, INITDATA, VERBOSE, list, MANIFEST } from '../../options.ts';
import type { JsonOption, RunCommand } from '../../options.ts';
import type { GivenOptions } from './upgrade.ts';
import type { SimulatedTee } from '../../simulated-tee.ts';

/** Options of `install` that an upgrade cannot change, or that have another meaning here. */
const FIXED: readonly string[] = [
  'apply',
  'owner-key',
  'timeout',
  'simulated',
  'tee',
  'name',
  'namespace',
  'replicas',
  'storage',
  'storage-class',
  'reference-values',
  'upgrade-from',
  'upgrade-done',
];
/** Options of `install` that select where the objects and keys are. */
const FILES: readonly string[] = ['helm', 'kustomize', 'simulated-keys'];

/** Adds both commands; `install` has to be there already. */
export function addUpgrade(
  program: Command,
  run: RunCommand,
  simulatedTee: SimulatedTee | undefined,
): void {
  const install = program.commands.find((one) => one.name() === 'install');
  const upgrade = program
    .command('upgrade')
    .description('replace the Coordinators on Kubernetes with this version, or with new settings');
  const scale = program
    .command('scale <replicas>')
    .description('change the number of Coordinators on Kubernetes to 3, 5 or 7');
  for (const option of install?.options ?? []) {
    if ([...FIXED, 'output', 'json'].includes(option.name())) continue;
    upgrade.addOption(option);
    if (FILES.includes(option.name())) scale.addOption(option);
  }
  upgrade.option('--allow-downgrade', 'allow looser platform requirements than the manifest has');
  const start = (options: GivenOptions & JsonOption): Promise<void> =>
    run(options, async (context) =>
      (await import('./upgrade.ts')).upgrade(context, options, simulatedTee),
    );
  finish(withCommon(upgrade), 'witan upgrade --owner-key alice.key.pem').action(start);
  finish(withCommon(scale), 'witan scale 5 --owner-key alice.key.pem').action(
    (replicas: string, options: GivenOptions & JsonOption) => start({ ...options, replicas }),
  );
}

function withCommon(command: Command): Command {
  return command
    .option(
      '--reference-values <file>',
      'reference values file from witan install, which is updated (default: ' +
        'witan-reference-values.json if it exists, else that of the context)',
    )
    .option(
      '--owner-key <file>',
      'private key of an owner who approves (repeatable; default: the stored one)',
      list,
    )
    .option('--dry-run', 'show the plan, and change nothing')
    .option('--no-apply', 'write the YAML when it is safe to apply, instead of applying it')
    .option(
      '--out <dir>',
      'directory for the manifests and the YAML (default: witan-upgrade, or one of the context)',
    )
    .option(...INITDATA)
    .option(...VERBOSE)
    .option('--skip-pod-check', 'continue although some pods may refuse the new Coordinators')
    .option(...MANIFEST)
    .option(
      '--endpoint <host:port>',
      'Coordinator address (repeatable; default: the installed pods)',
      list,
    )
    .option('--context <name>', 'context to use (default: the current context)')
    .option(...CONFIG_DIR)
    .option('--cluster <id>', 'use this verified cluster')
    .option('--timeout <seconds>', 'timeout of each step, and for each replica', '300');
}
