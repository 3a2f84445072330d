/** Identities for tests that connect replicas over loopback. */
import { slotName } from '@witan/core';
import type { IncarnationIdentity } from '@witan/keys';
import type { PeerIdentity } from '@witan/replica';
import { nodeIdOf } from '@witan/state-machine';
import type { ChannelIdentity } from '@witan/transport';

/** The replica that listens at this port. */
export function peerOf(slot: string, { id }: IncarnationIdentity, port = 1): PeerIdentity {
  const address = `127.0.0.1:${port}`;
  return { nodeId: nodeIdOf(id), slot: slotName(slot), incarnation: id, address };
}

/** The same key, in the form that the transport takes. */
export function channelOf({
  tlsKeyPem,
  tlsCertificatePem,
  spkiDer,
}: IncarnationIdentity): ChannelIdentity {
  return { privateKeyPem: tlsKeyPem, certificatePem: tlsCertificatePem, spkiDer };
}
