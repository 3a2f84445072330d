/** Derives problems and suggested fixes from the replicas' statuses. */
import { isTrustFailure, type EndpointStatus, type ReplicaStatus } from '@witan/client';
import { describeError } from '@witan/core';
import { FORGET_PEERS, joiningProblems } from '../checks/joining.ts';
import { reasonOf } from '../output/attempt-notes.ts';
import { OLD_DISKS_RISK } from '../protections/processor-key.ts';
import { VERSION } from '../version.ts';
import { backupFindings } from './backups.ts';
import { limitFindings, memoryFindings } from './limits.ts';

/** The result of one check. */
export interface Finding {
  readonly check: string;
  readonly state: 'ok' | 'warning' | 'failed';
  /** The observation. */
  readonly found: string;
  /** The suggested fix; empty if nothing is wrong. */
  readonly next: string;
  /** The application that it concerns, if there is exactly one. */
  readonly application?: string;
  /** The check did not run, or not in full. Its state is `ok` if the user left it out. */
  readonly skipped?: true;
}

/** The checks that did not run in full. Without them, no application is known to be healthy. */
export function skippedIn(findings: readonly Finding[]): readonly string[] {
  return [...new Set(findings.filter(({ skipped }) => skipped).map(({ check }) => check))];
}

/** Enough free space on any volume, such as a large disk that other programs share. */
const AMPLE_BYTES = 4 * 2 ** 30;
const CLOCKS_APART_MS = 60_000;

/** Explanations of connection failures, by transport error code. */
const UNREACHABLE: Readonly<Record<string, readonly [found: string, next: string]>> = {
  ADDRESS_UNRESOLVED: ['its name does not resolve', 'check the name, and DNS on this machine'],
  CONNECT_FAILED: [
    'nothing is listening at its address',
    'check the process, the port and any firewalls',
  ],
  HANDSHAKE_DEADLINE_EXCEEDED: [
    'it accepts connections but does not respond',
    'it may be paused or starved of CPU: check its CPU usage, then restart it',
  ],
  TLS_HANDSHAKE_FAILED: [
    'it closed the connection, or the server is not a Coordinator',
    'check that the replica runs, and that this is its API port (7070), not its metrics port',
  ],
};

/**
 * @param nowMs of this machine's clock, milliseconds since 1970
 * @param pinnedId the cluster that this machine has verified before
 */
export function findingsOf(
  answers: readonly EndpointStatus[],
  nowMs: number,
  pinnedId?: string,
): readonly Finding[] {
  const statuses = answers.flatMap((answer) => (answer.kind === 'ok' ? [answer.status] : []));
  const failed = answers.flatMap((answer) => (answer.kind === 'failed' ? [answer] : []));
  const empty =
    pinnedId === undefined
      ? []
      : statuses.filter(({ phase, clusterId }) => phase === 'founded' && clusterId !== pinnedId);
  return [
    ...(empty.length === 0 ? [] : [stateLost(empty, answers, pinnedId ?? '')]),
    ...failed.map(unanswered),
    ...statuses
      .filter((status) => status.phase !== 'serving' && !empty.includes(status))
      .map((status) => withoutSlot(status, statuses) ?? notServing(status)),
    ...(statuses.length === empty.length ? [] : [quorumOf(statuses), versionsOf(statuses)]),
    ...statuses.flatMap((status) => clockOf(status, nowMs)),
    ...statuses.flatMap(servicesOf),
    ...joiningProblems(statuses).map((found) => ({ ...JOINING, found })),
    ...(statuses.some(({ rotationDue }) => rotationDue) ? [ROTATION_DUE] : []),
    ...statuses.flatMap(volumeOf),
    ...statuses.flatMap(restrictionOf),
    ...limitFindings(statuses),
    ...statuses.flatMap(memoryFindings),
    ...backupFindings(statuses),
  ];
}

