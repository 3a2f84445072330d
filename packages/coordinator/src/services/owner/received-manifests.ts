/**
 * Parses the manifests that owners send, and checks that this replica and its leader accept them.
 */
import {
  decodeAttachments,
  FIRST_FORM_BYTES_MAX,
  manifestDigest,
  ManifestError,
  type Attachments,
  type ValidatedManifest,
} from '@witan/manifest';
import {
  isPacked,
  packManifest,
  PublicError,
  unpackManifest,
  type CallContext,
  ConcurrencyLimiter,
} from '@witan/transport';
import { parseInTurns } from '../../commands/parse-in-turns.ts';
import { tooOld } from '../../commands/prepare.ts';
import type { PeerClaims } from '../../evidence/rules.ts';
import { measureJson } from '../../json-size.ts';
import { hostOf, type ServiceContext } from '../context.ts';
import type { CheckSender } from './manifest-senders.ts';
import { acceptable, refusalOf, refuseForeignCoordinators, unacceptable } from '../refusals.ts';

/** One for the whole process, and never released early: parsing takes up to 100 MiB. */
const LARGE_TURNS = new ConcurrencyLimiter(1, undefined, Infinity);
/** A smaller, uncompressed manifest costs little whatever it contains. */
const SMALL_BYTES_MAX = 32 * 1024;
/** Anybody's manifest is parsed up to this weight, so that its sender learns its errors. */
const STRANGER_WEIGHT_MAX = 100_000;
/** The first manifest of a cluster without first owners. 10,000 workloads weigh about 700,000. */
const UNKNOWN_WEIGHT_MAX = 2_000_000;
/** A value takes about 50 bytes when parsed, and an object or list this many times more. */
const CONTAINER_WEIGHT = 4;
/** Maximum compressed size: a manifest and the rest of a response must fit in one message. */
const PACKED_BYTES_MAX = 3 * 1024 * 1024;

/** Runs a request immediately, or queues it if it has a large manifest or large attachments. */
export function inLargeTurn<Value>(
  received: Uint8Array | undefined,
  { peer, signal }: Pick<CallContext<PeerClaims>, 'peer' | 'signal'>,
  work: () => Promise<Value>,
  attachments: Uint8Array = new Uint8Array(),
): Promise<Value> {
  const isLarge =
    received !== undefined &&
    (isPacked(received) || received.byteLength + attachments.byteLength > SMALL_BYTES_MAX);
  return isLarge ? LARGE_TURNS.run(hostOf(peer), signal, work) : work();
}

/**
 * Parses a manifest, yielding to other work in between.
 *
 * @param received the manifest as encoded in the message
 * @param checkSender called first if the manifest is expensive to parse; its errors pass through
 * @throws PublicError with the manifest's error code; COORDINATOR_NOT_LISTED;
 *   MEMBER_VERSION_TOO_OLD
 */
export async function acceptableManifest(
  context: ServiceContext,
  received: Uint8Array,
  checkSender: CheckSender,
): Promise<ValidatedManifest> {
  const bytes = await unpackManifest(received);
  const isCheap =
    bytes.byteLength <= FIRST_FORM_BYTES_MAX && weightOf(bytes) <= STRANGER_WEIGHT_MAX;
  const sender = isCheap ? undefined : await checkSender(manifestDigest(bytes, context.crypto));
  let manifest: ValidatedManifest;
  try {
    if (sender === 'unknown') refuseHeavy(bytes);
    manifest = await parseInTurns(context.parseManifest, bytes);
    const { byteLength: found } = await packManifest(manifest.bytes);
    if (found > PACKED_BYTES_MAX) {
      const fields = { path: '(document, compressed)', expected: PACKED_BYTES_MAX, found };
      throw new ManifestError('MANIFEST_TOO_LARGE', fields);
    }
  } catch (error) {
    throw unacceptable(error);
  }
  await refuseForeignCoordinators(context, manifest);
  refuseOlderLeader(context, manifest.stateVersion);
  return manifest;
}

/**
 * Decodes attachments, but not for a stranger (I10). Without first owners, anybody can still take
 * over a cluster that has no manifest and then read its log, so it gets no values (I12).
 */
export async function acceptableAttachments(
  { simulatedSelf }: Pick<ServiceContext, 'simulatedSelf'>,
  received: Uint8Array,
  checkSender: () => ReturnType<CheckSender>,
): Promise<Attachments | undefined> {
  if (received.byteLength === 0) return undefined;
  const isOwned = (await checkSender()) === 'owner' || simulatedSelf;
  const attachments = acceptable(() => decodeAttachments(received));
  if (isOwned || attachments?.values.length === 0) return attachments;
  const message = 'a cluster without first owners takes no values with its first manifest';
  const fields = { nextStep: 'set a manifest with witan set, then rerun the command' };
  throw new PublicError('FAILED_PRECONDITION', 'VALUES_NEED_MANIFEST', message, fields);
}

function weightOf(document: Uint8Array): number {
  const { containers, members, commas } = measureJson(document);
  return containers * CONTAINER_WEIGHT + members + commas;
}

function refuseHeavy(document: Uint8Array): void {
  const found = weightOf(document);
  if (found <= UNKNOWN_WEIGHT_MAX) return;
  const path = '(values of a first manifest; set a smaller one first, then update it)';
  throw new ManifestError('MANIFEST_TOO_LARGE', { path, expected: UNKNOWN_WEIGHT_MAX, found });
}

/**
 * Checked here, because an older leader could not parse a request with new features and so could
 * not explain its rejection.
 */
export function refuseOlderLeader(context: ServiceContext, needed: number): void {
  const { cluster } = context.replica;
  const leader = cluster?.leader();
  const found = leader && cluster?.versions.versionOf(leader);
  if (leader === undefined || found === undefined || found >= needed) return;
  throw refusalOf(tooOld({ slot: leader.slot, needed, found }));
}
