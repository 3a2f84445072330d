/** Verifies everything that a data owner can check, against every replica given. */
import type {
  Client,
  EndpointStatus,
  ExpectedPart,
  FloorKeeperView,
  FollowedLog,
  ReplicaStatus,
  VerifyCheck,
  VerifyReport,
} from '@witan/client';
import type { ValidatedManifest } from '@witan/manifest';
import { adviceOnOverlaps } from '../applications/clashes.ts';
import { onlyApplication } from '../applications/parts.ts';
import type { CommandContext } from '../context.ts';
import { describeKeeper, newestKeeper } from '../output/floor-text.ts';
import { countKinds, describeCounts, headToJson, leafToJson, rowOfLeaf } from '../output/leaves.ts';
import { describeEnforcement, enforcementOf, type Enforcement } from './policies.ts';
import { SIMULATED_WARNING, table, type Output, type Result } from '../output/printer.ts';
import { inCluster } from '../protections/cluster-items.ts';
import { readDocuments, type DocumentOptions } from '../protections/documents.ts';
import { attestedReplicas, oldDisks } from '../protections/replicas.ts';
import {
  inOrder,
  missingIn,
  qualificationOf,
  reviewOf,
  reviewText,
  reviewToJson,
  type Review,
} from '../protections/review.ts';
import { describeRecoveries, ownerNames, recoveriesToJson } from '../trust/recoveries.ts';
import { withStoredInitdata } from '../workspace/stored.ts';
import { trusted, type Trusted, type TrustOptions } from '../trust/trust.ts';
import { trustedExactly, type ExactOptions } from '../trust/exact.ts';
import { parseAccepted } from '../manifests/manifest-file.ts';
import { withDeployers } from '../protections/deployers.ts';
import { describeSigners } from './signers.ts';
import type { PageContext } from './verdict-page.ts';

/** Options of `witan verify`. */
export interface VerifyOptions extends TrustOptions, Pick<DocumentOptions, 'initdata'> {
  /** Fail if a protection is missing. */
  readonly strict?: boolean;
  /** List every entry of the log since it was last seen. */
  readonly verbose?: boolean;
  /** Writes an HTML report to this file. */
  readonly report?: string;
  /** Whether to compare pods with the manifest; see `ApplicationOptions`. */
  readonly pods?: boolean;
}

/** The outcome of all checks. */
export interface Verdict extends Result<'Verify'> {
  readonly report: VerifyReport;
  readonly page: PageContext;
  readonly answered: readonly ReplicaStatus[];
  /** Undefined if the cluster failed a check other than that of `--strict`. */
  readonly cluster:
    { readonly client: Client; readonly answers: readonly EndpointStatus[] } | undefined;
  readonly application: string | undefined;
}

/** A failed check does not throw: pass the report to `requireVerified`. */
export async function runChecks(
  context: CommandContext,
  options: VerifyOptions,
  exact?: ExactOptions,
): Promise<Verdict> {
  const documents = await readDocuments(await withStoredInitdata(context, options));
  const trust = await (exact ? trustedExactly(context, exact) : trusted(context, options));
  const { client, expected, application, pinned } = trust;
  const known = expected ?? (pinned === undefined ? undefined : parseAccepted(pinned.manifest));
  const { checked, statuses, ...found } = await ask(
    trust,
    trust.exact ?? application?.part ?? expected,
    known,
  );
  const active = found.active && onlyApplication(found.active, application?.name);
  const listed =
    active === undefined
      ? NO_MANIFEST
      : inCluster(reviewOf(active, documents), checked, active, documents);
  const answered = statuses.flatMap((one) => (one.kind === 'ok' ? [one.status] : []));
  const reported = [attestedReplicas(checked, statuses), ...oldDisks(answered)];
  const items = inOrder([...reported, ...listed.items]);
  const shared =
    application && found.active && adviceOnOverlaps(undefined, found.active, application.name);
  const own = { ...listed, items, advice: [...listed.advice, ...(shared ?? [])] };
  const review = found.active
    ? withDeployers(own, undefined, found.active, application?.name)
    : own;
  const report = options.strict === true ? strictly(checked, review) : checked;
  // The floor keeper status is informational; it is not one of the checks.
  const keeper = newestKeeper(statuses)?.floorKeeper;
  const first = pinned === undefined;
  const nameOf = ownerNames(trust);
  const workloads = active === undefined ? [] : enforcementOf(active, documents);
  const json = {
    ...reportToJson(report, first),
    workloads: workloads.map((one) => ({ ...one })),
    protections: reviewToJson(review),
    ...(keeper === undefined ? {} : { floorKeeper: { ...keeper } }),
  };
  const isPinned = first && checked.ok;
  const verbose = options.verbose === true;
  const protections = found.signers + reviewText(context.printer, review);
  const text = describe(report, {
    isPinned,
    nameOf,
    verbose,
    workloads,
    keeper,
    review,
    protections,
  });
  const page = { manifest: active ?? known, documents, nameOf, workloads, review };
  const cluster = checked.ok ? { client, answers: statuses } : undefined;
  return { value: json, text, report, page, answered, cluster, application: application?.name };
}

