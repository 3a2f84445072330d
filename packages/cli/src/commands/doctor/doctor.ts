/** `witan doctor`: diagnoses why a cluster cannot be reached, verified or used. */
import { access, constants } from 'node:fs/promises';
import { connect as openSocket } from 'node:net';
import { ClientError, type Client, type EndpointStatus } from '@witan/client';
import { CodedError, describeError, printable } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import { resolveAddress } from '@witan/transport';
import { clientFor, type StatusOptions } from '../../trust/status-client.ts';
import { timeoutMsOf, type CommandContext } from '../../context.ts';
import { findTarget, settingsDirectory } from '../../contexts/find.ts';
import { CliError } from '../../errors.ts';
import { appraiseMembers, type MemberAppraisal } from '../../reference-values/member-appraisal.ts';
import { stepOf } from '../../output/next-steps.ts';
import { table } from '../../output/printer.ts';
import {
  NO_SURROUNDINGS,
  skip,
  surroundingsOf,
  type ApplicationOptions,
} from '../../diagnosis/applications.ts';
import { ownerKeyOf, type CallOptions } from '../../diagnosis/calls.ts';
import { explainedBy } from '../../diagnosis/coordinators.ts';
import { diagnose } from '../../diagnosis/diagnosis.ts';
import { skippedIn, unreachable, type Finding } from '../../diagnosis/findings.ts';
import { firmwareFindings } from '../../diagnosis/firmware.ts';
import { readManifest } from '../../manifests/manifest-file.ts';
import type { Trusted } from '../../trust/trust.ts';
import { endpointsOf, pinnedDeployment } from '../../trust/connect.ts';
import { Steps } from '../../kubernetes/steps.ts';

/** Options of `witan doctor`. */
export type DoctorOptions = StatusOptions & ApplicationOptions & CallOptions;

const PROBE_MS = 3_000;

interface Report {
  readonly findings: readonly Finding[];
  readonly members: readonly MemberAppraisal[];
  /** Names of the active manifest's applications. */
  readonly applications: readonly string[];
}

/** @throws CliError CLI_UNHEALTHY after the findings were printed, where one has failed */
export async function doctor(context: CommandContext, options: DoctorOptions): Promise<void> {
  const { findings, members, applications } = await examine(context, options);
  const failed = findings.filter(({ state }) => state === 'failed');
  context.printer.result<'Doctor'>(
    {
      ok: failed.length === 0,
      findings: findings.map((finding) => ({ ...finding })),
      firmware: members.flatMap(({ slot, firmware }) => {
        if (firmware === undefined) return [];
        const { isAccepted: accepted, ...rest } = firmware;
        return [{ slot, accepted, ...rest }];
      }),
    },
    describe(findings, applications),
  );
  if (failed.length === 0) return;
  const fields = { found: [...new Set(failed.map(({ check }) => check))].join(', ') };
  throw new CliError('CLI_UNHEALTHY', { fields });
}

/** The cluster first, then each application, with each remedy below its finding. */
function describe(findings: readonly Finding[], listed: readonly string[]): string {
  const groups = Map.groupBy(findings, ({ application }) => application);
  const names = new Set([...listed, ...findings.flatMap(({ application }) => application ?? [])]);
  const skipped = skippedIn(findings).join(', ');
  const none = `: no problems${skipped === '' ? '' : ` found; not checked: ${skipped}`}\n`;
  const sections = [...names].toSorted().map((name) => {
    const own = groups.get(name);
    const problems = own === undefined ? none : `\n${table(rowsOf(own))}`;
    return `\nApplication ${name}${problems}`;
  });
  const head = ['STATE', 'CHECK', 'FOUND'];
  return table([head, ...rowsOf(groups.get(undefined) ?? [])]) + sections.join('');
}

/** Consecutive findings with the same remedy share it. A finding cannot forge a line. */
function rowsOf(findings: readonly Finding[]): readonly (readonly string[])[] {
  return findings.flatMap(({ state, check, found, next, skipped }, at) => [
    [skipped && state === 'ok' ? 'skipped' : state, check, printable(found)],
    ...(next === '' || next === findings[at + 1]?.next
      ? []
      : [['', '', printable(`Next: ${next}`)]]),
  ]);
}

