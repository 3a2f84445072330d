/** Tightens and opens the rules of an application. These functions print no result. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError, type SettledDeployment } from '@witan/client';
import type { MeshWorkload, ObservedCall, ValidatedManifest } from '@witan/manifest';
import { applicationsOf } from '../../applications/parts.ts';
import { submit, type UpdateOptions, type Updated } from '../../approvals/submit.ts';
import type { CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { changedCalls, describeCalls } from '../../protections/mesh.ts';
import { unknownName } from '../../unknown-name.ts';
import { isRecentDenial, readCalls, type Calls } from '../../calls/read.ts';
import { digestOfRules, meshedIn, opened, tightened } from './rules.ts';

/** Options of `witan calls`. */
export interface TightenOptions extends UpdateOptions {
  /** Default: the workloads that belong to no application. */
  readonly application?: string;
  /** Also allows the denied calls to the application's own Services. */
  readonly addDenied?: boolean;
  /** Calls to leave out, each as `WORKLOAD=TARGET:PORT`. */
  readonly except?: readonly string[];
  /** The digest of the rules that a dry run printed. */
  readonly expect?: string;
  /** Proceeds although some calls may be unknown. */
  readonly allowIncomplete?: boolean;
}

/** Pods report a new call within two seconds, and then have to be attested. */
const REPORT_DELAY_MS = 3000;

/** @throws CliError CLI_CALLS_*, CLI_APPLICATION_UNKNOWN, CLI_USAGE; ClientError */
export function tightenCalls(context: CommandContext, options: TightenOptions): Promise<Updated> {
  const { application } = options;
  const reportedAtMs = performance.now() + REPORT_DELAY_MS;
  return submit(context, options, undefined, async ({ client, deployment, signers }) => {
    if (deployment.kind === 'founded') throw new ClientError('CLIENT_NO_MANIFEST');
    const workloads = workloadsOf(deployment, application);
    if (workloads.every(({ applicationCalls }) => applicationCalls === undefined)) {
      const message =
        'the application has only the calls that its annotations list; to find others, run ' +
        'witan calls open first';
      throw new CliError('CLI_USAGE', message);
    }
    await sleep(Math.max(0, reportedAtMs - performance.now()));
    const observed = await readCalls(client, signers, deployment);
    const gaps = gapsIn(observed, workloads);
    if (options.allowIncomplete !== true) requireComplete(gaps);
    const calls = observed.calls.filter((call) => becomesRule(call, options));
    const manifest = tightened(deployment.manifest, application, calls, options.except);
    const reminder = await confirmRules(context, options, deployment.manifest, manifest);
    const since = new Date(observed.sinceMs).toISOString();
    const advice = [
      `The rules allow the calls of running pods, and of pods that ended after ${since}.`,
      ...gaps.map((gap) => `Warning: ${gap}, so a call may be missing.`),
      ...reminder,
    ];
    return { manifest, application, advice };
  });
}

/** Denials count only while `witan calls list` shows them. */
export function becomesRule(call: ObservedCall, { addDenied }: TightenOptions): boolean {
  if (call.kind === 'connection') return addDenied === true && isRecentDenial(call);
  return call.kind === 'service' || call.kind === 'pod';
}

/**
 * Pods write these rules, and can add one at any time, so owners confirm exactly what they sign.
 *
 * @returns advice for a dry run
 * @throws CliError CLI_CALLS_NOT_APPROVED
 */
export async function confirmRules(
  { ask }: Pick<CommandContext, 'ask'>,
  { application, dryRun, expect, yes }: TightenOptions,
  active: ValidatedManifest,
  next: ValidatedManifest,
): Promise<readonly string[]> {
  const found = digestOfRules(next, application);
  if (expect !== undefined && expect !== found) {
    throw new CliError('CLI_CALLS_NOT_APPROVED', { fields: { expected: expect, found } });
  }
  if (dryRun === true) return [`To sign exactly these rules, add --expect ${found}`];
  if (expect !== undefined || yes === true || ask === undefined || next === active) return [];
  const calls = changedCalls(active.mesh, next.mesh).filter(({ change }) => change !== 'none');
  const answer = await ask(`${describeCalls(calls)}Sign these rules? [y/N] `);
  if (!/^y(es)?$/i.test(answer.trim())) throw new CliError('CLI_CALLS_NOT_APPROVED');
  return [];
}

/** @throws CliError CLI_APPLICATION_UNKNOWN, CLI_USAGE; ClientError */
export function openCalls(context: CommandContext, options: TightenOptions): Promise<Updated> {
  const { application } = options;
  return submit(context, options, undefined, async ({ deployment }) => {
    if (deployment.kind === 'founded') throw new ClientError('CLIENT_NO_MANIFEST');
    workloadsOf(deployment, application);
    const manifest = opened(deployment.manifest, application);
    return await Promise.resolve({ manifest, application, advice: [] });
  });
}

/** @throws CliError CLI_CALLS_INCOMPLETE unless there are no gaps */
export function requireComplete(gaps: readonly string[]): void {
  if (gaps.length === 0) return;
  throw new CliError('CLI_CALLS_INCOMPLETE', { fields: { found: gaps.join('; ') } });
}

/** The reasons why the calls of these workloads may be incomplete. */
export function gapsIn(
  { calls, missingSlots }: Calls,
  workloads: readonly MeshWorkload[],
): readonly string[] {
  const having = (wanted: string): ReadonlySet<string> =>
    new Set(calls.flatMap(({ kind, workload }) => (kind === wanted ? workload : [])));
  const [started, overflowed] = [having('started'), having('overflow')];
  const open = workloads.filter(({ applicationCalls }) => applicationCalls === 'any');
  const silent = open.map(({ name }) => name).filter((name) => !started.has(name));
  const full = workloads.map(({ name }) => name).filter((name) => overflowed.has(name));
  return [
    [silent, 'no pod has reported for'] as const,
    [full, 'there were too many distinct calls of'] as const,
    [missingSlots, 'the latest reports could not be copied from'] as const,
  ].flatMap(([names, text]) => (names.length > 0 ? `${text} ${names.join(', ')}` : []));
}

/** @throws CliError CLI_APPLICATION_UNKNOWN, CLI_USAGE unless some are in the mesh */
export function workloadsOf(
  { manifest }: SettledDeployment,
  application: string | undefined,
): readonly MeshWorkload[] {
  const workloads = meshedIn(manifest, application);
  if (workloads.length > 0) return workloads;
  const known = applicationsOf(manifest);
  if (application !== undefined && !known.includes(application)) {
    const message = 'the active manifest has no such application';
    throw unknownName('CLI_APPLICATION_UNKNOWN', message, { found: application, known });
  }
  const expected = 'an application that was deployed with --mesh';
  const fields = { option: '--application', expected, found: application ?? 'nothing' };
  throw new CliError('CLI_USAGE', 'no such workload is in the mesh', { fields });
}