const NO_MANIFEST: Review = {
  items: [
    {
      id: 'manifest',
      level: 'missing',
      text: 'the active manifest is unknown, and so are its protections',
      subjects: ['all pods'],
      isNew: false,
    },
  ],
  changes: [],
  calls: [],
  advice: [],
};

/** The replicas' responses. */
interface ReplicaResponses {
  readonly checked: VerifyReport;
  readonly statuses: readonly EndpointStatus[];
  /** The manifest that the report covers; undefined if it could not be fetched. */
  readonly active: ValidatedManifest | undefined;
  /** Empty unless the cluster has deployers. */
  readonly signers: string;
}

/** Closes the client. @param known the expected manifest, or else the one that was seen last */
async function ask(
  { client, formerDifferences }: Trusted,
  expected: ValidatedManifest | ExpectedPart | undefined,
  known: ValidatedManifest | undefined,
): Promise<ReplicaResponses> {
  try {
    const current = await client.verify(expected);
    const [former] = (current.ok && (await formerDifferences?.())) || [];
    const checked = former === undefined ? current : withOtherManifest(current, former);
    const statuses = await client.getStatus().catch(() => []);
    const isIt = (manifest?: ValidatedManifest): boolean =>
      manifest?.digest === checked.manifestDigest;
    // Another owner may have updated the manifest since this machine last saw it.
    const now =
      current.ok && !isIt(known) ? await client.getDeployment().catch(() => undefined) : undefined;
    const manifest = now?.kind === 'settled' ? now.manifest : undefined;
    const active = [known, manifest].find(isIt);
    const hasDeployers = checked.ok && active !== undefined && active.deployers.size > 0;
    const signers = hasDeployers ? await describeSigners(client, active) : '';
    return { checked, statuses, active, signers };
  } finally {
    client.close();
  }
}

function withOtherManifest(report: VerifyReport, detail: string): VerifyReport {
  const checks = report.checks.map(({ name, title, ...rest }): VerifyCheck =>
    name === 'manifest' ? { name, title, kind: 'failed', detail } : { name, title, ...rest },
  );
  return { ...report, ok: false, checks };
}

/** The report with one more check, which fails if a protection is missing. */
function strictly(report: VerifyReport, review: Review): VerifyReport {
  const ids = [...new Set(missingIn(review).map(({ id }) => id))];
  const check: VerifyCheck = {
    name: 'protections',
    title: 'No protection is missing',
    kind: ids.length === 0 ? 'passed' : 'failed',
    detail: ids.length === 0 ? '' : `missing: ${ids.join(', ')}`,
  };
  return { ...report, ok: report.ok && ids.length === 0, checks: [...report.checks, check] };
}

