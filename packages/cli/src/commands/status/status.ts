/**
 * `witan status`: each replica's self-reported status. It is attested but, except for the signed
 * high-water mark, not confirmed by a quorum.
 */
import {
  isTrustFailure,
  type EndpointStatus,
  type SealingView,
  type StatusMark,
} from '@witan/client';
import { describeError } from '@witan/core';
import type { CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { isoTime } from '../../evidence/text.ts';
import { describeKeeper } from '../../output/floor-text.ts';
import { SIMULATED_WARNING, table, type Output } from '../../output/printer.ts';
import { watchStatuses } from './watch-status.ts';
import { clientFor, type StatusOptions } from '../../trust/status-client.ts';

const LEGEND =
  'Members: * leads, + learner, votes later. Confirmed: index of the signed high-water mark;\n' +
  'earlier: no quorum confirms one now; unverified: the history key of the cluster is not known.\n';

/** @throws CliError, ClientError */
export async function status(context: CommandContext, options: StatusOptions): Promise<void> {
  const { client } = await clientFor(context, options);
  const show = (answers: readonly EndpointStatus[]): void => {
    const ok = answers.some(({ kind }) => kind === 'ok');
    const replicas = answers.map(answerToJson);
    context.printer.result<'Status'>(
      { ok, replicas },
      describeStatuses(answers, context.printer.format === 'wide'),
    );
  };
  let answers: readonly EndpointStatus[];
  try {
    if (options.watch === true) {
      await watchStatuses(context, client, show);
      return;
    }
    answers = await client.getStatus();
  } finally {
    client.close();
  }
  show(answers);
  if (answers.some(({ kind }) => kind === 'ok')) return;
  const failed = answers.find((answer) => answer.kind === 'failed');
  if (failed?.kind === 'failed') throw failed.error;
  throw new CliError('CLI_NO_ENDPOINT', 'no Coordinator endpoint is configured');
}

function answerToJson(answer: EndpointStatus): Output['Status']['replicas'][number] {
  if (answer.kind === 'ok') return { reached: true, ...answer.status };
  const { endpoint, error } = answer;
  return { reached: false, endpoint, code: error.code, error: describeError(error) };
}

/** Notes to print with a replica's row. */
function explanationOf(answer: EndpointStatus): readonly string[] {
  if (answer.kind === 'ok') {
    const { slot, explanation, sealing, floorKeeper, rotationDue } = answer.status;
    return [
      ...(explanation === 'Serving.' ? [] : [`${slot}: ${explanation}`]),
      ...(sealing === undefined ? [] : [`${slot}: ${describeSealing(sealing)}`]),
      ...(rotationDue ? [`${slot}: A build or firmware was retired, so rotate the seed.`] : []),
      ...(floorKeeper === undefined
        ? []
        : [`${slot}: Floor keeper ${floorKeeper.provider}: ${describeKeeper(floorKeeper)}.`]),
    ];
  }
  const { check, detail } = answer.error.fields;
  if (!isTrustFailure(answer.error.code) || detail === undefined) return [];
  return [`${answer.endpoint}: ${String(check)}: ${String(detail)}`];
}

/** One sentence on whether the sealing provider could unseal the seed after a total loss. */
function describeSealing(sealing: SealingView): string {
  const { provider, succeededAtMs, tokenEndsAtMs, renewsToken, failure } = sealing;
  const next = renewsToken ? 'and is renewed before' : 'and cannot be renewed';
  const parts = [
    succeededAtMs === undefined ? 'no response yet' : `last answer ${isoTime(succeededAtMs)}`,
    ...(tokenEndsAtMs === undefined ? [] : [`token ends ${isoTime(tokenEndsAtMs)} ${next}`]),
    ...(failure === undefined ? [] : [`fails with ${failure}`]),
  ];
  return `Sealing provider ${provider}: ${parts.join('; ')}.`;
}

/** The index of a signed high-water mark and its verification status. */
function describeMark(mark: StatusMark | undefined): string {
  if (mark === undefined) return 'none';
  const reasons = [
    ...(mark.confirmed ? [] : ['earlier']),
    ...(mark.belowFloor ? ['below floor'] : []),
    ...(mark.verified ? [] : ['unverified']),
  ];
  return reasons.length === 0
    ? `${mark.commitIndex}`
    : `${mark.commitIndex} (${reasons.join(', ')})`;
}

/**
 * A table of the replicas, with notes.
 * @param isWide adds epoch, version and incarnation
 */
export function describeStatuses(
  answers: readonly EndpointStatus[],
  isWide: boolean = false,
): string {
  const head = ['SLOT', 'ENDPOINT', 'PHASE', 'ROLE', 'TERM', 'COMMIT', 'APPLIED', 'GEN'];
  const last = ['CONFIRMED', 'MEMBERS', ...(isWide ? ['EPOCH', 'VERSION', 'INCARNATION'] : [])];
  const rows = answers.map((answer) => {
    if (answer.kind === 'failed') {
      const { code } = answer.error;
      return ['?', answer.endpoint, isTrustFailure(code) ? 'refused' : 'unreachable', code];
    }
    const { status: s } = answer;
    const numbers = [s.term, s.commitIndex, s.appliedIndex, s.generation].map(String);
    const members = s.members
      .toSorted((a, b) => a.slot.localeCompare(b.slot))
      .map(({ slot, voter, leader }) => `${slot}${leader ? '*' : ''}${voter ? '' : '+'}`);
    const mark = describeMark(s.mark);
    const wide = isWide ? [String(s.epoch), s.version, s.incarnation.slice(0, 16)] : [];
    return [s.slot, s.endpoint, s.phase, s.role, ...numbers, mark, members.join(' '), ...wide];
  });
  const said = answers.flatMap(explanationOf);
  const simulated = answers.some((answer) => answer.kind === 'ok' && answer.status.simulated);
  return `${simulated ? SIMULATED_WARNING : ''}${table([[...head, ...last], ...rows])}${LEGEND}${
    said.length === 0 ? '' : `${said.join('\n')}\n`
  }`;
}
