/** Lists imported secrets, and submits the owners' changes to them. */
import { fromHex, toHex, type ClusterId, type Sha256Hex } from '@witan/core';
import { nodeCrypto, nodeRandom } from '@witan/keys';
import {
  decodeUnusedItems,
  isImportedName,
  itemText,
  SECRET_SALT_BYTES,
  secretChangeBytes,
  secretCommitment,
  SECRETS_CHANGE,
  type Approval,
  type Floor,
  type HighWaterMark,
  type SecretChange,
  type SecretContent,
  type SecretVersion,
  type UnusedItem,
} from '@witan/manifest';
import { SecretService } from '@witan/protocol';
import { approvalMessage } from '@witan/transport';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt } from '../connection/connector.ts';
import type { AppraisalSettings } from '../trust/coordinator-verifier.ts';
import { fetchDeployment } from '../responses/deployment.ts';
import { ClientError } from '../errors.ts';
import { markFromWire, plainText, read } from '../wire.ts';

/** More pages than a cluster's secrets can fill. */
const PAGES_MAX = 100;

/** The public fields of an imported secret. */
export interface SecretStatus extends SecretVersion {
  /** True if the latest version was deleted. The next version still follows it. */
  readonly deleted: boolean;
  /** Time of the latest change in Unix milliseconds, by the leader's clock. */
  readonly changedAtMs: number;
  /** The application whose current revision gives the value, if any. */
  readonly application?: string;
  /** True if a revision has left the value, and no current one defines the secret. */
  readonly leftOver?: boolean;
}

/** The secrets that have a record, and the state in which the last of them was read. */
export interface SecretList {
  /** Sorted by name. */
  readonly secrets: readonly SecretStatus[];
  readonly mark: HighWaterMark;
  /** Other names start after this version. Absent until the cluster drops deleted names. */
  readonly forgottenVersion?: number;
}

/** The public parts of an imported key and chain. Undefined if missing or unreadable. */
export interface PublicCertificate {
  /** The SHA-256 of the key's DER SubjectPublicKeyInfo, in hex. */
  readonly keyFingerprint: string | undefined;
  /** DER. Also undefined unless a workload presents it. */
  readonly leaf: Uint8Array | undefined;
}

/** A change with all its approvals. Owners sign its `secretChangeBytes`. */
export interface ChangeSecretsRequest {
  readonly clusterId: ClusterId;
  /** Hash of the latest transition. */
  readonly previousTransition: Sha256Hex;
  readonly change: SecretChange;
  /** The values and salt from which the change's `secretCommitment` was computed. */
  readonly content?: SecretContent | undefined;
  readonly approvals: readonly Approval[];
}

/** A request that lacks only the approvals. */
export interface PreparedSecrets extends Omit<ChangeSecretsRequest, 'approvals'> {
  /** The bytes that owners sign. */
  readonly signedBytes: Uint8Array;
}

/**
 * Prepares a change that stores the next version of each secret.
 *
 * @param list the cluster's current secrets
 * @param salt 32 random bytes, to be kept as secret as the values
 */
export function prepareSecrets(
  list: {
    readonly secrets: readonly SecretVersion[];
    readonly mark: Floor;
    readonly forgottenVersion?: number;
  },
  values: ReadonlyMap<string, Uint8Array>,
  salt: Uint8Array = nodeRandom.bytes(SECRET_SALT_BYTES),
): PreparedSecrets {
  const versions = new Map(list.secrets.map(({ name, version }) => [name, version]));
  const sorted = [...values].toSorted(([left], [right]) => (left < right ? -1 : 1));
  const secrets = sorted.map(([name]) => ({
    name,
    version: (versions.get(name) ?? list.forgottenVersion ?? 0) + 1,
  }));
  const content = { salt, values: sorted.map(([, value]) => value) };
  const commitment = secretCommitment(secrets, content, nodeCrypto);
  const { clusterId, epoch, transitionHash: previousTransition } = list.mark;
  const change = { action: 'set', secrets, commitment } as const;
  const request = { clusterId, previousTransition, change, content };
  return { ...request, signedBytes: secretChangeBytes({ ...request, epoch }) };
}

