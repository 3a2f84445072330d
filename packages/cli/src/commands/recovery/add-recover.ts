/** The command `witan recover` and its options, for commander. */
import type { Command } from 'commander';
import {
  finish,
  INITDATA,
  VERBOSE,
  type JsonOption,
  list,
  type RunCommand,
  withCluster,
} from '../../options.ts';
import type { RecoverOptions } from './recover.ts';

/** Adds the command. */
export function addRecover(program: Command, run: RunCommand): void {
  const command = withCluster(
    program
      .command('recover')
      .description('recover a cluster that lost the majority of its replicas')
      .option(
        '--share <file>',
        'recovery share to submit, decrypted, or encrypted with --key (repeatable)',
        list,
      )
      .option('--key <file>', 'private key that decrypts a share (repeatable)', list)
      .option(
        '--manifest <file>',
        'send the share only to Coordinators in this manifest (default: the last verified one)',
      )
      .option(
        '--owner-key <file>',
        'approve --manifest, so that the recovered cluster uses it (repeatable)',
        list,
      )
      .option(...INITDATA)
      .option(...VERBOSE)
      .option('--no-floor', "do not send this machine's floor")
      .option(
        '--accept-missing <slot...>',
        'recover without these slots, the floor-keeper, or the changes after a named state; ' +
          'what only they have is lost',
      )
      .option(
        '--wait <seconds>',
        'wait up to this many seconds for the cluster to recover (default: 30)',
      )
      .option('--status', "only show each replica's recovery progress"),
  );
  const example = 'witan recover --share alice.share --endpoint witan-0:7070,witan-1:7070';
  finish(command, example).action((options: RecoverOptions & JsonOption) =>
    run(options, async (context) => (await import('./recover.ts')).recover(context, options)),
  );
}
