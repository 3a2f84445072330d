/** The commands `witan helm …` and their options, for commander. */
import type { Command } from 'commander';
import type { CommandContext } from '../../context.ts';
import { withInstallation } from '../deploy/add-deploy.ts';
import { inheritOptions, type ReadSettings } from '../deploy/generate-options.ts';
import { CONFIG_DIR, finish, type JsonOption, type RunCommand } from '../../options.ts';
import type { HelmOptions, Invocation } from './release.ts';

type Verb = (context: CommandContext, invocation: Invocation) => Promise<void>;

/** Options of `generate` for its input and output, or that `witan helm` decides itself. */
const EXCLUDED = [
  '--file',
  '--recursive',
  '--out',
  '--manifest-dir',
  '--check',
  '--keep',
  '--upgrade-done',
  // Helm's --labels.
  '-l',
];
const PASSED_ON = '\n  All other flags go to Helm, such as --set, --values, --version and --wait.';

/** Adds the group `helm`; `generate` has to be there already. */
export function addHelm(program: Command, run: RunCommand): void {
  const group = program
    .command('helm')
    .description('install, upgrade, roll back, test and uninstall Helm charts as applications');
  const verb = (name: string, usage: string, description: string, example: string): Command => {
    const command = group.command(name).description(description).usage(`[options] ${usage}`);
    return finish(withCommon(command).addHelpText('after', PASSED_ON), example);
  };
  const act = (command: Command, load: () => Promise<Verb>, settings?: ReadSettings): void => {
    command.action((given: HelmOptions & JsonOption) =>
      run(given, async (context) => {
        const options = { ...given, ...(await settings?.()) };
        await (
          await load()
        )(context, { verb: command.name(), argv: command.args, options });
      }),
    );
  };
  const charts = [
    ['install', 'install a chart with confidential pods', 'install shop ./shop --mesh'],
    ['upgrade', 'upgrade a release, and retire its old pods', 'upgrade --install shop ./shop'],
  ] as const;
  for (const [name, description, example] of charts) {
    const command = withChange(
      verb(name, '<release> <chart>', description, `witan helm ${example}`),
    );
    const settings = inheritOptions(command, program, EXCLUDED);
    command
      .option('--no-mesh', 'take the release out of the mesh (default: as the previous revision)')
      .option('--no-hold-secrets', 'stop holding all Secrets (default: as the previous revision)')
      .option('--no-strict', 'stop using --strict (default: as the previous revision)')
      .option(
        '--trust-lookup',
        'sign what the chart reads from the cluster, which the host chooses',
      );
    act(command, async () => (await import('./upgrade.ts')).helmUpgrade, settings);
  }
  const rollback = withChange(
    verb(
      'rollback',
      '<release> [revision]',
      'return a release and its application to an earlier revision',
      'witan helm rollback shop',
    ),
  ).option('--allow-downgrade', 'allow guest images or platforms that owners have retired since');
  act(rollback.option(...CONFIG_DIR), async () => (await import('./rollback.ts')).helmRollback);
  const uninstall = verb(
    'uninstall',
    '<release>',
    'uninstall a release, and remove its application from the manifest',
    'witan helm uninstall shop',
  )
    .option('--application <name>', 'application to remove (default: that of the release)')
    .option('--dry-run', 'show what would change in the manifest, and change nothing');
  act(uninstall.option(...CONFIG_DIR), async () => (await import('./uninstall.ts')).helmUninstall);
  const test = verb('test', '<release>', 'run the tests of a release', 'witan helm test shop');
  act(test.option(...CONFIG_DIR), async () => (await import('./uninstall.ts')).helmTest);
}

function withCommon(command: Command): Command {
  return withInstallation(command)
    .allowUnknownOption()
    .allowExcessArguments()
    .option('-n, --namespace <name>', 'namespace of the release (default: as for Helm)')
    .option('--kube-context <name>', 'kubeconfig context (default: that of the context)')
    .option('--kubeconfig <file>', 'kubeconfig file for Helm and kubectl')
    .option('--timeout <duration>', 'timeout of each step, such as 90s or 10m', '5m');
}

function withChange(command: Command): Command {
  return command
    .option('--dry-run', 'show what would change in the manifest, and change nothing')
    .option('--no-wait', 'do not wait until the pods are ready')
    .option('--recreate', 'delete and recreate Pods and Jobs that cannot be updated in place');
}
