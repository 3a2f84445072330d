/** Fetches and verifies a cluster's description of itself. */
import { hardwareOf, parseReferenceValues, type Claims } from '@witan/attestation';
import type { ClusterId, Epoch, Sha256Hex } from '@witan/core';
import { isSimulatedCertificate } from '@witan/keys';
import {
  ManifestError,
  NO_TRANSITION,
  parseKnownPart,
  parseManifest,
  decodeScopes,
  scopesAt,
  type HighWaterMark,
  type MeshCaPolicy,
  type RecoveryHeader,
  type SeenRecovery,
  type ValidatedManifest,
  type Scopes,
} from '@witan/manifest';
import type { Crypto } from '@witan/core';
import { UserService, type GetDeploymentResponse } from '@witan/protocol';
import { unpackManifest } from '@witan/transport';
import { checkAuthorities } from '../trust/certificates.ts';
import type { Attempt } from '../connection/connector.ts';
import { checkListed, type AppraisalSettings } from '../trust/coordinator-verifier.ts';
import { ClientError } from '../errors.ts';
import { checkNewestRecovery } from './recoveries.ts';
import { rootLinksFromWire, type RootLink } from '../trust/root-links.ts';
import { recoveryHeaderFromWire } from './recovery-shares.ts';
import { clusterIdFromWire, digestFromWire, epochFromWire, markFromWire, read } from '../wire.ts';

/** The replica that answered. */
export interface AnsweringReplica {
  readonly endpoint: string;
  /** SHA-256 of its identity key, hex. */
  readonly incarnation: string;
  readonly claims: Claims;
}

/** Fields shared by clusters with and without a manifest. */
interface DeploymentBase {
  readonly replica: AnsweringReplica;
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  /** No hardware protects this cluster (I11). */
  readonly simulated: boolean;
  /** The kind of the next mesh CA. Absent from Coordinators before 0.4.0. */
  readonly meshCaPolicy?: MeshCaPolicy;
}

/** A cluster that waits for its first manifest. */
export interface FoundedDeployment extends DeploymentBase {
  readonly kind: 'founded';
  readonly transitionHash: typeof NO_TRANSITION;
}

/** A cluster with a manifest; every part was verified against the others. */
export interface SettledDeployment extends DeploymentBase {
  readonly kind: 'settled';
  readonly manifest: ValidatedManifest;
  /** DER. */
  readonly rootCertificate: Uint8Array;
  /** Links from earlier roots to this one. */
  readonly rootLinks: readonly RootLink[];
  /** DER. */
  readonly meshCaCertificate: Uint8Array;
  /** Present if the active mesh CA may sign under several manifests. */
  readonly meshCaIsStable?: true;
  /** Present if the next revocation ends all certificates of a mesh CA, which has lost records. */
  readonly meshCaLostRecords?: true;
  /** DER SubjectPublicKeyInfo. */
  readonly historyPublicKey: Uint8Array;
  readonly mark: HighWaterMark;
  readonly transitionHash: Sha256Hex;
  /** The transitions that scoped approvals build on. */
  readonly scopes: Scopes;
  /** The recovery that began the epoch; absent in the first one (I7). */
  readonly recovery?: SeenRecovery;
  /** Present if that recovery's manifest may be outdated, until owners confirm it (I12). */
  readonly unconfirmed?: true;
  /** The owners' encrypted shares; absent where no owner holds one. */
  readonly recoveryHeader?: RecoveryHeader;
}

/** A cluster as described by one verified response. */
export type Deployment = FoundedDeployment | SettledDeployment;

/** What a caller has to understand of a manifest. Only `everything` refuses unknown fields. */
type ManifestNeeds = 'everything' | 'workloads' | 'cluster';

/**
 * Asks one replica and verifies its response.
 *
 * @throws ClientError for a response that must not be trusted; RemoteError, TransportError
 */
