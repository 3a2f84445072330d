/** The commands `witan cluster …` and their options, for commander. */
import type { Command } from 'commander';
import {
  finish,
  type JsonOption,
  MANIFEST,
  type RunCommand,
  withCluster,
  withOwners,
} from '../../options.ts';
import type { CanStopOptions, StepDownOptions } from './cluster.ts';
import type { RotateOptions } from '../rotate/rotate.ts';
import type { SlotOptions } from './slots.ts';
import type { TrustOptions } from '../../trust/trust.ts';

const COUNT = 'the new number of slots: 1, 3, 5 or 7';

/** Adds the group `cluster`. */
export function addCluster(program: Command, run: RunCommand): void {
  const group = program
    .command('cluster')
    .description('list, stop, add and remove members of a cluster');
  const listing = withCluster(
    group
      .command('members')
      .description('list slots and members as the leader sees them')
      .option(...MANIFEST),
  );
  finish(listing, 'witan cluster members --endpoint witan-0:7070').action(
    (options: TrustOptions & JsonOption) =>
      run(options, async (context) => (await import('./cluster.ts')).members(context, options)),
  );
  const stopping = withCluster(
    group
      .command('can-stop <slot>')
      .description('check whether a replica can stop safely; exits with code 5 if not')
      .option(...MANIFEST)
      .option('--wait <seconds>', 'retry for up to this many seconds', '0')
      .option('--release', 'release the stop reservation, so that other replicas can stop'),
  );
  finish(stopping, 'witan cluster can-stop witan-1 --wait 60 --endpoint witan-0:7070').action(
    (slot: string, options: CanStopOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./cluster.ts')).canStop(context, slot, options),
      ),
  );
  const leading = withCluster(
    group
      .command('step-down')
      .description('transfer leadership to another replica')
      .option(...MANIFEST)
      .option('--if-leader <slot>', 'do nothing unless this slot is the leader'),
  );
  finish(leading, 'witan cluster step-down --endpoint witan-0:7070').action(
    (options: StepDownOptions & JsonOption) =>
      run(options, async (context) => (await import('./cluster.ts')).stepDown(context, options)),
  );
  addSlots(group, run);
  addConfirm(group, run);
}

function addConfirm(group: Command, run: RunCommand): void {
  const command = withCluster(
    withOwners(
      group
        .command('confirm')
        .description('confirm the manifest after an automatic recovery, so other builds can join')
        .option(...MANIFEST),
    ),
  );
  finish(command, 'witan cluster confirm --owner-key alice.key.pem --endpoint witan-0:7070').action(
    (options: RotateOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('../rotate/rotate.ts')).rotate(context, 'confirm', options),
      ),
  );
}

function addSlots(group: Command, run: RunCommand): void {
  const scaling = withCluster(
    withOwners(
      group
        .command('scale <n>')
        .description('change the number of slots; adds or removes the last ones')
        .option(...MANIFEST),
    ).option(
      '--wait <seconds>',
      'wait up to this many seconds until members have joined and left',
      '0',
    ),
  ).addHelpText(
    'after',
    `\n  n: ${COUNT}\n  On Kubernetes, use witan scale, which also changes the StatefulSet.`,
  );
  finish(scaling, 'witan cluster scale 5 --owner-key alice.key.pem --endpoint witan-0:7070').action(
    (count: string, options: SlotOptions & JsonOption) =>
      run(options, async (context) => (await import('./slots.ts')).scale(context, count, options)),
  );
  const removing = withCluster(
    withOwners(
      group
        .command('remove <slot...>')
        .description('remove slots and their members from the cluster')
        .option(...MANIFEST),
    ).option('--wait <seconds>', 'wait up to this many seconds until the members have left', '0'),
  ).addHelpText('after', '\n  The cluster must keep 1, 3, 5 or 7 slots, so remove two at a time.');
  const example =
    'witan cluster remove witan-1 witan-3 --owner-key alice.key.pem --endpoint witan-0:7070';
  finish(removing, example).action((slots: readonly string[], options: SlotOptions & JsonOption) =>
    run(options, async (context) => (await import('./slots.ts')).remove(context, slots, options)),
  );
}
