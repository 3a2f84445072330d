/** Fetches the revoked certificates and the CRLs, which anybody may read. */
import { toHex, type ClusterId } from '@witan/core';
import { RotationService } from '@witan/protocol';
import type { Attempt } from '../connection/connector.ts';
import { clusterIdFromWire, plainText } from '../wire.ts';

const WORKLOAD_CHARS_MAX = 100;

/** A revoked certificate. */
export interface RevokedIdentity {
  /** 32 hex digits. */
  readonly serial: string;
  readonly workload: string;
  readonly revokedMs: number;
  readonly notAfterMs: number;
}

/** The revoked certificates and the CRLs. */
export interface RevocationsAnswer {
  readonly clusterId: ClusterId;
  readonly number: number;
  /** Only the newest, if there are too many for one response. */
  readonly revoked: readonly RevokedIdentity[];
  readonly revokedCount: number;
  /** DER CRLs, one for each CA whose certificates may still be in use. */
  readonly revocationLists: readonly Uint8Array[];
  /** Number of CAs with too many revoked certificates for a CRL. */
  readonly listsLeftOut: number;
}

/** @throws ClientError; errors of the channel */
export async function fetchRevocations({
  connection,
  timeoutMs,
}: Attempt): Promise<RevocationsAnswer> {
  const wire = await connection.unary(RotationService.method.getRevocations, {}, { timeoutMs });
  return {
    clusterId: clusterIdFromWire(wire.clusterId),
    number: Number(wire.number),
    revoked: wire.revoked.map((one) => ({
      serial: toHex(one.serial),
      workload: plainText(one.workload, WORKLOAD_CHARS_MAX),
      revokedMs: Number(one.revokedMs),
      notAfterMs: Number(one.notAfterMs),
    })),
    revokedCount: Number(wire.revokedCount),
    revocationLists: wire.revocationLists,
    listsLeftOut: wire.listsLeftOut,
  };
}