/** @throws ClientError; RemoteError, TransportError */
export async function fetchSecrets({ connection, timeoutMs }: Attempt): Promise<SecretList> {
  const secrets: SecretStatus[] = [];
  let listedUnder: string | undefined;
  for (let page = 0; page < PAGES_MAX; page += 1) {
    const request = { skip: secrets.length };
    const wire = await connection.unary(SecretService.method.listSecrets, request, { timeoutMs });
    const { mark } = markFromWire(wire.highWaterMark);
    const forgottenVersion = Number(wire.forgottenVersion);
    // A change of either reorders the list.
    const order = `${mark.transitionHash} ${forgottenVersion}`;
    if (secrets.length > 0 && order !== listedUnder) {
      secrets.length = 0;
      continue;
    }
    listedUnder = order;
    for (const { name, version, deleted, timeMs, application, leftOver } of wire.secrets) {
      if (!isImportedName(name)) throw malformed('a secret name', plainText(name, 160));
      secrets.push({
        name,
        version: Number(version),
        deleted,
        changedAtMs: Number(timeMs),
        ...(application !== '' && { application: plainText(application, 63) }),
        ...(leftOver && { leftOver }),
      });
    }
    if (wire.hasMore) continue;
    secrets.sort((a, b) => (a.name < b.name ? -1 : 1));
    return { secrets, mark, ...(forgottenVersion > 0 && { forgottenVersion }) };
  }
  throw malformed(`at most ${PAGES_MAX} pages`, 'more');
}

/** @throws like `fetchSecrets` */
export async function fetchPublicCertificate(
  { connection, timeoutMs }: Attempt,
  name: string,
): Promise<PublicCertificate> {
  const method = SecretService.method.getPublicCertificate;
  const { keyFingerprint, leaf } = await connection.unary(method, { name }, { timeoutMs });
  return {
    keyFingerprint: toHex(keyFingerprint) || undefined,
    leaf: leaf.length > 0 ? leaf : undefined,
  };
}

/** A change between two pages can hide items until the next call. @throws like `fetchSecrets` */
export async function fetchUnused({
  connection,
  timeoutMs,
}: Attempt): Promise<readonly UnusedItem[]> {
  const items = new Map<string, UnusedItem>();
  for (let page = 0, skip = 0; page < PAGES_MAX; page += 1) {
    const wire = await connection.unary(SecretService.method.listUnused, { skip }, { timeoutMs });
    const listed = read('unused items', () => wire.lists.flatMap(decodeUnusedItems));
    for (const item of listed) items.set(itemText(item), item);
    skip += listed.length;
    if (skip >= wire.total) return [...items.values()];
  }
  throw malformed(`at most ${PAGES_MAX} pages`, 'more');
}

/**
 * Checks, on the connection that will carry the values, that the replica belongs to the pinned
 * cluster and runs a build that the active manifest lists. Attestation is not enough: a genuine
 * replica of another cluster would forward the request to a leader of that cluster's choice (I12).
 *
 * @throws ClientError CLIENT_NOT_PINNED, CLIENT_CLUSTER_UNCONFIRMED, and as `fetchDeployment`
 */
export async function checkRecipient(
  attempt: Attempt,
  { clusterId: cluster, hasValues }: { readonly clusterId: ClusterId; readonly hasValues: boolean },
  anchors: Anchors,
  settings: AppraisalSettings,
): Promise<void> {
  anchors.bind(cluster);
  if (anchors.known.historyPublicKey === undefined) {
    throw new ClientError('CLIENT_NOT_PINNED', { cluster });
  }
  const deployment = await fetchDeployment(attempt, settings);
  if (deployment.kind !== 'settled') throw new ClientError('CLIENT_NO_MANIFEST');
  // The host may have restored a manifest with retired builds and workloads.
  if (hasValues && deployment.unconfirmed) throw new ClientError('CLIENT_CLUSTER_UNCONFIRMED');
}

/**
 * Call `checkRecipient` first.
 *
 * @param requestKey 16 bytes, the same for every attempt
 * @throws ClientError; RemoteError, TransportError
 */
export async function sendSecretChange(
  { connection, timeoutMs }: Attempt,
  request: ChangeSecretsRequest,
  requestKey: Uint8Array,
  anchors: Anchors,
): Promise<void> {
  anchors.checkCluster(request.clusterId);
  await connection.unary(
    SecretService.method.changeSecrets,
    {
      requestKey,
      previousTransition: fromHex(request.previousTransition),
      update: SECRETS_CHANGE.toMessage(request),
      approvals: request.approvals.map(approvalMessage),
    },
    { timeoutMs },
  );
}

function malformed(expected: string, found: string): ClientError {
  return new ClientError('CLIENT_ANSWER_MALFORMED', { part: 'secrets', expected, found });
}
