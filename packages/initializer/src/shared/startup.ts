/** The first steps of every program: verifying the initdata, and preparing for requests. */
import { createHash } from 'node:crypto';
import {
  configDigestFor,
  measuredConfigDigest,
  readConfigDigestUnverified,
} from '@witan/attestation';
import { SharedConnection } from '@witan/client';
import { bytesEqual, explainError, toHex } from '@witan/core';
import { nodeCrypto, systemClock } from '@witan/keys';
import { standaloneReportData } from '@witan/transport';
import {
  allowsOldTdxKernel,
  openEndorsements,
  requireLocalConfigId,
  type EndorsementEvent,
} from '@witan/evidence';
import { InitializerError } from '../errors.ts';
import { parseWorkloadInitdata, readUnmeasured, type WorkloadInitdata } from './initdata.ts';
import { joinMeshGroup } from './mesh-group.ts';
import { OwnCluster } from './own-cluster.ts';
import { ATTEMPT_MS, type Pod } from './pod.ts';
import type { Shutdown } from './shutdown.ts';

const SELF_LABEL = 'witan/v1/initializer-self';
const SHARED_FLOOR_WARNING =
  'witan-initializer: with --floor, a delayed response can replace the newer files of another ' +
  'initializer; omit --floor and WITAN_FLOOR to prevent that\n';

/** What a program gets before anything is verified. */
export interface Invocation extends Omit<
  Pod,
  'initdata' | 'cluster' | 'connection' | 'endorsements' | 'signal'
> {
  readonly shutdown: Shutdown;
}

/** Reads the initdata and verifies it. In the mesh, also lets this process pass the firewall. */
export async function loadInitdata(invocation: Invocation): Promise<WorkloadInitdata> {
  const bytes = await readUnmeasured(invocation.settings.initdataFile);
  await checkMeasured(bytes, invocation);
  const initdata = parseWorkloadInitdata(bytes);
  if (initdata.mesh !== undefined) joinMeshGroup();
  return initdata;
}

/** Keeps the connection and the endorsements open during `use`, and returns its exit code. */
export async function withPod(
  invocation: Invocation,
  initdata: WorkloadInitdata,
  use: (pod: Pod) => Promise<number>,
): Promise<number> {
  const { settings, profile, stderr, shutdown } = invocation;
  const endorsements = openEndorsements({
    settings: settings.endorsements,
    profile,
    onlyIfConfigured: true,
    developmentRoots: initdata.developmentRoots,
    clock: systemClock,
    onEvent: (event) => {
      stderr(describeEndorsement(event));
    },
  });
  const { once, timeoutMs } = settings;
  const connection = new SharedConnection(once ? Math.min(timeoutMs, ATTEMPT_MS) : timeoutMs);
  try {
    if (settings.floorDirectory !== '' && !settings.volumes) stderr(SHARED_FLOOR_WARNING);
    const cluster = new OwnCluster(initdata, settings);
    return await use({
      ...invocation,
      initdata,
      endorsements,
      cluster,
      connection,
      signal: shutdown.signal,
    });
  } finally {
    connection.close();
    endorsements.close();
  }
}

/**
 * Checks the host-mounted initdata against the hardware's measurement. Otherwise the host could
 * replace it and name other Coordinators. An SEV-SNP report comes directly from the processor. A
 * TDX quote comes through the host, so a TDX guest also asks its TDX module.
 */
export async function checkMeasured(
  bytes: Uint8Array,
  { evidenceProvider: provider, env, stderr }: Omit<Invocation, 'settings'>,
): Promise<void> {
  const digest = new Uint8Array(createHash('sha256').update(bytes).digest());
  // Not the digest: the file can be a secret, and the host sees the report data of a quote.
  const evidence = await provider.collect(standaloneReportData(SELF_LABEL, new Uint8Array(32)));
  const ofFile = configDigestFor(evidence.kind, digest);
  const local = await requireLocalConfigId(provider, evidence.kind, allowsOldTdxKernel(env));
  if (local !== undefined) requireMeasured(local, ofFile);
  // Last: the host makes the quote, and could use it to test a guess at the file.
  requireMeasured(
    readConfigDigestUnverified(evidence),
    measuredConfigDigest(evidence.kind, ofFile, nodeCrypto),
  );
  if (local !== undefined || evidence.kind !== 'tdx') return;
  stderr(
    'witan-initializer: the kernel (before Linux 6.16) does not show MRCONFIGID; ' +
      'only a quote, which the host produces, confirms the initdata; use a newer guest kernel\n',
  );
}

/** @param measured the digest that the hardware measured at launch */
function requireMeasured(measured: Uint8Array, ofFile: Uint8Array): void {
  if (bytesEqual(measured, ofFile)) return;
  const fields = { expected: toHex(measured), found: 'a file with another digest' };
  throw new InitializerError('INITIALIZER_INITDATA_NOT_MEASURED', { fields });
}

function describeEndorsement(event: EndorsementEvent): string {
  if (!('error' in event)) return '';
  return `witan-initializer: ${event.key}: ${explainError(event.error)}\n`;
}
