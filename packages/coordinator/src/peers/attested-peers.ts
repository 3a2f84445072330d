/** Mutually attested channels to other replicas (I1). */
import { systemClock } from '@witan/keys';
import {
  connectAttested,
  type AttestedConnection,
  type ChannelIdentity,
  type ChannelProver,
  type ChannelVerifier,
} from '@witan/transport';
import type { PeerClaims } from '../evidence/rules.ts';

const CONNECT_MS = 3_000;
/** From HELLO on. Each end in turn waits for several reports, which can take seconds each. */
const TURN_MS = 20_000;
/** TCP connect timeout in milliseconds. It is short, so that a moved pod is redialled soon. */
const REACH_MS = 1_000;

/** The needed part of an established channel to a peer. */
export type PeerConnection = Pick<
  AttestedConnection<unknown>,
  'unary' | 'stream' | 'closed' | 'close' | 'reverify'
> & { readonly peer: { readonly spkiSha256: string; readonly claims?: PeerClaims | undefined } };

/** Dependencies for connecting to a peer. */
export interface AttestedPeers {
  readonly identity: ChannelIdentity;
  readonly prover: ChannelProver;
  readonly verifier: () => ChannelVerifier<PeerClaims>;
}

/** Opens mutually attested channels (I1), the only kind that a started replica opens to peers. */
export function attestedPeers(
  peers: AttestedPeers,
): (address: string, signal: AbortSignal) => Promise<PeerConnection> {
  const { identity, prover, verifier } = peers;
  return (address, signal) =>
    connectAttested<PeerClaims>({
      address,
      role: 'replica',
      identity,
      prover,
      verifier: verifier(),
      clock: systemClock,
      timeoutMs: CONNECT_MS,
      turnTimeoutMs: TURN_MS,
      reachTimeoutMs: REACH_MS,
      signal,
    });
}
