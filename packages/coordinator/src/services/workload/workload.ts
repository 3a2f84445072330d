/**
 * The workload service: issues a certificate and secrets to an attested pod. The identity is
 * committed to the log before anything is returned, under the generation against which the evidence
 * was appraised. If a newer manifest is active, the record is rejected and the evidence is
 * appraised again (I3, I5).
 */
import type { MessageInitShape } from '@bufbuild/protobuf';
import { decodeEvidence, mainMeasurement } from '@witan/attestation';
import { CanonicalWriter, fromHex, generation, sha256Hex, toHex, unixMillis } from '@witan/core';
import { issueLeafCertificate, trustDomainOf, workloadSpiffeId } from '@witan/keys';
import { dnsNamesOf, manifestFor, SINGLE_ORDINAL, type Workload } from '@witan/manifest';
import {
  WorkloadService,
  type GetTrustRequest,
  type GetTrustResponseSchema,
  type IssueCredentialsRequest,
  type IssueCredentialsResponseSchema,
} from '@witan/protocol';
import type { Cluster } from '@witan/replica';
import {
  isSimulated,
  refuseInstance,
  requestKey,
  saltOf,
  type IssuedIdentity,
  type PodInstance,
  type StateView,
} from '@witan/state-machine';
import {
  PublicError,
  RetrySchedule,
  serviceRegistration,
  ConcurrencyLimiter,
  type AttestedPeer,
  type CallContext,
  type ServiceRegistration,
} from '@witan/transport';
import type { PeerClaims, WorkloadClaims } from '../../evidence/rules.ts';
import { requireGpus } from '../../gpus/require-gpus.ts';
import type { Operation, Written } from '../../commands/operations.ts';
import {
  clusterIdBytes,
  clusterOf,
  currentView,
  hostOf,
  possessionBytes,
  publicly,
  READ_MS,
  WRITE_MS,
  type ServiceContext,
} from '../context.ts';
import { excerptOf, historyOf } from '../trust/whole-history.ts';
import { awaitSecrets, importedSecretsOf, initdataOf } from './imported-secrets.ts';
import { releasedSecrets } from './secrets.ts';
import { createTransitKeys, releasedTransitKeys } from './transit-keys.ts';
import { trustTag, watcherOf } from '../trust/trust-watch.ts';
import { trustOf, type Asker } from '../trust/trust.ts';
import { tokenDigest, volumeRefusal } from './volume-steps.ts';
import { seedOf } from '../../commands/seed-parts.ts';

/** Maximum number of attempts. A manifest change during a request restarts it. */
const ATTEMPTS_MAX = 4;

/** Maximum concurrent requests. They wait for the log, which commits them in batches. */
const AT_ONCE_MAX = 32;
/** A request is deferred if this many are ahead of it in the queue. */
const QUEUED_MAX = 64;
/** Deferred requests return as fast as they are served, and at most 500 per second. */
const RETRY_SPACING_MS = 2;

export function workloadService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  const turns = new ConcurrencyLimiter(AT_ONCE_MAX);
  const retries = new RetrySchedule(RETRY_SPACING_MS, turns);
  /** Connections that got a confirmed response here, which shows that this replica keeps up. */
  const answered = new WeakSet<AttestedPeer<PeerClaims>>();
  return serviceRegistration<typeof WorkloadService, PeerClaims>(WorkloadService, {
    issueCredentials: async (request, { peer, signal }) => {
      if (request.deferrable && turns.aheadOf(hostOf(peer)) >= QUEUED_MAX) {
        const fields = { retryAfterMs: retries.next() };
        throw new PublicError('RESOURCE_EXHAUSTED', 'OVERLOADED', 'too many requests', fields);
      }
      const issue = () => issueCredentials(context, request, peer);
      const response = await turns.run(hostOf(peer), signal, issue);
      answered.add(peer);
      return response;
    },

    followHistory: async (request, { peer }) => {
      // The same response as for owners, but only for pods that the active manifest still lists.
      await appraiseNow(context, peer);
      const { machine } = clusterOf(context).state;
      if (request.excerpt !== undefined && machine.generation > 0) {
        return await excerptOf(machine, request.excerpt.withNewest);
      }
      if (request.asked === undefined) throw refused('NOTHING_ASKED');
      return { history: await historyOf(context, request.asked) };
    },

    getTrust: async (request, call) => {
      const { claims } = call.peer;
      if (claims?.kind === 'workload')
        context.oldPods.note(clusterOf(context).state.machine, claims.workloads, request);
      const response = await getTrust(context, request, call, answered.has(call.peer));
      answered.add(call.peer);
      return response;
    },
  });
}

