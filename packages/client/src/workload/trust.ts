/** Fetches a workload's trust bundle and CRLs. */
import {
  ManifestError,
  MESH_VERSION,
  readMesh,
  type HighWaterMark,
  type Mesh,
} from '@witan/manifest';
import { WorkloadService, type Trust as WireTrust } from '@witan/protocol';
import { checkAuthorities, readCertificate } from '../trust/certificates.ts';
import type { Attempt } from '../connection/connector.ts';
import { ClientError } from '../errors.ts';
import { markFromWire } from '../wire.ts';
import { tokenKeysFromWire } from './tokens.ts';
import type { TrustExchange } from './known-trust.ts';

/** CA certificates and CRLs in DER, the active ones first. */
export interface Trust {
  /** Roots to accept. */
  readonly roots: readonly Uint8Array[];
  /** Mesh CAs to accept. */
  readonly meshCas: readonly Uint8Array[];
  /** Certificates to send after the active mesh CA. */
  readonly chain: readonly Uint8Array[];
  /** One CRL for each CA whose certificates may still be in use. */
  readonly revocationLists: readonly Uint8Array[];
  /** The keys that validate JWT-SVIDs, as SubjectPublicKeyInfo. None from older Coordinators. */
  readonly tokenKeys: readonly Uint8Array[];
  /** Increases whenever credentials should be renewed. */
  readonly version: number;
  /** Identifies this state of the bundle, for `TrustRequest.changedFrom`. */
  readonly tag: string;
  /** Whether the Coordinator can hold a request until the bundle changes. If not, poll. */
  readonly isWatched: boolean;
  /** The workload's part of the service mesh; undefined if it is not in one. */
  readonly mesh: Mesh | undefined;
  /** For workloads in `mesh`: their certificates of earlier generations are revoked. */
  readonly validFrom?: ReadonlyMap<string, number>;
  /** Credentials need no renewal if they came with this tag, in this generation or a later one. */
  readonly keeps?: { readonly tag: string; readonly generation: number };
}

/** Options of a request for the trust bundle. */
export interface TrustRequest {
  /** The workload whose mesh rules to include. Default: none. */
  readonly workload?: string;
  /** Wait while the bundle has this `tag`. After a failure, another replica takes over. */
  readonly changedFrom?: string;
  /** Maximum wait in milliseconds, after which the unchanged bundle is returned. Default: 0. */
  readonly waitMs?: number;
  /** Accepted for compatibility, and has no effect. */
  readonly isHedged?: boolean;
  /** Cancels the request with CLIENT_ABORTED, and keeps the connection. */
  readonly signal?: AbortSignal;
}

/**
 * Fetches the trust bundle for an attested workload. Needs a prover.
 *
 * @throws ClientError; RemoteError, TransportError
 */
export async function fetchTrust(
  attempt: Attempt,
  request: TrustRequest,
  exchange: TrustExchange,
): Promise<{ readonly trust: Trust; readonly mark: HighWaterMark }> {
  const { connection, timeoutMs } = attempt;
  const { workload = '', changedFrom = '', signal } = request;
  // Leave time for the response.
  const waitMs = Math.ceil(Math.max(0, Math.min(request.waitMs ?? 0, timeoutMs / 2)));
  const wire = await connection.unary(
    WorkloadService.method.getTrust,
    {
      workload,
      changedFrom,
      waitMs,
      meshVersion: MESH_VERSION,
      ignoresUnknownFields: true,
      known: exchange.known,
    },
    { timeoutMs, ...(signal && { signal }) },
  );
  checkAuthorities(wire.rootCertificate, wire.meshCaCertificate);
  const trust = trustFromWire(
    exchange.complete(wire.trust),
    wire.rootCertificate,
    wire.meshCaCertificate,
  );
  return { trust, mark: markFromWire(wire.highWaterMark).mark };
}

/** @throws ClientError CLIENT_CERTIFICATE_INVALID, CLIENT_ANSWER_MALFORMED */
export function trustFromWire(
  wire: WireTrust | undefined,
  root: Uint8Array,
  meshCa: Uint8Array,
): Trust {
  const [otherRoots, otherMeshCas, chain] = [wire?.otherRoots, wire?.otherMeshCas, wire?.chain].map(
    (list = []) => list.slice(0, OTHERS_MAX),
  );
  for (const der of [...(otherRoots ?? []), ...(otherMeshCas ?? []), ...(chain ?? [])]) {
    readCertificate('certificate of a bundle', der);
  }
  return {
    roots: [root, ...(otherRoots ?? [])],
    meshCas: [meshCa, ...(otherMeshCas ?? [])],
    chain: chain ?? [],
    revocationLists: wire?.revocationLists ?? [],
    tokenKeys: tokenKeysFromWire(wire?.tokenKeys ?? []),
    version: Number(wire?.version ?? 0n),
    tag: wire?.tag ?? '',
    isWatched: wire?.watched ?? false,
    mesh: meshFromWire(wire?.mesh),
    validFrom: new Map(
      Object.entries(wire?.validFrom ?? {}).map(([name, first]) => [name, Number(first)]),
    ),
    ...(wire !== undefined &&
      wire.credentialsTag !== '' && {
        keeps: { tag: wire.credentialsTag, generation: Number(wire.oldestGeneration) },
      }),
  };
}

function meshFromWire(bytes: Uint8Array | undefined): Mesh | undefined {
  if (bytes === undefined || bytes.byteLength === 0) return undefined;
  try {
    return readMesh(bytes);
  } catch (error) {
    if (!(error instanceof ManifestError)) throw error;
    throw new ClientError('CLIENT_ANSWER_MALFORMED', { part: 'mesh' }, error);
  }
}

const OTHERS_MAX = 4;
