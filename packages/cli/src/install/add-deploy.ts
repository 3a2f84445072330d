/** The options of `witan deploy`, for commander. */
import type { Command } from 'commander';
import { finish, type JsonOption, list, type RunCommand } from '../options.ts';
import type { RunWitan } from '../deploy/steps.ts';
import type { DeployOptions } from './deploy.ts';
import { DEPLOY_DIRECTORY, SIMULATED_KEYS } from './file-names.ts';

/** Adds the command; `generate` has to be there already. */
export function addDeploy(program: Command, run: RunCommand, runWitan: RunWitan): void {
  const command = program
    .command('deploy')
    .description('deploy in one step: generate, set, kubectl apply and verify')
    .requiredOption('-f, --file <path>', 'YAML file or directory to deploy (repeatable)', list)
    .option(
      '--out <dir>',
      'output directory for keys, the manifest and generated YAML',
      DEPLOY_DIRECTORY,
    )
    .option(
      '--owner <name|file>',
      'owner who approves, whose key is created on first use (default: owner); ' +
        'or the public key file of another owner (repeatable)',
      list,
    )
    .option('--owner-key <file>', 'private key of another owner who approves (repeatable)', list)
    .option('--keep <manifest>', 'active manifest, if it was not deployed from this directory')
    .option(
      '--dry-run',
      'show the manifest changes and run the server-side checks; write and apply nothing',
    )
    .option(
      '--reference-values <file>',
      'reference values file from witan install',
      'witan-reference-values.json',
    )
    .option(
      '--namespace <name>',
      'namespace for objects without one (default: from the kubectl context)',
    )
    .option(
      '--endpoint <host:port>',
      'Coordinator address (repeatable; default: the installed pods)',
      list,
    )
    .option(
      '--cluster <id>',
      'use this verified cluster; "new" after reinstalling the Coordinators',
    )
    .option('--upgrade-done', 'stop accepting the previous pods; fails if any is still running')
    .option('--recreate', 'delete and recreate Pods and Jobs that cannot be updated in place')
    .option(
      '--simulated-keys <file>',
      'keys of the simulated TEE, which are copied to the workloads’ namespaces',
      SIMULATED_KEYS,
    )
    .option('--timeout <seconds>', 'timeout of each step', '180');
  finish(command, 'witan deploy -f app/');
  const forGenerate = inheritOptions(command, program);
  command.action((options: DeployOptions & JsonOption) =>
    run(options, async (context) => {
      const defaults = await defaultsFromConfig(command, program, options);
      const { deploy } = await import('./deploy.ts');
      await deploy(context, { ...options, ...defaults, forGenerate }, runWitan);
    }),
  );
}

/** Options of `generate` that `deploy` reads too, and would override with its defaults. */
const SHARED = [
  'namespace',
  'referenceValues',
  'kubernetes',
  'owner',
  'recoveryOwner',
  'configDir',
] as const;

/** The shared options that `--config` sets and the command line does not. */
async function defaultsFromConfig(
  deploy: Command,
  program: Command,
  { config }: DeployOptions,
): Promise<Partial<DeployOptions>> {
  const generate = program.commands.find((one) => one.name() === 'generate');
  if (config === undefined || generate === undefined) return {};
  const { withConfigFile } = await import('../generate/config-file.ts');
  const values = await withConfigFile(generate, { file: [], config, shares: true, policy: true });
  const keys = SHARED.filter((key) => key in values && deploy.getOptionValueSource(key) !== 'cli');
  return Object.fromEntries(keys.map((key) => [key, values[key]]));
}

/**
 * Gives `deploy` every option of `generate` that it does not define itself.
 *
 * @returns the arguments for `generate`, filled in while the command line is parsed
 */
function inheritOptions(deploy: Command, program: Command): readonly string[] {
  const given: string[] = [];
  const generate = program.commands.find((one) => one.name() === 'generate');
  for (const option of generate?.options ?? []) {
    if (['--check', '--manifest-dir'].includes(option.long ?? '')) continue;
    if (deploy.options.some(({ long }) => long === option.long)) continue;
    deploy.addOption(option).on(`option:${option.name()}`, (value: unknown) => {
      given.push(`--${option.name()}`, ...(typeof value === 'string' ? [value] : []));
    });
  }
  return given;
}