async function getTrust(
  context: ServiceContext,
  request: GetTrustRequest,
  { peer, signal }: CallContext<PeerClaims>,
  isInStep: boolean,
): Promise<MessageInitShape<typeof GetTrustResponseSchema>> {
  const isUnchanged = (view: StateView): boolean =>
    request.waitMs > 0 && request.changedFrom === trustTag(view);
  // Only a response needs confirmation (I5). A replica without a leader would miss changes.
  const known = clusterOf(context);
  const isHeld =
    (isInStep && known.leader() !== undefined && isUnchanged(known.state.machine)) ||
    isUnchanged(await currentView(context));
  if (isHeld) {
    const watcher = watcherOf(clusterOf(context).state.machine, request.workload);
    await context.trustWatch.wait(request.waitMs, signal, watcher);
    signal.throwIfAborted();
    await currentView(context);
    const revocations = context.revocationsOf(clusterOf(context));
    await revocations.prepare();
    await context.trustWatch.pace(revocations.current().listsFor(request.known?.listsTag).bytes);
  }
  const cluster = clusterOf(context);
  // Only pods that the active manifest still lists may renew or fetch the trust bundle.
  const claims = await appraiseNow(context, peer);
  const workload = request.workload === '' ? '' : chooseWorkload(claims, request.workload);
  await context.revocationsOf(cluster).prepare();
  const view = cluster.state.machine;
  return {
    rootCertificate: view.rootCertificate ?? new Uint8Array(0),
    meshCaCertificate: view.meshCaCertificate ?? new Uint8Array(0),
    trust: trustOf(context, cluster, workload, request.meshVersion, {
      known: request.known,
      matching: claims.workloads,
    }),
    clusterId: clusterIdBytes(cluster),
    historyPublicKey: view.historyPublicKey ?? new Uint8Array(0),
    highWaterMark: context.signing.mark(cluster),
  };
}

async function issueCredentials(
  context: ServiceContext,
  request: IssueCredentialsRequest,
  peer: AttestedPeer<PeerClaims>,
): Promise<MessageInitShape<typeof IssueCredentialsResponseSchema>> {
  checkPossession(context, peer, request.publicKey, request.proofOfPossession);
  const spkiSha256 = digest(context, request.publicKey);
  const evidenceSha256 = digest(context, peer.evidence ?? new Uint8Array(0));
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
    const cluster = clusterOf(context);
    const claims = await appraiseNow(context, peer);
    const name = chooseWorkload(claims, request.workload);
    await requireGpus(context, peer, [claims, name], request.gpus);
    await awaitSecrets(context, name, peer.evidence, request.needsAllSecrets);
    const instance = instanceOf(cluster.state.machine.manifest?.workloads.get(name), request);
    await createTransitKeys(context, name);
    const initdata = initdataOf(cluster.state.machine, name, peer.evidence, context.crypto);
    const operation: Operation = {
      kind: 'issue',
      requestKey: keyOf(context, request.requestKey, spkiSha256, name, [
        claims.generation,
        cluster.state.machine.rotations.count + cluster.state.machine.secrets.revision,
      ]),
      workload: name,
      spkiSha256,
      evidenceSha256,
      generation: generation(claims.generation),
      servedBy: context.slot,
      measurement: mainMeasurement(claims.claims),
      instance,
      initdata,
    };
    const written = await publicly(context.writer.execute(operation, WRITE_MS));
    await publicly(cluster.engine.waitApplied(written.index, { timeoutMs: READ_MS }));
    await context.revocationsOf(cluster).prepare();
    const record = issuedRecord(written);
    const machine = cluster.state.machine;
    const workload = machine.manifest?.workloads.get(name);
    const isCurrent =
      record?.generation === machine.generation && isUnrotatedSince(machine, record);
    if (record === undefined || workload === undefined || !isCurrent) continue;
    // The record may be the stored result of a retry, from before the pod was displaced.
    const refusal = refuseInstance(machine, name, instance);
    if (refusal !== undefined) throw volumeRefusal(refusal);
    context.counters.count('certificates_issued');
    const recipient = { ...request, verifiableTypes: peer.verifiableTypes, initdata };
    return handOut(context, cluster, workload, record, {
      ...recipient,
      matching: claims.workloads,
    });
  }
  throw new PublicError('UNAVAILABLE', 'MANIFEST_CHANGING', 'the manifest keeps changing');
}

