/** `witan recover`: submits owners' shares after a cluster has lost its quorum. */
import type { EndpointStatus, ReplicaStatus } from '@witan/client';
import { describeError } from '@witan/core';
import { trusted } from '../../trust/trust.ts';
import type { CommandContext } from '../../context.ts';
import type { Output } from '../../output/printer.ts';
import { ownerNames } from '../../trust/recoveries.ts';
import { describeProgress, progressToJson, type NameOf } from '../../recovery/progress-text.ts';
import { readShares } from '../../shares/given-shares.ts';
import { furthestView, slowSlots } from '../../recovery/watch.ts';
import {
  nameOrFingerprint,
  recoverWith,
  waitMsOf,
  warnUnused,
  type RecoverOptions,
} from '../../recovery/recover.ts';

/**
 * @throws CliError CLI_RECOVERY_WAITING if all shares were accepted but the cluster is still
 *   sealed; others before anything is sent; ClientError
 */
export async function recover(context: CommandContext, options: RecoverOptions): Promise<void> {
  if (options.status === true) {
    const { share, key, ownerKey, previous, acceptMissing, wait } = options;
    const given = Object.entries({
      share,
      key,
      'owner-key': ownerKey,
      'accept-missing': acceptMissing,
      previous,
      wait,
    });
    for (const [name, value] of given) {
      if (value !== undefined) warnUnused(context, `--${name}`, '--status submits nothing');
    }
    return showStatus(context, options);
  }
  waitMsOf(options);
  const given = await readShares(context, options.share ?? [], options.key ?? []);
  for (const key of given.unusedKeys ?? []) {
    warnUnused(context, `--key ${key}`, 'it decrypts no --share; --owner-key approves a manifest');
  }
  return await recoverWith(context, options, given);
}

/** Shows each replica's recovery status without submitting shares. */
async function showStatus(context: CommandContext, options: RecoverOptions): Promise<void> {
  const trust = await trusted(context, options);
  const { client } = trust;
  let answers: readonly EndpointStatus[];
  try {
    answers = await client.getStatus();
  } finally {
    client.close();
  }
  const nameOf = nameOrFingerprint(ownerNames(trust));
  const view = furthestView(answers);
  const reached = answers.filter(({ kind }) => kind === 'ok').length;
  context.printer.result<'Recover'>(
    {
      ok: reached > 0,
      replicas: answers.map(replicaToJson),
      progress: view === undefined ? null : progressToJson(view),
    },
    answers.map((answer) => describeReplica(answer, nameOf, slowSlots(answers))).join(''),
  );
  if (reached > 0) return;
  const failed = answers.find((answer) => answer.kind === 'failed');
  if (failed?.kind === 'failed') throw failed.error;
}

function replicaToJson(answer: EndpointStatus): NonNullable<Output['Recover']['replicas']>[number] {
  if (answer.kind === 'failed') {
    const { endpoint, error } = answer;
    return { reached: false, endpoint, code: error.code, error: describeError(error) };
  }
  const { endpoint, slot, phase, epoch, recovery, generation, commitIndex } = answer.status;
  const progress = recovery === undefined ? null : progressToJson(recovery);
  return { reached: true, endpoint, slot, phase, epoch, generation, commitIndex, progress };
}

function describeReplica(answer: EndpointStatus, nameOf: NameOf, slow: readonly string[]): string {
  if (answer.kind === 'failed') return `${answer.endpoint}: ${describeError(answer.error)}\n`;
  const { slot, endpoint, phase, epoch, recovery, explanation } = answer.status;
  const head = `${slot} at ${endpoint}: ${phase}${epoch === 0 ? '' : `, epoch ${epoch}`}\n`;
  // A member of a running cluster expects no other replicas, so its progress is empty.
  const isAsked = recovery !== undefined && (phase !== 'serving' || recovery.expected.length > 0);
  if (!isAsked) return `${head}  ${explanation}\n${describeHeld(answer.status)}`;
  return `${head}${describeProgress(recovery, nameOf, slow)}`;
}

/**
 * Describes what a member of a running cluster holds, and which steps owners can therefore skip.
 */
function describeHeld(status: ReplicaStatus): string {
  const { phase, generation, commitIndex, leader, mark } = status;
  if (phase !== 'serving') return '';
  const index = commitIndex.toLocaleString('en-US');
  const transition = mark === undefined ? '' : `, transition ${mark.transitionHash}`;
  const held = `  holds     the seed, and the state of generation ${generation} index ${index}`;
  // Docs: a survivor has the seed, so the others need their disks and no share.
  const next =
    'Next: start the other replicas on their disks; no recovery share is needed while this one ' +
    'runs.\n';
  return `${held}${transition}\n${leader === '' ? next : ''}`;
}