async function examine(context: CommandContext, options: DoctorOptions): Promise<Report> {
  const findings = [await settingsFinding(context, options)];
  const attempt = async <Value>(
    step: Promise<Value>,
    report: (error: Error) => readonly Finding[],
  ) =>
    await step.catch((error: unknown) => {
      if (!(error instanceof CodedError) || context.signal.aborted) throw error;
      return void findings.push(...report(error));
    });
  const endpoints = await attempt(endpointsOf(context, options), (error) => [
    failure('endpoints', error),
  ]);
  if (endpoints !== undefined) {
    const { context: named } = await findTarget(context, options);
    const found = `${endpoints.join(', ')}${named === undefined ? '' : ` (context ${named.name})`}`;
    findings.push({ check: 'endpoints', state: 'ok', found, next: '' });
  }
  const asked =
    endpoints &&
    (await attempt(ask(context, options, endpoints), (error) => [failure('trust', error)]));
  if (endpoints !== undefined && asked === undefined) {
    // There is no trust anchor, but unauthenticated connectivity checks still help.
    findings.push(...(await Promise.all(endpoints.map((endpoint) => probe(context, endpoint)))));
  }
  const { client, answers = [], pinned, expected, options: own = options } = asked ?? {};
  try {
    const surroundings = await attempt(
      surroundingsOf(context, own, ownerKeyOf(context, own)),
      (error) => (asked ? skip('applications', error) : []),
    );
    const found = await diagnose(client, answers, {
      ...(surroundings ?? NO_SURROUNDINGS),
      pinned,
      expected,
    });
    if (context.signal.aborted) throw new ClientError('CLIENT_ABORTED');
    const members =
      client &&
      found.deployment &&
      (await attempt(appraise(client, found.deployment.manifest, own), (error) => [
        { ...failure('firmware', error), state: 'warning' },
      ]));
    return {
      findings: [
        ...explainedBy(found.findings, findings),
        ...found.findings,
        ...(members ? firmwareFindings(members) : []),
      ],
      members: members ?? [],
      applications: found.deployed.flatMap(({ workload }) => workload.application ?? []),
    };
  } finally {
    client?.close();
  }
}

/** Attests each replica, and asks for its status. */
async function ask(
  context: CommandContext,
  given: DoctorOptions,
  endpoints: readonly string[],
): Promise<
  Trusted & { readonly options: DoctorOptions; readonly answers: readonly EndpointStatus[] }
> {
  const options = await afterFirstContact(context, given);
  const trust = await clientFor(context, options);
  const asked = { ...trust, options, answers: await trust.client.getStatus() };
  if (options.referenceValues === undefined || options.cluster !== undefined) return asked;
  // Reference values select no cluster, but one that was verified at these endpoints is expected.
  const pinned = await pinnedDeployment(context, options);
  return pinned?.endpoints.some((one) => endpoints.includes(one)) ? { ...asked, pinned } : asked;
}

/** An owner's key is the trust anchor if nothing else is. */
async function afterFirstContact(
  context: CommandContext,
  options: DoctorOptions,
): Promise<DoctorOptions> {
  const { ownerKey, manifest, referenceValues } = options;
  if (ownerKey === undefined || (manifest ?? referenceValues) !== undefined) return options;
  const { pinByKeys } = await import('../../workspace/workspace.ts');
  const steps = new Steps(context, timeoutMsOf(options));
  return { ...options, ...(await pinByKeys(steps, options, [ownerKey])) };
}

/** Compares the members with `--manifest` if it is given, and else with the active manifest. */
async function appraise(
  client: Client,
  active: ValidatedManifest,
  { manifest }: DoctorOptions,
): Promise<readonly MemberAppraisal[]> {
  return await appraiseMembers(
    client,
    active,
    manifest === undefined ? active : await readManifest(manifest),
  );
}

function failure(check: string, error: Error): Finding {
  return { check, state: 'failed', found: describeError(error), next: stepOf(error) };
}

/** Checks the settings directory: without it, verified clusters cannot be pinned. */
async function settingsFinding(context: CommandContext, options: DoctorOptions): Promise<Finding> {
  const directory = settingsDirectory(context, options);
  const check = 'settings';
  try {
    await access(directory, constants.R_OK | constants.W_OK);
    return { check, state: 'ok', found: directory, next: '' };
  } catch (error) {
    const isMissing = error instanceof Error && 'code' in error && error.code === 'ENOENT';
    if (isMissing) return { check, state: 'ok', found: `${directory}, still empty`, next: '' };
    const next = 'make it readable and writable, or choose another with --config-dir';
    return { check, state: 'failed', found: `${directory} cannot be used`, next };
  }
}

/** Checks only name resolution and connectivity. */
async function probe(context: CommandContext, endpoint: string): Promise<Finding> {
  const check = 'reach';
  try {
    const [address] = await resolveAddress(await context.kubernetes.locate(endpoint));
    if (address !== undefined && (await accepts(address.host, address.port))) {
      return { check, state: 'ok', found: `${endpoint} accepts connections`, next: '' };
    }
    return unreachable(endpoint, 'CONNECT_FAILED');
  } catch (error) {
    return unreachable(endpoint, error instanceof CodedError ? String(error.code) : '');
  }
}

async function accepts(host: string, port: number): Promise<boolean> {
  const socket = openSocket({ host, port, timeout: PROBE_MS });
  try {
    return await new Promise((resolve) => {
      socket.once('connect', () => resolve(true));
      socket.once('timeout', () => resolve(false));
      socket.once('error', () => resolve(false));
    });
  } finally {
    socket.destroy();
  }
}
