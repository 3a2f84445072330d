/** The options of `witan application` and `witan rollback`, for commander. */
import type { Command } from 'commander';
import { finish, INITDATA, list, MANIFEST, VERBOSE, withCluster } from '../../options.ts';
import type { JsonOption, RunCommand } from '../../options.ts';
import type { RollbackOptions } from '../../approvals/application-update.ts';

export function addApplications(program: Command, run: RunCommand): void {
  const group = program
    .command('application')
    .description('list and remove applications, and retire their old pods');
  const listCommand = group
    .command('list')
    .description('list the applications in the active manifest')
    .option(...MANIFEST);
  finish(withCluster(listCommand), 'witan application list').action(
    (options: RollbackOptions & JsonOption) =>
      run(options, async (context) => (await import('./commands.ts')).list(context, options)),
  );
  const historyCommand = group
    .command('history')
    .description('list the generations that changed an application')
    .argument('<application>', 'name of the application')
    .option(...MANIFEST);
  finish(withCluster(historyCommand), 'witan application history shop').action(
    (application: string, options: RollbackOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('../manifest/history.ts')).history(context, { ...options, application }),
      ),
  );
  const addChange = (command: Command, verb: 'remove' | 'retire' | 'rollback', words: string) =>
    finish(withChange(command), `witan ${words} shop --owner-key alice.key.pem`).action(
      (name: string, options: RollbackOptions & JsonOption) =>
        run(options, async (context) =>
          (await import('./commands.ts'))[verb](context, name, options),
        ),
    );
  const remove = group
    .command('remove')
    .description('remove the workloads of an application, and revoke their certificates')
    .option('-y, --yes', 'do not ask for confirmation on a terminal');
  addChange(remove, 'remove', 'application remove');
  const retire = group
    .command('retire')
    .description('after a rollout, stop accepting all but the newest pods of an application');
  addChange(retire, 'retire', 'application retire');
  const rollback = program
    .command('rollback')
    .description('return an application to an earlier generation, as a new approved change')
    .option('--to <generation>', 'generation to return to (default: before its last change)')
    .option('--allow-downgrade', 'allow a retired guest image, or looser platform requirements')
    .option('--adopt', 'take over workload names that a removed application has used since')
    .option(
      '--share-secret <name>',
      'secret that another application also uses (repeatable)',
      list,
    );
  addChange(rollback, 'rollback', 'rollback');
}

function withChange(command: Command): Command {
  return withCluster(
    command
      .argument('<application>', 'name of the application')
      .option('--owner-key <file>', 'private key of an owner who approves it (repeatable)', list)
      .option('--propose', 'submit these approvals now; other owners add theirs later')
      .option('--previous <hash>', 'fail unless the latest transition has this hash')
      .option('--dry-run', 'show what would change, and send nothing; needs no keys')
      .option(...INITDATA)
      .option(...VERBOSE)
      .option(...MANIFEST),
  );
}