/** Replicas that all start with empty volumes bootstrap a new cluster, and look healthy. */
function stateLost(
  empty: readonly ReplicaStatus[],
  answers: readonly EndpointStatus[],
  pinnedId: string,
): Finding {
  const slots = [...new Set(empty.map(({ slot }) => slot))].join(', ');
  const found = `a new, empty cluster runs on ${slots} in place of ${pinnedId.slice(0, 16)}`;
  if (
    answers.some(
      (one) => one.kind !== 'ok' || one.status.mark !== undefined || one.status.phase === 'sealed',
    )
  ) {
    const next =
      'do not set a manifest; other replicas may still have the state, so check them and the ' +
      'endpoints before you consider a backup';
    return { check: 'phase', state: 'failed', found, next };
  }
  return {
    check: 'state',
    state: 'failed',
    found: `the Coordinators have lost their state: ${found}`,
    next:
      'do not set a manifest or deploy; start them with their old volumes, or make sure that ' +
      'the old cluster is gone for good and run witan backup restore FILE --key KEY, which shows ' +
      'what is lost, and then again with --accept-loss (docs/operate/backup.md); if you expect ' +
      'a new cluster, pass --cluster new with --manifest FILE',
  };
}

/** A leader can be held back by its floor keeper, or by a recovery that nobody has confirmed. */
function restrictionOf({ slot, phase, role, explanation }: ReplicaStatus): readonly Finding[] {
  if (phase !== 'serving' || role !== 'leader' || explanation === 'Serving.') return [];
  const state = explanation.startsWith('Serving.') ? 'warning' : 'failed';
  const next = 'see docs/operate/recovery.md';
  return [{ check: 'phase', state, found: `${slot}: ${explanation}`, next }];
}

/** Corresponds to the alerts WitanJournalWaits and WitanVolumeFillsUp. */
function volumeOf({ slot, counters }: ReplicaStatus): readonly Finding[] {
  const {
    journal_waiting: waits = 0,
    volume_bytes: size = 0,
    volume_free_bytes: free = size,
  } = counters;
  if (waits === 0 && free >= Math.min(size / 4, AMPLE_BYTES)) return [];
  const level = waits > 0 ? 'full' : `only ${Math.floor((100 * free) / size)}% free`;
  const next =
    'expand the volumes, and do not restart the replica (docs/install/coordinator-storage.md)';
  return [
    {
      check: 'volume',
      state: waits > 0 ? 'failed' : 'warning',
      found: `the volume of ${slot} is ${level}`,
      next,
    },
  ];
}

function unanswered({ endpoint, error }: EndpointStatus & { kind: 'failed' }): Finding {
  if (isTrustFailure(error.code)) {
    const { check, detail } = error.fields;
    const why = detail === undefined ? describeError(error) : `${String(check)}: ${String(detail)}`;
    const mayBeOther = ['CLIENT_COORDINATOR_REFUSED', 'CLIENT_OTHER_CLUSTER'].includes(error.code);
    return {
      check: 'evidence',
      state: 'failed',
      found: `${endpoint} is refused: ${why}`,
      next: mayBeOther
        ? 'do not trust it; if you expect a different cluster, pass --cluster new or ' +
          '--manifest FILE'
        : (error.nextStep ?? ''),
    };
  }
  const reason = String(error.fields['reason'] ?? error.code);
  return unreachable(endpoint, reason in UNREACHABLE ? reason : `${reasonOf(error)} (${reason})`);
}

/** @param reason code of the channel's error */
export function unreachable(endpoint: string, reason: string): Finding {
  const [found, next] = UNREACHABLE[reason] ?? [reason, 'check its log'];
  return { check: 'reach', state: 'failed', found: `${endpoint}: ${found}`, next };
}

/** After the restore of a backup from before a scaling, the cluster has too few slots. */
function withoutSlot(own: ReplicaStatus, all: readonly ReplicaStatus[]): Finding | undefined {
  const running = all.find(({ phase, leader }) => phase === 'serving' && leader !== '');
  if (running === undefined || running.slots.includes(own.slot)) return undefined;
  const count = own.slots.length;
  return {
    check: 'phase',
    state: 'failed',
    found: `${own.slot} cannot join: the cluster has only the slots ${running.slots.join(', ')}`,
    next:
      `to add its slot, run witan scale ${count}, or witan cluster scale ${count} without ` +
      'Kubernetes; otherwise stop that replica',
  };
}

const RECOVER =
  'have a threshold of recovery owners run witan recover --share SHARE --key KEY; ' +
  'witan recover --status shows what is missing';
