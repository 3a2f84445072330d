/** The commands `witan policy …` and their options, for commander. */
import type { Command } from 'commander';
import { finish, type JsonOption, type RunCommand } from '../../options.ts';
import type { CheckOptions, PolicyOptions } from './policy.ts';

const POD = ['--pod <name>', 'name of the pod, if the file has several'] as const;

/** Adds the group `policy`. */
export function addPolicy(program: Command, run: RunCommand): void {
  const group = program.command('policy').description('explain and test guest policies');
  const show = group
    .command('show <pod>')
    .description('explain the policy of a pod; POD is YAML or initdata from witan generate')
    .option(...POD);
  finish(show, 'witan policy show made/shop.yaml').action(
    (file: string, options: PolicyOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./policy.ts')).policyShow(context, file, options),
      ),
  );
  const check = group
    .command('check <pod> <request>')
    .description('evaluate recorded requests against the policy')
    .option(...POD)
    .option('--container <name>', 'target container, if the requests do not create it');
  finish(check, 'witan policy check made/initdata/orders.toml request.json').action(
    (file: string, request: string, options: CheckOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./policy.ts')).policyCheck(context, file, request, options),
      ),
  );
}