/** The ordinal and token of a request, if the workload has any use for them. */
export function instanceOf(
  workload: Workload | undefined,
  { ordinal, volumeToken }: Pick<IssueCredentialsRequest, 'ordinal' | 'volumeToken'>,
): PodInstance | undefined {
  if (workload === undefined || ordinal === undefined) return undefined;
  if (workload.encryptedVolumes.length === 0) {
    return workload.ordinals === SINGLE_ORDINAL ? undefined : { ordinal, tokenSha256: undefined };
  }
  const hasToken = volumeToken.byteLength > 0;
  return { ordinal, tokenSha256: hasToken ? tokenDigest(volumeToken) : undefined };
}

/**
 * Whether nothing was rotated or imported since the record, so that the mesh CA and the secret
 * versions are still the ones that it covers.
 */
function isUnrotatedSince(
  { rotations, secrets }: Cluster['state']['machine'],
  { index }: IssuedIdentity,
): boolean {
  return index > Math.max(rotations.records.at(-1)?.index ?? 0, secrets.revision);
}

type Recipient = Asker &
  Pick<IssueCredentialsRequest, 'publicKey' | 'meshVersion'> &
  Pick<AttestedPeer<PeerClaims>, 'verifiableTypes'> & { readonly initdata?: string | undefined };

/**
 * Builds the response for a committed record. It is synchronous, so that it reads a single state.
 * Otherwise a rotation step or a new manifest could intervene, and secrets would be released
 * without a record.
 */
export function handOut(
  context: Pick<ServiceContext, 'revocationsOf' | 'signing' | 'trustWatch'>,
  cluster: Cluster,
  workload: Workload,
  record: IssuedIdentity,
  { publicKey, meshVersion, verifiableTypes, initdata, ...asker }: Recipient,
): MessageInitShape<typeof IssueCredentialsResponseSchema> {
  const authority = context.signing.meshCa(cluster);
  const { manifest, rootCertificate, historyPublicKey } = cluster.state.machine;
  if (authority === undefined || manifest === undefined || rootCertificate === undefined) {
    throw new Error('a cluster that issues has a manifest and its certificates');
  }
  const ordinal = cluster.state.machine.volumes.certificateOf(record.serial)?.ordinal;
  const notAfterMs = Math.min(record.notAfterMs, authority.validity.notAfter);
  const certificate = issueLeafCertificate(authority, {
    subjectSpki: publicKey,
    commonName: workload.name,
    dnsNames: dnsNamesOf(workload, ordinal),
    ordinal,
    ipAddresses: workload.ipAddresses,
    uri: workloadSpiffeId(trustDomainOf(cluster.clusterId), workload.name),
    serial: fromHex(record.serial),
    notBefore: record.notBeforeMs,
    notAfter: unixMillis(notAfterMs),
    simulated: isSimulated(manifest),
  });
  return {
    workload: workload.name,
    certificate,
    meshCaCertificate: authority.certificateDer,
    rootCertificate,
    secrets: [
      ...releasedSecrets(workload, record.spkiSha256, {
        clusterId: cluster.clusterId,
        rotations: cluster.state.machine.rotations,
        seedOf: (number) => seedOf(cluster, number),
        saltOf: (name, version) => saltOf(cluster.state.machine, `secret ${name}`, version),
      }),
    ],
    importedSecrets: importedSecretsOf(cluster.state.machine, workload.name, initdata),
    clusterId: clusterIdBytes(cluster),
    generation: BigInt(record.generation),
    historyPublicKey: historyPublicKey ?? new Uint8Array(0),
    highWaterMark: context.signing.mark(cluster),
    manifest: manifestFor(manifest, workload.name, ordinal !== undefined, verifiableTypes),
    notAfterMs: BigInt(notAfterMs),
    transitKeys: releasedTransitKeys(cluster.state.machine, workload),
    trust: trustOf(context, cluster, workload.name, meshVersion, asker),
  };
}

