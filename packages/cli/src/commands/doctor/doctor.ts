/** `witan doctor`: diagnoses why a cluster cannot be reached, verified or used. */
import { access, constants } from 'node:fs/promises';
import { connect as openSocket } from 'node:net';
import type { Client } from '@witan/client';
import { CodedError, describeError, printable } from '@witan/core';
import { resolveAddress } from '@witan/transport';
import { clientFor, type StatusOptions } from '../status/status.ts';
import { timeoutMsOf, type CommandContext } from '../../context.ts';
import { findTarget, settingsDirectory } from '../../contexts/find.ts';
import { CliError } from '../../errors.ts';
import { appraiseMembers, type MemberAppraisal } from '../../reference-values/member-appraisal.ts';
import { stepOf } from '../../output/next-steps.ts';
import { table } from '../../output/printer.ts';
import { diagnoseActive, type ApplicationOptions } from './applications.ts';
import { ownerKeyOf, type CallOptions } from './calls.ts';
import { findingsOf, skippedIn, unreachable, type Finding } from './findings.ts';
import { firmwareFindings } from './firmware.ts';
import { readManifest } from '../../manifests/manifest-file.ts';
import { endpointsOf } from '../../trust/connect.ts';
import { Steps } from '../../kubernetes/steps.ts';

/** Options of `witan doctor`. */
export type DoctorOptions = StatusOptions & ApplicationOptions & CallOptions;

const PROBE_MS = 3_000;

const UNCONFIRMED: Finding = {
  check: 'applications',
  state: 'warning',
  skipped: true,
  found: 'not checked, because no quorum has confirmed the active manifest',
  next: 'run witan doctor again when a majority of the replicas is serving',
};

interface Diagnosis {
  readonly findings: readonly Finding[];
  readonly members?: readonly MemberAppraisal[];
  /** Names of the active manifest's applications. */
  readonly applications?: readonly string[];
}

/** @throws CliError CLI_UNHEALTHY after the findings were printed, where one has failed */
export async function doctor(context: CommandContext, options: DoctorOptions): Promise<void> {
  const { findings, members = [], applications = [] } = await diagnose(context, options);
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

async function diagnose(context: CommandContext, options: DoctorOptions): Promise<Diagnosis> {
  const settings = await settingsFinding(context, options);
  let endpoints: readonly string[];
  try {
    const { context: named } = await findTarget(context, options);
    endpoints = await endpointsOf(context, options);
    const from = named === undefined ? '' : ` (context ${named.name})`;
    const found = `${endpoints.join(', ')}${from}`;
    const cluster = await diagnoseCluster(context, options, endpoints);
    const chosen: Finding = { check: 'endpoints', state: 'ok', found, next: '' };
    return { ...cluster, findings: [settings, chosen, ...cluster.findings] };
  } catch (error) {
    if (!(error instanceof CodedError) || context.signal.aborted) throw error;
    return { findings: [settings, failure('endpoints', error)] };
  }
}

async function diagnoseCluster(
  context: CommandContext,
  given: DoctorOptions,
  endpoints: readonly string[],
): Promise<Diagnosis> {
  try {
    const options = await afterFirstContact(context, given);
    const { client } = await clientFor(context, options);
    try {
      const answers = await client.getStatus();
      const findings = findingsOf(answers, Date.now());
      // Without a quorum, a query would only wait for its timeout.
      const isServing = answers.some(
        (one) => one.kind === 'ok' && one.status.mark?.confirmed === true,
      );
      if (!isServing) {
        const hasManifest = answers.some((one) => one.kind === 'ok' && one.status.mark);
        return { findings: hasManifest ? [...findings, UNCONFIRMED] : findings };
      }
      const firmware = await diagnoseFirmware(context, options, client);
      const pods = await diagnoseActive(context, options, {
        client,
        answers,
        openKey: ownerKeyOf(context, options),
      });
      return {
        ...firmware,
        ...pods,
        findings: [findings, firmware.findings, pods.findings].flat(),
      };
    } finally {
      client.close();
    }
  } catch (error) {
    if (!(error instanceof CodedError) || context.signal.aborted) throw error;
    // There is no trust anchor, but unauthenticated connectivity checks still help.
    const probes = endpoints.map((endpoint) => probe(context, endpoint));
    return { findings: [failure('trust', error), ...(await Promise.all(probes))] };
  }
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
async function diagnoseFirmware(
  context: CommandContext,
  options: DoctorOptions,
  client: Client,
): Promise<Diagnosis> {
  try {
    const deployment = await client.getDeployment();
    if (deployment.kind === 'founded') return { findings: [] };
    const { manifest: active } = deployment;
    const wanted = options.manifest === undefined ? active : await readManifest(options.manifest);
    const members = await appraiseMembers(client, active, wanted);
    return { findings: firmwareFindings(members), members };
  } catch (error) {
    if (!(error instanceof CodedError) || context.signal.aborted) throw error;
    return { findings: [{ ...failure('firmware', error), state: 'warning' }] };
  }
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
