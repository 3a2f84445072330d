/** Requests a workload's certificate and secrets, and verifies the response. */
import type { KeyObject } from 'node:crypto';
import type { X509Certificate } from 'node:crypto';
import {
  Secret,
  bytesEqual,
  concatBytes,
  unixMillis,
  utf8,
  type ClusterId,
  type Generation,
  type UnixMillis,
} from '@witan/core';
import { isSimulatedCertificate, signP256, spkiOf, spkiOfCertificate } from '@witan/keys';
import {
  dnsNamesOf,
  isImportedName,
  type HighWaterMark,
  type ValidatedManifest,
  type Workload,
} from '@witan/manifest';
import { MESH_VERSION } from '@witan/manifest';
import { WorkloadService, type IssueCredentialsResponse } from '@witan/protocol';
import {
  alternativeNamesOf,
  checkAuthorities,
  checkDates,
  checkLink,
  invalid,
  readCertificate,
} from '../trust/certificates.ts';
import type { Attempt } from '../connection/connector.ts';
import { checkListed, type AppraisalSettings } from '../trust/coordinator-verifier.ts';
import { isSimulated, readManifest } from '../responses/deployment.ts';
import { ClientError } from '../errors.ts';
import { gpuField } from './gpus.ts';
import { trustFromWire, type Trust } from './trust.ts';
import { clusterIdFromWire, generationFromWire, markFromWire, plainText } from '../wire.ts';
import type { TrustExchange } from './known-trust.ts';

/** Label signed with the channel binding to prove possession of a key (proto/witan/workload). */
const POSSESSION_LABEL = 'witan/v1/possession';
/** A secret's length in bytes. */
const SECRET_BYTES = 32;

/** A workload's request for credentials. */
export interface CredentialsRequest {
  /** P-256 key to certify; it never leaves this process. */
  readonly privateKey: KeyObject;
  /** Name of the workload, needed if the evidence matches more than one entry. */
  readonly workload?: string;
  /** The pod's ordinal. It selects the DNS names in the manifest's `ordinals`. */
  readonly ordinal?: number | undefined;
  /** The token under which the pod holds the encrypted volumes of its ordinal. */
  readonly volumeToken?: Uint8Array | undefined;
  /** Fails instead of issuing a certificate while an imported secret has no value. */
  readonly needsAllSecrets?: boolean;
}

/** A secret in one version. */
export interface VersionedSecret {
  readonly version: number;
  readonly secret: Secret;
}

/** A workload's credentials; every part was verified against the others. */
export interface Credentials {
  readonly workload: string;
  /** DER. */
  readonly certificate: Uint8Array;
  /** DER. */
  readonly meshCaCertificate: Uint8Array;
  /** DER. */
  readonly rootCertificate: Uint8Array;
  /** Current versions by name, as in the manifest. */
  readonly secrets: ReadonlyMap<string, Secret>;
  /** All versions that were given, by name, the current one first. */
  readonly secretVersions: ReadonlyMap<string, readonly VersionedSecret[]>;
  /** All imported secrets that the manifest grants; undefined for one that has no value. */
  readonly importedSecrets: ReadonlyMap<string, VersionedSecret | undefined>;
  /** The keys for Vault's auto-unseal, by name. */
  readonly transitKeys: ReadonlyMap<string, Secret>;
  readonly trust: Trust;
  readonly clusterId: ClusterId;
  readonly generation: Generation;
  readonly notAfter: UnixMillis;
  readonly manifest: ValidatedManifest;
  readonly mark: HighWaterMark;
  /** No hardware protects this cluster (I11). */
  readonly simulated: boolean;
}

/**
 * @param requestKey 16 bytes, the same for every attempt
 * @throws ClientError; RemoteError, TransportError
 */
export async function fetchCredentials(
  attempt: Attempt,
  request: CredentialsRequest,
  requestKey: Uint8Array,
  settings: AppraisalSettings,
  exchange: TrustExchange,
): Promise<Credentials> {
  const { connection, timeoutMs } = attempt;
  const publicKey = spkiOf(request.privateKey);
  const proved = concatBytes(utf8(POSSESSION_LABEL), connection.peer.channelBinding);
  const wire = await connection.unary(
    WorkloadService.method.issueCredentials,
    {
      requestKey,
      publicKey,
      proofOfPossession: signP256(request.privateKey, proved),
      workload: request.workload ?? '',
      ...(request.ordinal !== undefined && { ordinal: request.ordinal }),
      volumeToken: request.volumeToken ?? new Uint8Array(),
      needsAllSecrets: request.needsAllSecrets ?? false,
      deferrable: true,
      known: exchange.known,
      meshVersion: MESH_VERSION,
      ...(await gpuField(attempt)),
    },
    { timeoutMs },
  );
  const { mark } = markFromWire(wire.highWaterMark);
  const manifest = readManifest(wire.manifest, settings.crypto, 'workloads');
  await checkListed(connection.peer, manifest.coordinators, settings);
  const generation = generationFromWire(wire.generation);
  if (generation > mark.generation) {
    const fields = { part: 'generation', expected: mark.generation, found: generation };
    throw new ClientError('CLIENT_ANSWER_INCONSISTENT', fields);
  }
  const workload = workloadOf(manifest, wire.workload, request.workload);
  const named = { ...workload, dnsNames: dnsNamesOf(workload, request.ordinal) };
  const notAfter = checkCertificates(wire, named, publicKey, settings);
  const secretVersions = secretsOf(wire, workload);
  const simulated =
    isSimulated(manifest, wire.rootCertificate) ||
    isSimulatedCertificate(wire.certificate) ||
    connection.peer.claims?.claims.simulated === true;
  return {
    workload: workload.name,
    certificate: wire.certificate,
    meshCaCertificate: wire.meshCaCertificate,
    rootCertificate: wire.rootCertificate,
    secrets: new Map([...secretVersions].map(([name, all]) => [name, currentOf(all)])),
    secretVersions,
    importedSecrets: importedSecretsOf(wire),
    transitKeys: transitKeysOf(wire, workload),
    trust: trustFromWire(
      exchange.complete(wire.trust),
      wire.rootCertificate,
      wire.meshCaCertificate,
    ),
    clusterId: clusterIdFromWire(wire.clusterId),
    generation,
    notAfter,
    manifest,
    mark,
    simulated,
  };
}