export async function fetchDeployment(
  attempt: Attempt,
  settings: AppraisalSettings,
  needs: ManifestNeeds = 'everything',
): Promise<Deployment> {
  const { connection, timeoutMs, endpoint } = attempt;
  const answer = await connection.unary(UserService.method.getDeployment, {}, { timeoutMs });
  const { claims } = connection.peer;
  if (claims === undefined) throw new ClientError('CLIENT_COORDINATOR_REFUSED', { endpoint });
  const base: DeploymentBase = {
    replica: { endpoint, incarnation: connection.peer.spkiSha256, claims: claims.claims },
    clusterId: clusterIdFromWire(answer.clusterId),
    epoch: epochFromWire(answer.epoch),
    simulated: answer.simulated || claims.claims.simulated,
    ...(answer.meshCaPolicy !== '' && {
      meshCaPolicy: answer.meshCaPolicy === 'per-update' ? 'per-update' : 'stable',
    }),
  };
  if (answer.generation === 0n) {
    // Nothing is on disk before the first manifest, so whoever made this one knows the seed (I12).
    if (base.epoch !== 1) {
      const fields = {
        part: 'epoch of a cluster without a manifest',
        expected: 1,
        found: base.epoch,
      };
      throw new ClientError('CLIENT_ANSWER_INCONSISTENT', fields);
    }
    return { kind: 'founded', ...base, transitionHash: NO_TRANSITION };
  }
  const manifest = readManifest(await unpackManifest(answer.manifest), settings.crypto, needs);
  const { mark } = markFromWire(answer.highWaterMark);
  checkConsistent(answer, mark);
  const { historyPublicKey } = answer;
  const recovery = checkNewestRecovery(answer.recovery, mark, historyPublicKey, settings.crypto);
  await checkListed(connection.peer, manifest.coordinators, settings);
  checkAuthorities(answer.rootCertificate, answer.meshCaCertificate);
  const header = recoveryHeaderFromWire(answer.recoveryHeader, base.clusterId, manifest);
  return {
    kind: 'settled',
    ...base,
    simulated: base.simulated || isSimulated(manifest, answer.rootCertificate),
    manifest,
    rootCertificate: answer.rootCertificate,
    rootLinks: rootLinksFromWire(answer.rootLinks),
    meshCaCertificate: answer.meshCaCertificate,
    historyPublicKey: answer.historyPublicKey,
    mark,
    transitionHash: mark.transitionHash,
    scopes:
      answer.scopes.length > 0 ? read('scopes', () => decodeScopes(answer.scopes)) : scopesAt(mark),
    ...(recovery === undefined ? {} : { recovery }),
    ...(answer.meshCaIsStable && { meshCaIsStable: true }),
    ...(answer.meshCaLostRecords && { meshCaLostRecords: true }),
    ...(answer.unconfirmed && { unconfirmed: true }),
    ...(header === undefined ? {} : { recoveryHeader: header }),
  };
}

/** @throws ClientError CLIENT_MANIFEST_INVALID */
export function readManifest(
  bytes: Uint8Array,
  crypto: Crypto,
  needs: ManifestNeeds = 'everything',
): ValidatedManifest {
  const options = { parseReferenceValues, crypto };
  try {
    try {
      return parseManifest(bytes, options);
    } catch (error) {
      if (needs === 'everything' || !(error instanceof ManifestError)) throw error;
      return parseKnownPart(bytes, options, needs === 'workloads');
    }
  } catch (cause) {
    if (!(cause instanceof ManifestError)) throw cause;
    const nextStep =
      'this client is too old for the cluster; install the version of its Coordinators';
    const isNewer = cause.code === 'MANIFEST_UNKNOWN_FIELD';
    if (isNewer)
      throw new ClientError('CLIENT_MANIFEST_INVALID', {
        ...cause.fields,
        expected: 'a known field',
        nextStep,
      });
    throw new ClientError('CLIENT_MANIFEST_INVALID', cause.fields, cause);
  }
}

/** Whether a manifest or a certificate admits the simulated TEE (I11). */
export function isSimulated(manifest: ValidatedManifest, rootCertificate: Uint8Array): boolean {
  const all = [...manifest.workloads.values()].flatMap(({ referenceValues }) => referenceValues);
  const listed = [...manifest.coordinators, ...all].some(
    (values) => (hardwareOf(values).developmentRoots?.length ?? 0) > 0,
  );
  return listed || isSimulatedCertificate(rootCertificate);
}

/** The signed mark and the unsigned fields must say the same. */
function checkConsistent(answer: GetDeploymentResponse, mark: HighWaterMark): void {
  const pairs: readonly (readonly [string, string | number, string | number])[] = [
    ['epoch', mark.epoch, Number(answer.epoch)],
    ['generation', mark.generation, Number(answer.generation)],
    ['transition', mark.transitionHash, digestFromWire('transition', answer.transitionHash)],
  ];
  for (const [part, expected, found] of pairs) {
    if (expected === found) continue;
    throw new ClientError('CLIENT_ANSWER_INCONSISTENT', { part, expected, found });
  }
}
