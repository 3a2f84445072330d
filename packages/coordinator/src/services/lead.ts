/**
 * Queries that only the leader can answer. They run locally on the leader, and are otherwise
 * forwarded over the attested peer channel (I1). The leader answers after a ReadIndex round (I5).
 */
import { slotName, backoffMs, type SlotName } from '@witan/core';
import { LeadService, type LeadRequest, type LeadRequestSchema } from '@witan/protocol';
import { ReplicaError, type Cluster, type PeerIdentity } from '@witan/replica';
import type { MessageInitShape } from '@bufbuild/protobuf';
import { PublicError, serviceRegistration, type ServiceRegistration } from '@witan/transport';
import { CoordinatorError } from '../errors.ts';
import type { PeerClaims } from '../evidence/rules.ts';
import { decodeAnswer, encodePlain, type LeaderAnswers } from '../peers/plain-answers.ts';
import { memberToWire, toNumber } from '../peers/wire.ts';
import { clusterOf, type ServiceContext } from './context.ts';
import type { LeadAnswer } from '../peers/calls.ts';
import { nodeScheduler } from '../scheduler.ts';
import { delayOrNextLeader } from './write/next-leader.ts';

type Kind = keyof LeaderAnswers;

/** The wire form of a query. */
export type Question<Name extends Kind> = MessageInitShape<typeof LeadRequestSchema> & {
  readonly question: { readonly case: Name };
};

/** Timeout of one attempt in milliseconds, so that a dead leader does not use up all the time. */
const ATTEMPT_MS = 5_000;
const BACKOFF = { minMs: 50, maxMs: 400 };
/** Timeout of a query including all attempts, in milliseconds. */
const QUESTION_MS = 15_000;

export function leadService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  return serviceRegistration<typeof LeadService, PeerClaims>(LeadService, {
    lead: async (request, { peer }) => {
      const { cluster } = context.replica;
      const isMember = cluster?.members().some((member) => member.incarnation === peer.spkiSha256);
      if (cluster === undefined || isMember !== true) return { code: 'NOT_A_MEMBER' };
      try {
        const answer = await answerHere(cluster, request.question, ATTEMPT_MS);
        return { answer: encodePlain(answer) };
      } catch (error) {
        if (!(error instanceof ReplicaError)) throw error;
        const leader = cluster.leader();
        const next = leader === undefined ? {} : { leader: memberToWire(leader) };
        return { code: error.code, ...next };
      }
    },
  });
}

/**
 * Asks the leader, retrying across leader changes.
 *
 * @param endsAtMs the deadline, on the monotonic clock
 * @throws PublicError
 */
export async function askLeader<Name extends Kind>(
  context: ServiceContext,
  question: Question<Name>,
  endsAtMs: number = Infinity,
): Promise<LeaderAnswers[Name]> {
  const untilMs = Math.min(endsAtMs, performance.now() + QUESTION_MS);
  let code = 'REPLICA_NO_LEADER';
  for (let round = 1; performance.now() < untilMs; round += 1) {
    const cluster = clusterOf(context);
    const leader = cluster.leader();
    if (leader !== undefined) {
      const given = await attempt(context, cluster, leader, question);
      if (given.kind === 'answer') return decodeAnswer(question.question.case, given.answer);
      code = given.kind === 'failed' ? given.code : 'REPLICA_NOT_LEADER';
      if (code === 'REPLICA_NO_SUCCESSOR') throw noSuccessor(code);
      if (code === 'REPLICA_TERM_UNKNOWN') throw unknownTerm(code, cluster);
    }
    await delayOrNextLeader(cluster, leader, backoffMs(round, BACKOFF), nodeScheduler);
  }
  throw new PublicError('UNAVAILABLE', code, 'no leader is available; retry');
}

async function attempt(
  context: ServiceContext,
  cluster: Cluster,
  leader: PeerIdentity,
  question: Question<Kind>,
): Promise<LeadAnswer> {
  if (cluster.status().role !== 'leader') {
    return context.network.askLeader(leader, question, ATTEMPT_MS);
  }
  try {
    const answer = await answerHere(
      cluster,
      question.question as LeadRequest['question'],
      ATTEMPT_MS,
    );
    return { kind: 'answer', answer: encodePlain(answer) };
  } catch (error) {
    if (!(error instanceof ReplicaError)) throw error;
    return { kind: 'failed', code: error.code };
  }
}

/** @throws ReplicaError; CodedError of a part of the question that is not acceptable */
async function answerHere(
  { leaderQueries }: Cluster,
  question: LeadRequest['question'],
  timeoutMs: number,
): Promise<LeaderAnswers[Kind]> {
  switch (question.case) {
    case 'members':
      return leaderQueries.members(timeoutMs);
    case 'canStop': {
      const slot = slotName(question.value.slot);
      if (question.value.release) return leaderQueries.releaseStop(slot, timeoutMs);
      return leaderQueries.canStop(slot, timeoutMs);
    }
    case 'stepDown':
      return leaderQueries.stepDown(toNumber(question.value.term), timeoutMs);
    default: {
      const fields = { part: 'question' };
      throw new CoordinatorError('COORDINATOR_WIRE_MALFORMED', { fields });
    }
  }
}

function noSuccessor(code: string): PublicError {
  const message = 'no other voter can take over leadership now; start one and retry';
  return new PublicError('FAILED_PRECONDITION', code, message);
}

function unknownTerm(code: string, cluster: Cluster): PublicError {
  const fields = { path: 'term', expected: `at most ${cluster.status().term}` };
  return new PublicError('INVALID_ARGUMENT', code, 'that term has not begun', fields);
}

/** Reads a slot's name from a request. @throws PublicError REQUEST_INVALID */
export function slotOf(text: string): SlotName {
  try {
    return slotName(text);
  } catch (error) {
    const fields = { path: 'slot', expected: 'a slot name (DNS label)', found: text.slice(0, 80) };
    throw new PublicError(
      'INVALID_ARGUMENT',
      'REQUEST_INVALID',
      'the slot name is malformed',
      fields,
      error,
    );
  }
}
