/** Adds the hardware vendors' endorsements to one replica. */
import { fromHex } from '@witan/core';
import { createIncarnationIdentity, systemClock } from '@witan/keys';
import type { Approval } from '@witan/manifest';
import { EndorsementService } from '@witan/protocol';
import { connectAttested } from '@witan/transport';
import { UNVERIFIED } from '../connection/approved-connection.ts';
import { plainText } from '../wire.ts';

/** What to send, and where. */
export interface EndorsementPush {
  readonly address: string;
  /** Encoded endorsement lists, one for each request. */
  readonly lists: readonly Uint8Array[];
  /** Signs as an owner, if there is a key. */
  readonly sign: (channelBinding: Uint8Array) => Promise<Approval | undefined>;
  /** For the handshake, and for each request. */
  readonly timeoutMs: number;
}

/** A replica's response. It is authentic only if the caller then attests `incarnation`. */
export interface PushResult {
  readonly incarnation: string;
  /** One for each item. */
  readonly outcomes: readonly string[];
  /** The keys of the items that the replica still needs. */
  readonly missing: readonly string[];
}

/**
 * The replica is not attested, because that takes the endorsements that it may lack. The items are
 * public, and the signature is valid on this connection only.
 *
 * @throws TransportError, RemoteError
 */
export async function pushEndorsements(push: EndorsementPush): Promise<PushResult> {
  const { address, lists, sign, timeoutMs } = push;
  const { tlsKeyPem, tlsCertificatePem, spkiDer } = createIncarnationIdentity();
  const connection = await connectAttested({
    address,
    role: 'client',
    identity: { privateKeyPem: tlsKeyPem, certificatePem: tlsCertificatePem, spkiDer },
    verifier: UNVERIFIED,
    clock: systemClock,
    timeoutMs,
  });
  const texts = (all: readonly string[]): string[] =>
    all.slice(0, 16).map((one) => plainText(one, 256));
  try {
    const approval = await sign(connection.peer.channelBinding);
    const signed = approval && {
      signature: { ...approval, ownerFingerprint: fromHex(approval.ownerFingerprint) },
    };
    const outcomes: string[] = [];
    let missing: readonly string[] = [];
    for (const items of lists) {
      const method = EndorsementService.method.addEndorsements;
      const response = await connection.unary(method, { items, ...signed }, { timeoutMs });
      outcomes.push(...texts(response.outcomes));
      missing = texts(response.missing);
    }
    return { incarnation: connection.peer.spkiSha256, outcomes, missing };
  } finally {
    connection.close();
  }
}
