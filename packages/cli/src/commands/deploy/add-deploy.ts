/** The options of `witan deploy`, for commander. */
import type { Command } from 'commander';
import { DEPLOY_DIRECTORY, REFERENCE_VALUES } from '../../workspace/file-names.ts';
import { finish, type JsonOption, list, type RunCommand } from '../../options.ts';
import type { DeployOptions } from './deploy.ts';
import { inheritOptions } from './generate-options.ts';

/** Adds the command; `generate` has to be there already. */
export function addDeploy(program: Command, run: RunCommand): void {
  const command = program
    .command('deploy')
    .description('deploy files in one step: generate, sign, apply, wait and verify')
    .requiredOption('-f, --file <path>', 'YAML file or directory to deploy (repeatable)', list)
    .option(
      '--out <dir>',
      'output directory for the manifest and generated YAML (default: that of the context; ' +
        `with a reference values file ${DEPLOY_DIRECTORY}, which also gets the owner key)`,
    )
    .option(
      '--owner <name|file>',
      'owner who approves, whose key is created on first use (default: owner); ' +
        'or the public key file of another owner (repeatable)',
      list,
    )
    .option('--keep <manifest>', 'active manifest, if it was not deployed from this directory')
    .option(
      '--dry-run',
      'show the manifest changes and run the server-side checks; write and apply nothing',
    )
    .option(
      '-n, --namespace <name>',
      'namespace for objects without one (default: from the kubectl context)',
    )
    .option(
      '--upgrade-done',
      'stop accepting the previous pods; fails if any is still running (automatic with ' +
        '--application)',
    )
    .option('--recreate', 'delete and recreate Pods and Jobs that cannot be updated in place')
    .option('--client-side', 'use client-side apply, for objects that server-side apply rejects')
    .option('-y, --yes', 'do not ask before removing running workloads')
    .option('--timeout <seconds>', 'timeout of each step', '180');
  finish(withInstallation(command), 'witan deploy --application shop -f app/');
  const settings = inheritOptions(command, program, ['--check', '--manifest-dir']);
  command.action((options: DeployOptions & JsonOption) =>
    run(options, async (context) => {
      const { deploy } = await import('./deploy.ts');
      await deploy(context, { ...options, ...(await settings()) });
    }),
  );
}

/** Adds the options that select an installation, its files and the keys that sign. */
export function withInstallation(command: Command): Command {
  return command
    .option(
      '--owner-key <file>',
      'private key of an owner who approves, besides the stored one (repeatable)',
      list,
    )
    .option(
      '--reference-values <file>',
      `reference values from witan install (default: ${REFERENCE_VALUES} if it exists, else ` +
        'those of the context)',
    )
    .option('--context <name>', 'context to use (default: the current context)')
    .option(
      '--endpoint <host:port>',
      'Coordinator address (repeatable; default: the installed pods)',
      list,
    )
    .option(
      '--cluster <id>',
      'use this verified cluster; "new" after reinstalling the Coordinators',
    )
    .option(
      '--simulated-keys <file>',
      'keys of the simulated TEE, which are copied to the workloads’ namespaces (default: next ' +
        'to the reference values, else from the cluster)',
    );
}