const PHASE_STEPS: Partial<Record<ReplicaStatus['phase'], string>> = {
  sealed: RECOVER,
  discovering: 'check that all replicas run, and can resolve and reach each other',
  founded:
    'set the first manifest only if the installation is new; otherwise see docs/operate/backup.md',
};

function notServing({ slot, phase, explanation }: ReplicaStatus): Finding {
  return {
    check: 'phase',
    state: phase === 'sealed' || phase === 'removed' ? 'failed' : 'warning',
    found: `${slot} is ${phase}: ${explanation}`,
    next: PHASE_STEPS[phase] ?? 'wait a moment and retry',
  };
}

/** Uses the leader's view, since only it hears from every member; else that of the latest term. */
function quorumOf(statuses: readonly ReplicaStatus[]): Finding {
  const [newest] = statuses.toSorted((left, right) => right.term - left.term);
  const view = statuses.find(({ role }) => role === 'leader') ?? newest;
  const members = view?.members ?? [];
  const voters = members.filter(({ voter }) => voter);
  const heard = voters.filter(({ reachable, leader }) => reachable || leader);
  const isLed = statuses.some(({ leader }) => leader !== '');
  const missing = voters.filter((one) => !heard.includes(one)).map(({ slot }) => slot);
  if (!isLed) {
    const next = statuses.some(({ phase }) => phase === 'sealed')
      ? RECOVER
      : 'restart the unreachable replicas on their disks, and keep the others running';
    return { check: 'quorum', state: 'failed', found: 'there is no leader', next };
  }
  const vacant = (view?.slots ?? []).filter((slot) => members.every((one) => one.slot !== slot));
  const lacking = [...missing, ...vacant];
  const found = `${heard.length} of ${voters.length} voters are in contact with the leader`;
  if (lacking.length === 0) return { check: 'quorum', state: 'ok', found, next: '' };
  const next = `restart ${lacking.join(', ')}: until then the cluster tolerates fewer failures`;
  return {
    check: 'quorum',
    state: 'warning',
    found: `${found}; away: ${lacking.join(', ')}`,
    next,
  };
}

function versionsOf(statuses: readonly ReplicaStatus[]): Finding {
  const versions = [...new Set(statuses.map(({ version }) => version))].toSorted();
  const found = `Coordinators ${versions.join(' and ')}, this program ${VERSION}`;
  if (versions.length === 1) return { check: 'versions', state: 'ok', found, next: '' };
  const next =
    'finish the upgrade; until then only the features of the older version are available';
  return { check: 'versions', state: 'warning', found, next };
}

function clockOf({ slot, mark }: ReplicaStatus, nowMs: number): readonly Finding[] {
  // An unconfirmed high-water mark carries an old timestamp.
  if (mark?.confirmed !== true) return [];
  const apartMs = mark.timeMs - nowMs;
  if (Math.abs(apartMs) < CLOCKS_APART_MS) return [];
  const side = apartMs > 0 ? 'ahead of' : 'behind';
  const seconds = Math.round(Math.abs(apartMs) / 1000);
  const found = `the clock of ${slot} is ${seconds} s ${side} this one`;
  const next = 'synchronize both with NTP: certificates and approvals use the leader’s clock';
  return [{ check: 'clock', state: 'warning', found, next }];
}

const JOINING = { check: 'joining', state: 'warning', next: FORGET_PEERS } as const;

const ROTATION_DUE: Finding = {
  check: 'services',
  state: 'warning',
  found: OLD_DISKS_RISK,
  next: 'run witan rotate seed prepare; see docs/operate/processor-key.md',
};

/** Checks the services needed to recover from a total loss. */
function servicesOf({ slot, sealing, floorKeeper }: ReplicaStatus): readonly Finding[] {
  const failures = [
    ['sealing provider', sealing?.failure, 'docs/operate/auto-unseal.md'],
    ['floor keeper', floorKeeper?.failure, 'docs/operate/floor-keeper.md'],
  ] as const;
  return failures.flatMap(([name, failure, page]): readonly Finding[] => {
    if (failure === undefined || failure === '') return [];
    const found = `the ${name} fails ${slot} with ${failure}`;
    const next = `see ${page}: without it, a total loss needs owners`;
    return [{ check: 'services', state: 'warning', found, next }];
  });
}