function transitKeysOf(
  wire: IssueCredentialsResponse,
  { transitKeys }: Workload,
): ReadonlyMap<string, Secret> {
  const entries = transitKeys.map((name) => {
    const key = wire.transitKeys[name];
    if (key?.byteLength === SECRET_BYTES) return [name, new Secret(key)] as const;
    const fields = { part: 'transit keys', expected: name, found: 'no valid key' };
    throw new ClientError('CLIENT_ANSWER_INCONSISTENT', fields);
  });
  return new Map(entries);
}

function currentOf([current]: readonly VersionedSecret[]): Secret {
  if (current === undefined) throw new Error('a secret is entered with a version');
  return current.secret;
}

function workloadOf(
  manifest: ValidatedManifest,
  name: string,
  wanted: string | undefined,
): Workload {
  const workload = manifest.workloads.get(name);
  if (workload !== undefined && (wanted === undefined || wanted === name)) return workload;
  const expected = wanted ?? [...manifest.workloads.keys()].join(', ');
  const fields = { part: 'workload', expected, found: name.slice(0, 80) };
  throw new ClientError('CLIENT_ANSWER_INCONSISTENT', fields);
}

function checkCertificates(
  wire: IssueCredentialsResponse,
  workload: Workload,
  publicKey: Uint8Array,
  { clock }: AppraisalSettings,
): UnixMillis {
  const now = clock.now();
  const what = 'workload certificate';
  const { root, meshCa } = checkAuthorities(wire.rootCertificate, wire.meshCaCertificate);
  const leaf = readCertificate(what, wire.certificate);
  checkLink(what, leaf, meshCa);
  checkDates('root certificate', root, now);
  checkDates('mesh CA certificate', meshCa, now);
  checkDates(what, leaf, now);
  if (leaf.ca) throw invalid(what, 'not a CA certificate', 'a CA certificate');
  if (!bytesEqual(spkiOfCertificate(leaf), publicKey)) {
    throw invalid(what, 'the key of this workload', 'another key');
  }
  checkNames(what, leaf, workload);
  return unixMillis(leaf.validToDate.getTime());
}

/** The SANs must be exactly those that the manifest gives the workload. */
function checkNames(what: string, leaf: X509Certificate, workload: Workload): void {
  const { dnsNames, ipAddresses, uris } = alternativeNamesOf(leaf);
  const [uri = ''] = uris;
  const isOwnUri = uri.startsWith('spiffe://') && uri.endsWith(`/workload/${workload.name}`);
  if (uris.length !== 1 || !isOwnUri) {
    throw invalid(what, `one SPIFFE id that ends in /workload/${workload.name}`, uris.join(', '));
  }
  const pairs: readonly (readonly [readonly string[], readonly string[]])[] = [
    [workload.dnsNames, dnsNames],
    [workload.ipAddresses.map(plainAddress), ipAddresses.map(plainAddress)],
  ];
  for (const [expected, found] of pairs) {
    const [left, right] = [expected.toSorted().join(', '), found.toSorted().join(', ')];
    if (left !== right) throw invalid(what, left, right);
  }
}

/** Normalizes an IP address. */
function plainAddress(address: string): string {
  if (!address.includes(':')) return address;
  return new URL(`http://[${address}]/`).hostname;
}

/** Requires exactly the granted secrets, each with its current version first. */
function secretsOf(
  wire: IssueCredentialsResponse,
  workload: Workload,
): ReadonlyMap<string, readonly VersionedSecret[]> {
  const secrets = new Map<string, VersionedSecret[]>();
  const refused = (found: string): ClientError => {
    const expected = workload.secrets.map(({ name }) => name).join(', ');
    return new ClientError('CLIENT_ANSWER_INCONSISTENT', { part: 'secrets', expected, found });
  };
  for (const { name, value, version } of wire.secrets) {
    const grant = workload.secrets.find((one) => one.name === name);
    const versions = secrets.get(name) ?? [];
    const before = versions.at(-1)?.version;
    const isNext = before === undefined ? version >= (grant?.version ?? 0) : version === before - 1;
    const isGranted = grant !== undefined && isNext && versions.length <= grant.keep;
    if (!isGranted || value.byteLength !== SECRET_BYTES) throw refused(`${name} v${version}`);
    secrets.set(name, [...versions, { version, secret: new Secret(value) }]);
    value.fill(0);
  }
  if (secrets.size !== workload.secrets.length) throw refused([...secrets.keys()].join(', '));
  return secrets;
}

/** The names become file names, so they are validated. */
function importedSecretsOf(wire: IssueCredentialsResponse): Credentials['importedSecrets'] {
  const secrets = new Map<string, VersionedSecret | undefined>();
  for (const { name, value, version } of wire.importedSecrets) {
    const isTaken = secrets.has(name) || wire.secrets.some((one) => one.name === name);
    if (!isImportedName(name) || isTaken) {
      const fields = { part: 'secrets', expected: 'unique names', found: plainText(name, 80) };
      throw new ClientError('CLIENT_ANSWER_INCONSISTENT', fields);
    }
    secrets.set(name, version === 0 ? undefined : { version, secret: new Secret(value) });
    value.fill(0);
  }
  return secrets;
}
