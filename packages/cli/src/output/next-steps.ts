/** One-line hints printed after an error. */
import { CodedError, type ErrorFields } from '@witan/core';
import { CliError } from '../errors.ts';
import { limitStepOf } from './errors.ts';

const TUNNEL_STEP =
  'check the addresses; kubectl port-forward stays connected to one pod, even with svc/NAME, so ' +
  'restart it if that pod was replaced';
const NO_ENTRY_STEP =
  'check the number; witan history lists generations and epochs, and witan audit secret NAME ' +
  'lists certificate serial numbers';
const MAJORITY_STEP =
  'the cluster has no leader, because a majority of its replicas must run: restart the ' +
  'unreachable ones on their disks; witan recover --status shows the state of each';
const QUORUM_STEP =
  'nothing was changed; update or restart the named replicas, or keep their Coordinator entries ' +
  'and slots; see docs/operate/cluster.md, "Changes that would lose the quorum"';
const LOOPBACK = /^(?:localhost|127\.[0-9.]+|\[::1\]):/;

/** Hints by the reason of CLIENT_UNREACHABLE. The tunnel hint applies only to loopback. */
const UNREACHABLE_STEPS: ReadonlyMap<unknown, string> = new Map([
  ['CONNECT_FAILED', TUNNEL_STEP],
  ['PEER_CLOSED', TUNNEL_STEP],
  ['TLS_HANDSHAKE_FAILED', TUNNEL_STEP],
  ['NOT_FOUNDED', 'the cluster bootstraps once all slots respond; see witan status'],
  ['SEALED', 'owners unseal the cluster with witan recover; --status shows their progress'],
  ['REPLICA_NO_LEADER', MAJORITY_STEP],
  ['REPLICA_NOT_LEADER', MAJORITY_STEP],
  ['REPLICA_TIMED_OUT', MAJORITY_STEP],
  [
    'REPLICA_NOT_KEPT',
    'the change is applied, but the floor keeper has not stored it yet; see witan status',
  ],
]);

/** @returns a line with its newline; empty if there is no hint */
export function nextStepOf(error: unknown): string {
  const nearest = nearestOf(error);
  if (nearest !== '') return `Did you mean ${nearest}?\n`;
  const step = stepOf(error);
  return step === '' ? '' : `Next: ${step}.\n`;
}

/** @returns part of a sentence; empty if there is no hint */
export function stepOf(error: unknown): string {
  if (!(error instanceof CodedError)) return '';
  const nearest = nearestOf(error);
  if (nearest !== '') return `try ${nearest}`;
  if (error.fields['remoteCode'] === 'LEAF_UNKNOWN') return NO_ENTRY_STEP;
  if (error.fields['remoteCode'] === 'QUORUM_WOULD_BE_LOST') return QUORUM_STEP;
  const code = String(error.code);
  return limitStepOf(error.fields) ?? unreachableStep(code, error.fields) ?? error.nextStep ?? '';
}

function nearestOf(error: unknown): string {
  return error instanceof CliError ? error.nearest.join(' or ') : '';
}

function unreachableStep(code: string, fields: ErrorFields): string | undefined {
  if (code !== 'CLIENT_UNREACHABLE') return undefined;
  const step = UNREACHABLE_STEPS.get(fields['reason']);
  return step === TUNNEL_STEP && !LOOPBACK.test(String(fields['endpoint'])) ? undefined : step;
}
