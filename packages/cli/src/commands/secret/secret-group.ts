/** The commands `witan secret …` and their options, for commander. */
import type { Command } from 'commander';
import { finish, list, MANIFEST, withCluster, withOwners } from '../../options.ts';
import type { JsonOption, RunCommand } from '../../options.ts';
import type { SecretChangeOptions } from './secret.ts';
import type { TrustOptions } from '../../trust/trust.ts';

const SET_HELP = `
  NAME is a DNS label, or NAMESPACE/SECRET/KEY for a key of a held Kubernetes Secret. Without
  --from-file, the value is read from a prompt or from standard input. It is stored byte for byte,
  up to 1 MiB, and running pods receive it within seconds.

  With --file, all keys of the held Secrets in the files are imported in one change. NAME then
  selects one Kubernetes Secret, which need not be marked.

  To approve separately, each owner runs the same command with --propose, their own copy of the
  value, and the --salt-file that the first of them created.`;

const DELETE_HELP = `
  Running pods lose the file, and new pods that need the secret do not start. Old Coordinator disks
  and backups still contain the encrypted value, so also revoke it where it was issued.`;

/** Adds the options that supply the values of secrets. */
export function withValues(command: Command): Command {
  return command
    .option('--from-file <file>', "file with the secret's value; - for standard input")
    .option(
      '-f, --file <path>',
      'Kubernetes file or directory with Secrets, or - (repeatable)',
      list,
    )
    .option('--config <file>', 'configuration file of witan generate that marks Secrets as held')
    .option('--hold-secrets', 'hold all Secrets of the files, as witan generate does')
    .option('-n, --namespace <name>', 'namespace of Secrets that name none (default: default)')
    .option('--salt-file <file>', 'private file shared by owners who approve a secret separately');
}

/** Adds the group `secret`. */
export function addSecret(program: Command, run: RunCommand): void {
  const group = program.command('secret').description('set, list and delete imported secrets');
  const setting = group.command('set [name]').description('import a secret, or replace its value');
  // Commander's own error would quote a value that was given as an argument.
  setting.allowExcessArguments();
  finish(
    withCluster(withOwners(withValues(setting))).addHelpText('after', SET_HELP),
    'witan secret set api-key --from-file api-key.txt --owner-key alice.key.pem',
  ).action((_name: unknown, options: SecretChangeOptions & JsonOption) =>
    run(options, async (context) =>
      (await import('./secret.ts')).secretSet(context, setting.args, options),
    ),
  );
  const listing = group
    .command('list')
    .description('list imported secrets with their versions and workloads, without values')
    .option(...MANIFEST);
  finish(withCluster(listing), 'witan secret list').action((options: TrustOptions & JsonOption) =>
    run(options, async (context) => (await import('./secret.ts')).secretList(context, options)),
  );
  const deleting = group.command('delete <names...>').description('delete imported secrets');
  finish(
    withCluster(withOwners(deleting)).addHelpText('after', DELETE_HELP),
    'witan secret delete api-key --owner-key alice.key.pem',
  ).action((names: readonly string[], options: SecretChangeOptions & JsonOption) =>
    run(options, async (context) =>
      (await import('./secret.ts')).secretDelete(context, names, options),
    ),
  );
}
