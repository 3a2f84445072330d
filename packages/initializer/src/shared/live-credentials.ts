/** The pod's current credentials and mesh rules, for the proxy that runs in the renewer. */
import { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { workloadIdentityOf, type WorkloadIdentity } from '@witan/keys';
import { meshViewOf, readMesh, type MeshView } from '@witan/manifest';
import { InitializerError } from '../errors.ts';
import { MESH_FILE } from './files/mesh-rules.ts';
import { readPublicPairs, type PublicPair } from './files/public-certificates.ts';
import { VALID_FROM_FILE } from './output.ts';

/** One consistent set of the pod's files. */
export interface PodCredentials extends WorkloadIdentity {
  readonly keyPem: string;
  /** The pod's certificate, followed by its CAs. */
  readonly chainPem: string;
  readonly rootsPem: string;
  /** One PEM block per CRL. */
  readonly crlPems: readonly string[];
  /** By workload: its certificates of earlier generations are revoked. */
  readonly validFrom?: ReadonlyMap<string, number>;
  /** Expiry of the certificate, in Unix milliseconds. */
  readonly notAfter: number;
  /** Denies everything if the manifest does not list the pod in the mesh. */
  readonly mesh: MeshView;
  readonly publicPairs?: readonly PublicPair[];
}

/** What the proxy needs from the renewer. */
export interface LiveCredentials {
  readonly current: PodCredentials;
  /** Reports each new certificate, CRL or view. @returns a function that unsubscribes */
  onChange(listener: (next: PodCredentials) => void): () => void;
  /** Asks a Coordinator for changes, at most once per second. Resolves within 5 seconds. */
  renewNow(): Promise<void>;
}

/** Follows the output directory. It starts from the files, so it needs no Coordinator. */
export class WrittenCredentials implements LiveCredentials {
  readonly #directory: string;
  readonly #listeners = new Set<(next: PodCredentials) => void>();
  current: PodCredentials;
  /** Replaced once the renewal loop runs. Until then, the renewer is already asking. */
  renewNow: () => Promise<void> = () => Promise.resolve();

  private constructor(directory: string, first: PodCredentials) {
    this.#directory = directory;
    this.current = first;
  }

  /** @throws InitializerError INITIALIZER_OUTPUT_FAILED */
  static async open(directory: string): Promise<WrittenCredentials> {
    return new WrittenCredentials(directory, await readCredentials(directory));
  }

  onChange(listener: (next: PodCredentials) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Call after each write. @throws InitializerError INITIALIZER_OUTPUT_FAILED */
  async reload(): Promise<void> {
    this.current = await readCredentials(this.#directory);
    for (const listener of this.#listeners) listener(this.current);
  }
}

async function readCredentials(directory: string): Promise<PodCredentials> {
  const read = (name: string): Promise<string> => readFile(join(directory, name), 'utf8');
  try {
    const [keyPem, chainPem, rootsPem, crls, rules, validFrom] = await Promise.all([
      read('key.pem'),
      read('cert.pem'),
      read('ca.pem'),
      read('crl.pem'),
      readFile(join(directory, MESH_FILE)),
      read(VALID_FROM_FILE),
    ]);
    const certificate = new X509Certificate(chainPem);
    const identity = workloadIdentityOf(certificate);
    if (identity === undefined) throw new Error('cert.pem has no SPIFFE ID');
    return {
      ...identity,
      keyPem,
      chainPem,
      rootsPem,
      crlPems: crls.match(/-----BEGIN X509 CRL-----[^-]+-----END X509 CRL-----\n/g) ?? [],
      validFrom: new Map(Object.entries(JSON.parse(validFrom) as Record<string, number>)),
      notAfter: Date.parse(certificate.validTo),
      mesh: meshViewOf(readMesh(rules), identity.workload),
      publicPairs: await readPublicPairs(directory),
    };
  } catch (cause) {
    const message = "the pod's credentials cannot be read; delete the pod";
    const options = { fields: { directory }, cause };
    throw new InitializerError('INITIALIZER_OUTPUT_FAILED', message, options);
  }
}
