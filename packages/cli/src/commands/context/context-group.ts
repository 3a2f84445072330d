/** The commands `witan context …` and their options, for commander. */
import type { Command } from 'commander';
import { CONFIG_DIR, finish, list, type JsonOption, type RunCommand } from '../../options.ts';
import type { ContextOptions, SetContextOptions } from './context.ts';

/** Adds the group `context`. */
export function addContext(program: Command, run: RunCommand): void {
  const group = program.command('context').description('manage contexts, which are named clusters');
  const all = group.command('list', { isDefault: true }).description('list contexts');
  finish(all.option(...CONFIG_DIR), 'witan context').action(
    (options: ContextOptions & JsonOption) =>
      run(options, async (context) => (await import('./context.ts')).contextList(context, options)),
  );
  const use = group.command('use <name>').description('set the current context');
  finish(use.option(...CONFIG_DIR), 'witan context use shop').action(
    (name: string, options: ContextOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./context.ts')).contextUse(context, name, options),
      ),
  );
  const set = group
    .command('set <name>')
    .description('create or update a context')
    .option('--endpoint <host:port>', 'Coordinator, or kubernetes:NAMESPACE (repeatable)', list)
    .option('--cluster <id>', 'id of the cluster, where it was verified before')
    .option(
      '--kube-context <name>',
      'kubeconfig context for kubernetes: endpoints (default: the current one)',
    )
    .option(...CONFIG_DIR);
  finish(set, 'witan context set shop --endpoint kubernetes:shop').action(
    (name: string, options: SetContextOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./context.ts')).contextSet(context, name, options),
      ),
  );
  const remove = group
    .command('remove <name>')
    .description('remove a context; the cluster is not affected');
  finish(remove.option(...CONFIG_DIR), 'witan context remove shop').action(
    (name: string, options: ContextOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./context.ts')).contextRemove(context, name, options),
      ),
  );
}
