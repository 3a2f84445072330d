/** The Raft streams on a connection to one peer: one per lane, each naming its cluster once. */
import { fromHex, type Sha256Hex } from '@witan/core';
import type {
  ClusterInstance,
  Genesis,
  Lane,
  MessageOrigin,
  PeerIdentity,
  SeedReceipt,
} from '@witan/replica';
import type { PeerConnection } from './attested-peers.ts';
import type { Outbox } from './outbox.ts';
import { memberToWire, openingToWire } from './wire.ts';

/** An established connection. */
export interface PeerLink {
  readonly connection: PeerConnection;
  readonly incarnation: string;
  readonly lanes: Partial<Record<Lane, Outbox>>;
  /** Recovery genesis deliveries in progress, with their pending responses. */
  readonly reopenings: Map<Genesis, Promise<SeedReceipt>>;
  /** The cluster instance that the streams belong to. */
  life: ClusterInstance | undefined;
}

/** The connection state of one slot: connected, connecting, or backing off. */
export interface Slot {
  line: PeerLink | undefined;
  dialling: Promise<PeerLink> | undefined;
  /** Failed dials since the last contact with the peer. */
  redials: number;
  notBeforeMs: number;
  lastError: string;
  /** Number of failed dials. Each retry uses the next address. */
  failures: number;
  /** The last failure by address, so that only a new one is logged. */
  readonly errors: Map<string, string>;
}

/** Copies the identifiers, so that the cluster can be garbage collected. */
export function lifeOf({ clusterId, epoch, recoveryHash }: ClusterInstance): ClusterInstance {
  return { clusterId, epoch, recoveryHash };
}

/** Who sends, and for which cluster. */
export interface Origin {
  readonly clusterId: Uint8Array;
  readonly epoch: bigint;
  readonly opening: Uint8Array;
  readonly self: ReturnType<typeof memberToWire>;
  readonly seedDigests: Uint8Array[];
}

/** The sender information at the start of a stream. */
export function originOf(self: PeerIdentity, cluster: MessageOrigin): Origin;
export function originOf(
  self: PeerIdentity,
  cluster: MessageOrigin | undefined,
): Origin | undefined;
export function originOf(
  self: PeerIdentity,
  cluster: MessageOrigin | undefined,
): Origin | undefined {
  if (cluster === undefined) return undefined;
  return {
    clusterId: fromHex(cluster.clusterId),
    epoch: BigInt(cluster.epoch),
    opening: openingToWire(cluster.recoveryHash),
    self: memberToWire(self),
    seedDigests: cluster.seedDigests.map((digest) => fromHex(digest)),
  };
}

/** The batches of a stream. The first identifies the sender; seed digests are sent on a change. */
export async function* requestsOf(
  first: Origin,
  outbox: Outbox,
  digestsNow: () => readonly Sha256Hex[],
): AsyncGenerator<{ messages: Uint8Array[]; seedDigests: Uint8Array[] } & Partial<Origin>> {
  let sent: readonly Sha256Hex[] | undefined;
  for await (const messages of outbox) {
    const [before, digests] = [sent, digestsNow()];
    sent = digests;
    const seedDigests = digests === before ? [] : digests.map((digest) => fromHex(digest));
    yield { ...(before === undefined && first), messages: [...messages], seedDigests };
  }
}

/** Closes the streams of a connection. */
export function closeLanes(line: PeerLink): void {
  for (const lane of ['urgent', 'bulk'] as const) {
    line.lanes[lane]?.close();
    delete line.lanes[lane];
  }
}
