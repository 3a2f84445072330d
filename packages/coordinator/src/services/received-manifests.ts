/**
 * Parses the manifests that owners send, and checks that this replica and its leader accept them.
 */
import { ManifestError, type ValidatedManifest } from '@witan/manifest';
import { versionNeeded } from '@witan/state-machine';
import {
  isPacked,
  packManifest,
  unpackManifest,
  type CallContext,
  type ConcurrencyLimiter,
} from '@witan/transport';
import { parseInTurns } from '../commands/parse-in-turns.ts';
import { tooOld } from '../commands/prepare.ts';
import type { PeerClaims } from '../evidence/rules.ts';
import { hostOf, type ServiceContext } from './context.ts';
import { refusalOf, refuseForeignCoordinators, unacceptable } from './refusals.ts';

/** Maximum concurrent requests with a large manifest per service. Each takes about 100 MiB. */
export const LARGE_AT_ONCE = 2;
/** Maximum compressed size: a manifest and the rest of a response must fit in one message. */
const PACKED_BYTES_MAX = 3 * 1024 * 1024;

/** Runs a request immediately, or queues it if it has a large manifest. */
export function inLargeTurn<Value>(
  turns: ConcurrencyLimiter,
  received: Uint8Array | undefined,
  { peer, signal }: Pick<CallContext<PeerClaims>, 'peer' | 'signal'>,
  work: () => Promise<Value>,
): Promise<Value> {
  const isLarge = received !== undefined && isPacked(received);
  return isLarge ? turns.run(hostOf(peer), signal, work) : work();
}

/**
 * Parses a manifest, yielding to other work in between.
 *
 * @param received the manifest as encoded in the message
 * @throws PublicError with the manifest's error code; COORDINATOR_NOT_LISTED;
 *   MEMBER_VERSION_TOO_OLD
 */
export async function acceptableManifest(
  context: ServiceContext,
  received: Uint8Array,
): Promise<ValidatedManifest> {
  let manifest: ValidatedManifest;
  try {
    manifest = await parseInTurns(context.parseManifest, await unpackManifest(received));
    const { byteLength: found } = await packManifest(manifest.bytes);
    if (found > PACKED_BYTES_MAX) {
      const fields = { path: '(document, compressed)', expected: PACKED_BYTES_MAX, found };
      throw new ManifestError('MANIFEST_TOO_LARGE', fields);
    }
  } catch (error) {
    throw unacceptable(error);
  }
  await refuseForeignCoordinators(context, manifest);
  refuseOlderLeader(context, manifest);
  return manifest;
}

/**
 * Checked here, because an older leader could not parse a manifest with new features and so could
 * not explain its rejection.
 */
function refuseOlderLeader(context: ServiceContext, manifest: ValidatedManifest): void {
  const { cluster } = context.replica;
  const leader = cluster?.leader();
  const found = leader && cluster?.versions.versionOf(leader);
  const needed = versionNeeded({ kind: 'set-manifest', manifestVersion: manifest.stateVersion });
  if (leader === undefined || found === undefined || found >= needed) return;
  throw refusalOf(tooOld({ slot: leader.slot, needed, found }));
}
