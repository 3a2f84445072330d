/** The result of a drill, as text and as JSON. */
import type { StepReport } from '../quickstart/steps.ts';

/** Every drill, in the order in which all of them run. */
export const DRILL_NAMES = [
  'rollback',
  'clone',
  'zombie',
  'pause',
  'total-loss',
  'double-genesis',
  'split-recovery',
] as const;

/** A drill's name on the command line. */
export type DrillName = (typeof DRILL_NAMES)[number];

const DESCRIPTIONS: Readonly<Record<DrillName, string>> = {
  rollback: 'restore old disks, including a case where stale replicas form a majority',
  clone: 'run a replica twice: on the same disk, on a copy, and at the same address',
  zombie: 'resume a replica after it was replaced, and restore its disk',
  pause: 'pause the leader during an election, and resume it with reads pending',
  'total-loss': 'kill a majority, then all replicas, then roll back all disks; owners recover',
  'double-genesis': 'bootstrap a second cluster, next to the old one and in its place',
  'split-recovery': 'recover two groups of replicas from copies of the same disks; needs etcd',
};

/** Describes the host's attack in a drill. */
export function describeDrill(name: DrillName): string {
  return DESCRIPTIONS[name];
}

/** A message from a replica or a tool about the attack. */
export interface Detection {
  /** The constant message, with a code where there is one. */
  readonly event: string;
  readonly count: number;
  /** One line as it was written. */
  readonly quoted: string;
}

/** The effect of the drill on the workloads. */
export interface WorkloadsReport {
  /** Whether the connection that was open before the attack is open still. */
  readonly connectionSurvived: boolean;
  /** Number of messages echoed over that connection. */
  readonly messages: number;
  /** Whether certificates from before the attack are accepted, by each other and by new ones. */
  readonly certificatesAccepted: boolean;
}

/** The outcome of one drill. */
export interface DrillReport {
  readonly drill: DrillName;
  /** Whether all checks passed. */
  readonly ok: boolean;
  readonly simulated: true;
  readonly durationMs: number;
  readonly steps: readonly StepReport[];
  /** Number of acknowledged certificate issuances. */
  readonly acknowledged: number;
  /** How many of them the cluster does not know; null where no replica could be asked. */
  readonly lost: number | null;
  /** Plaintext found on disks and in logs, with its location. */
  readonly leaks: readonly string[];
  /** Whether a second history appeared that a client could mistake for the first. */
  readonly secondHistory: boolean;
  readonly workloads: WorkloadsReport;
  readonly detected: readonly Detection[];
  /** The failed checks. */
  readonly failures: readonly string[];
}

/** A report for people. */
export function describeReport(report: DrillReport): string {
  const { workloads, leaks, lost } = report;
  const rows: readonly (readonly [string, string])[] = [
    ['acknowledged', String(report.acknowledged)],
    ['lost', lost === null ? 'unknown' : String(lost)],
    ['keys leaked', leaks.length === 0 ? 'none found' : leaks.join('; ')],
    ['second history', report.secondHistory ? 'YES' : 'no'],
    [
      'workload connection',
      `${workloads.connectionSurvived ? 'survived' : 'BROKEN'}, ${workloads.messages} messages`,
    ],
    ['certificates', workloads.certificatesAccepted ? 'accepted as before' : 'REFUSED'],
  ];
  const detected = report.detected.map(
    ({ event, count, quoted }) =>
      `    ${String(count).padStart(4)}  ${event}\n          ${quoted}\n`,
  );
  const failures = report.failures.map((claim) => `  FAILED: ${claim}\n`);
  const verdict = report.ok ? 'All checks passed' : 'SOME CHECKS FAILED';
  const seconds = (report.durationMs / 1000).toFixed(1);
  return (
    `\nDrill ${report.drill} (simulated TEE)\n` +
    rows.map(([name, value]) => `  ${name.padEnd(20)} ${value}\n`).join('') +
    `  detected\n${detected.length === 0 ? '    nothing\n' : detected.join('')}` +
    `${failures.join('')}${verdict}, in ${seconds} s.\n`
  );
}
