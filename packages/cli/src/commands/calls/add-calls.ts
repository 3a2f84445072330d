/** The options of `witan calls`, for commander. */
import type { Command } from 'commander';
import { finish, INITDATA, list, MANIFEST, withCluster } from '../../options.ts';
import type { JsonOption, RunCommand } from '../../options.ts';
import type { TightenOptions } from './update.ts';

const TIGHTEN_HELP = `
  Run it after the application has done everything that it needs to, including a failover. Updates
  keep the result. Run it again to add calls; only --except removes one that it added before.`;

export function addCalls(program: Command, run: RunCommand): void {
  const group = program
    .command('calls')
    .description('show the calls that the mesh carried and denied, and turn them into rules');
  const add = (command: Command, verb: 'list' | 'tighten' | 'open'): void => {
    const example = `witan calls ${verb} --application shop --owner-key alice.key.pem`;
    finish(withCluster(command), example).action((options: TightenOptions & JsonOption) =>
      run(options, async (context) => (await import('./commands.ts'))[verb](context, options)),
    );
  };
  const listCommand = group
    .command('list')
    .description('list the calls that pods have reported, and how to allow the denied ones')
    .option('--application <name>', 'list only the calls of this application')
    .option('--owner-key <file>', 'private key of an owner; nobody else may read calls', list)
    .option(...MANIFEST);
  add(listCommand, 'list');
  const tighten = group
    .command('tighten')
    .description('allow only the calls that an application has made, as a new approved change')
    .option('--add-denied', 'also allow its denied calls to its own Services')
    .option('--except <call>', 'leave out a call, as in web=db.shop:5432 (repeatable)', list)
    .option('--expect <digest>', 'fail unless the rules are those of an earlier --dry-run')
    .option('-y, --yes', 'do not ask before signing')
    .option('--allow-incomplete', 'proceed although some calls may not have been reported')
    .addHelpText('after', TIGHTEN_HELP);
  add(withChange(tighten), 'tighten');
  const open = group
    .command('open')
    .description("let an application's workloads call each other at any port again");
  add(withChange(open), 'open');
}

function withChange(command: Command): Command {
  return command
    .option('--application <name>', 'application to change (default: the workloads of none)')
    .option('--owner-key <file>', 'private key of an owner who approves it (repeatable)', list)
    .option('--propose', 'submit these approvals now; other owners add theirs later')
    .option('--previous <hash>', 'fail unless the latest transition has this hash')
    .option('--dry-run', 'show what would change, and change nothing')
    .option(...INITDATA);
}
