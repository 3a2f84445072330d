/** The commands `witan floor …` and their options, for commander. */
import type { Command } from 'commander';
import {
  finish,
  list,
  MANIFEST,
  withCluster,
  type JsonOption,
  type RunCommand,
} from '../../options.ts';
import type { FloorOptions } from './floor.ts';

/** Adds the options for connecting directly to the floor keeper. */
function withKeeper(command: Command): Command {
  return withCluster(
    command
      .option(
        '--keeper <url>',
        'query this etcd member, https://HOST:PORT, instead of a replica (repeatable)',
        list,
      )
      .option('--keeper-ca <file>', 'CA certificates of the etcd members, PEM')
      .option('--keeper-cert <file>', 'client certificate that etcd accepts, PEM')
      .option('--keeper-key <file>', 'private key of that certificate, PEM')
      .option(...MANIFEST),
  );
}

/** Adds the group `floor`. */
export function addFloor(program: Command, run: RunCommand): void {
  const group = program
    .command('floor')
    .description('inspect the rollback-protection checkpoint stored in etcd');
  const get = withKeeper(
    group.command('get').description('show the checkpoint and verify its signature'),
  );
  finish(get, 'witan floor get --endpoint witan-0:7070').action(
    (options: FloorOptions & JsonOption) =>
      run(options, async (context) => (await import('./floor.ts')).floorGet(context, options)),
  );
  const watch = withKeeper(
    group.command('watch').description('show the checkpoint each time it advances'),
  );
  finish(
    watch,
    'witan floor watch --keeper https://etcd-0:2379 --keeper-ca etcd-ca.pem ' +
      '--keeper-cert auditor.pem --keeper-key auditor.key',
  ).action((options: FloorOptions & JsonOption) =>
    run(options, async (context) => (await import('./floor.ts')).floorWatch(context, options)),
  );
  const identity = withCluster(
    group
      .command('identity')
      .description('print the CA certificates that etcd needs to authenticate the replicas')
      .option('--reference-values <file>', 'ignored: the cluster must have been verified')
      .option(...MANIFEST),
  );
  finish(identity, 'witan floor identity --endpoint witan-0:7070 > witan-clients.pem').action(
    (options: FloorOptions & JsonOption) =>
      run(options, async (context) => (await import('./floor.ts')).floorIdentity(context, options)),
  );
}