function reportToJson(report: VerifyReport, first: boolean): Omit<Output['Verify'], 'workloads'> {
  const { ok, simulated, checks, replicas } = report;
  return {
    ok,
    simulated,
    firstContact: first,
    clusterId: report.clusterId ?? null,
    epoch: report.epoch ?? null,
    generation: report.generation ?? null,
    transitionHash: report.transitionHash ?? null,
    manifestDigest: report.manifestDigest ?? null,
    checks: checks.map((check) => ({ ...check })),
    replicas: replicas.map((replica) => ({ ...replica })),
    recoveries: recoveriesToJson(report.recoveries),
    log: logToJson(report.log),
  };
}

/** Additional data printed with the report. */
interface ReportExtras {
  /** Whether this run has pinned the cluster. */
  readonly isPinned: boolean;
  readonly nameOf: ReturnType<typeof ownerNames>;
  readonly verbose: boolean;
  readonly workloads: readonly Enforcement[];
  readonly keeper: FloorKeeperView | undefined;
  readonly review: Review;
  /** The review as text. */
  readonly protections: string;
}

function describe(
  report: VerifyReport,
  { isPinned, nameOf, verbose, workloads, keeper, review, protections }: ReportExtras,
): string {
  const head = [
    ['cluster', report.clusterId ?? 'unknown'],
    ['generation', String(report.generation ?? 'unknown')],
    ['epoch', String(report.epoch ?? 'unknown')],
    ['manifest', report.manifestDigest ?? 'unknown'],
    ...(keeper === undefined ? [] : [['floor kept', describeKeeper(keeper)]]),
  ];
  const replicas = report.replicas.map(({ endpoint, kind, incarnation, platform, detail }) => [
    `  ${endpoint}`,
    kind,
    incarnation === undefined ? '' : `${incarnation.slice(0, 16)}…`,
    kind === 'verified' ? (platform ?? '') : detail,
  ]);
  const shown = describeRecoveries(report.recoveries, nameOf);
  const recoveries = shown === '' ? '' : `${shown}\n`;
  const note = isPinned ? 'First contact: the trust anchors and floor are now pinned.\n' : '';
  const verdict = report.ok ? `Verified${qualificationOf(review)}` : 'NOT VERIFIED';
  return (
    `${report.simulated ? SIMULATED_WARNING : ''}${table(head)}\n` +
    `Replicas\n${table(replicas)}\n${recoveries}Checks\n${table(report.checks.map(rowOf))}\n` +
    `${workloads.length === 0 ? '' : `Workloads\n${table(describeEnforcement(workloads))}\n`}` +
    `${protections}\n${describeLog(report.log, verbose)}${note}${verdict}.\n`
  );
}

function logToJson(log: FollowedLog | undefined): Output['Verify']['log'] {
  if (log === undefined) return null;
  const { seen, head, events } = log;
  return {
    ...headToJson(head),
    seen: seen === undefined ? null : headToJson(seen),
    since: events === undefined ? null : { ...countKinds(events) },
    events:
      events === undefined ? null : events.map(({ number, leaf }) => leafToJson(number, leaf)),
  };
}

/** Describes the log entries added since the last verification. */
function describeLog(log: FollowedLog | undefined, verbose: boolean): string {
  if (log?.events === undefined) return '';
  const since = log.seen === undefined ? 'So far' : `Since entry ${log.seen.size}`;
  const rows = verbose ? table(log.events.map((event) => rowOfLeaf(event))) : '';
  const listed = log.events.length === 0 ? '' : rows;
  return `${since}: ${describeCounts(log.events)}\n${listed}`;
}

function rowOf(check: VerifyCheck): readonly string[] {
  const signs = { passed: 'ok', failed: 'FAIL', skipped: '-' } as const;
  const differs =
    check.kind === 'failed' && check.expected !== undefined
      ? ` (expected ${check.expected}, found ${check.found ?? 'nothing'})`
      : '';
  return [`  ${signs[check.kind]}`, check.name, `${check.title}. ${check.detail}${differs}`];
}