/** Appraises the channel's evidence against the active manifest, which may have changed since. */
export async function appraiseNow(
  context: ServiceContext,
  peer: AttestedPeer<PeerClaims>,
): Promise<WorkloadClaims> {
  const { claims, evidence, expectedReportData } = peer;
  const isCurrent =
    claims?.kind === 'workload' && claims.generation === context.replica.cluster?.generation;
  if (isCurrent) return claims;
  const carried = context.rules.carryOver(claims);
  if (carried !== undefined) return carried;
  if (evidence === undefined || expectedReportData === undefined) throw refused('NO_EVIDENCE');
  const complete = await context.rules.complete(decodeEvidence(evidence));
  const verdict = context.rules.appraiseWorkload(complete, expectedReportData);
  if (!verdict.ok || verdict.claims.kind !== 'workload') {
    context.counters.count('workloads_refused');
    throw refused(verdict.ok ? 'NOT_A_WORKLOAD' : 'EVIDENCE_REFUSED');
  }
  return verdict.claims;
}

/** The evidence selects the workload. A name only chooses between several matching entries. */
export function chooseWorkload(claims: WorkloadClaims, wanted: string): string {
  const { workloads } = claims;
  if (wanted !== '' && !workloads.includes(wanted)) throw refused('WORKLOAD_NOT_YOURS');
  const chosen = wanted === '' ? workloads[0] : wanted;
  if (chosen === undefined) throw refused('EVIDENCE_REFUSED');
  if (wanted === '' && workloads.length > 1) {
    const message = 'the evidence matches several workloads; specify one';
    const fields = { workloads: workloads.join(',') };
    throw new PublicError('INVALID_ARGUMENT', 'WORKLOAD_AMBIGUOUS', message, fields);
  }
  return chosen;
}

/** The record, or undefined if the evidence must be appraised again. */
function issuedRecord({ result }: Written): IssuedIdentity | undefined {
  switch (result.kind) {
    case 'issued':
      return result.record;
    case 'stale-generation':
    case 'unknown-workload':
      return undefined;
    case 'key-reused':
      throw new PublicError(
        'ALREADY_EXISTS',
        'REQUEST_KEY_REUSED',
        'the request key belongs to another request',
      );
    case 'refused':
      throw volumeRefusal(result);
    case 'issued-full':
      throw new PublicError('RESOURCE_EXHAUSTED', 'ISSUED_FULL', 'the identity is not recorded');
    default:
      throw new PublicError('INTERNAL', 'UNEXPECTED_RESULT', 'the write had an unexpected result', {
        kind: result.kind,
      });
  }
}

function checkPossession(
  context: ServiceContext,
  peer: AttestedPeer<PeerClaims>,
  publicKey: Uint8Array,
  signature: Uint8Array,
): void {
  const holds = context.crypto.verify({
    algorithm: 'ecdsa-p256-sha256',
    publicKey,
    data: possessionBytes(peer.channelBinding),
    signature,
  });
  if (holds) return;
  const message = 'the request is not signed by the key that it wants certified';
  throw new PublicError('INVALID_ARGUMENT', 'POSSESSION_NOT_PROVED', message);
}

/**
 * The idempotency key in the log. It covers the requester, the generation and the rotation steps,
 * so that no workload can use another's key, and a retry after a change gets a new certificate.
 */
function keyOf(
  context: ServiceContext,
  bytes: Uint8Array,
  spkiSha256: string,
  workload: string,
  [number, steps]: readonly [generation: number, steps: number],
): ReturnType<typeof requestKey> {
  if (bytes.byteLength !== 16) {
    const fields = { expected: 16, found: bytes.byteLength };
    const message = 'a request key has 16 bytes';
    throw new PublicError('INVALID_ARGUMENT', 'REQUEST_KEY_MALFORMED', message, fields);
  }
  const scope = new CanonicalWriter()
    .text('witan/v1/issue-key')
    .fixed(bytes)
    .text(spkiSha256)
    .text(workload)
    .u64(number)
    .u64(steps)
    .finish();
  return requestKey(context.crypto.hash('sha256', scope).subarray(0, 16));
}

function digest(context: ServiceContext, bytes: Uint8Array): ReturnType<typeof sha256Hex> {
  return sha256Hex(toHex(context.crypto.hash('sha256', bytes)));
}

function refused(code: string): PublicError {
  return new PublicError('PERMISSION_DENIED', code, 'the workload is not authorized');
}
