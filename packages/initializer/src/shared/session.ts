/** The pod's requests to the Coordinators, and the files that it writes from their responses. */
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import {
  ClientError,
  type PodClient,
  type Credentials,
  type Trust,
  type TrustRequest,
} from '@witan/client';
import { isWritten, removeOldVersions, writeOutput } from './files/files.ts';
import { missingSecrets, writeImported } from './files/imported.ts';
import { publicPairFiles } from './files/public-certificates.ts';
import { meshFiles, meshMismatch } from './files/mesh-rules.ts';
import { outputFiles, removeStaleTokenKeys, secretFiles, trustFiles } from './output.ts';
import { ATTEMPT_MS, clientFor, outputOf, podInstance, type Pod } from './pod.ts';

/** The pod's certificate and the trust bundle that is written beside it. */
export interface CurrentCredentials {
  /** DER. */
  readonly certificate: Uint8Array;
  readonly notAfter: number;
  readonly trust: Trust;
  /** The certificate's generation. Unknown if another process obtained it. */
  readonly generation?: number;
}

/** Fetches and writes the pod's files, over a connection that stays open between requests. */
export class Session {
  readonly #pod: Pod;
  readonly #privateKey: KeyObject;
  readonly #onWritten: (() => Promise<void>) | undefined;
  #client: PodClient | undefined;
  #timeoutMs = ATTEMPT_MS;

  /** @param privateKey default: a new key */
  constructor(pod: Pod, privateKey?: KeyObject, onWritten?: () => Promise<void>) {
    this.#pod = pod;
    this.#privateKey =
      privateKey ?? generateKeyPairSync('ec', { namedCurve: 'prime256v1' }).privateKey;
    this.#onWritten = onWritten;
  }

  /** Fails on invalid settings, which a retry would not fix. @throws ClientError */
  async checkSettings(): Promise<void> {
    await clientFor(this.#pod, ATTEMPT_MS);
  }

  /** Gets a first certificate, or the reason why the manifest does not allow the pod to start. */
  async start(): Promise<CurrentCredentials | string> {
    const { initdata } = this.#pod;
    const mismatch = initdata.mesh && meshMismatch(initdata, (await this.trust({})).mesh);
    return mismatch ?? (await this.#issueFirst());
  }

  async renew(): Promise<CurrentCredentials> {
    return await this.#write(await this.#issue(false));
  }

  /** Sets the timeout of the following requests. */
  setTimeout(timeoutMs: number): void {
    if (timeoutMs !== this.#timeoutMs) this.#client = undefined;
    this.#timeoutMs = timeoutMs;
  }

  trust(request: TrustRequest): Promise<Trust> {
    const { workload } = this.#pod.initdata;
    return this.#ask((client) => client.getTrust({ ...request, workload }));
  }

  /** An application must not start without one of its secrets. */
  async #issueFirst(): Promise<CurrentCredentials | string> {
    const credentials = await this.#issue(true);
    const missing = missingSecrets(credentials.importedSecrets, this.#pod.initdata);
    if (missing.length === 0) return await this.#write(credentials);
    return `the workload does not receive the imported secrets ${missing.join(', ')}`;
  }

  async #issue(needsAllSecrets: boolean): Promise<Credentials> {
    const request = { privateKey: this.#privateKey, ...(await podInstance(this.#pod)) };
    return await this.#ask((client) => client.issueCredentials({ ...request, needsAllSecrets }));
  }

  async #write(credentials: Credentials): Promise<CurrentCredentials> {
    const { settings, initdata, stderr, contentDirectories } = this.#pod;
    const { certificate, notAfter, trust, generation } = credentials;
    const [{ importedSecrets }, isRenewer] = [credentials, settings.renew === 'only'];
    await this.#pod.cluster.writeIfNewest(async () => {
      await writeImported(
        importedSecrets,
        initdata,
        outputOf(settings),
        isRenewer,
        contentDirectories,
      );
      await removeStaleTokenKeys(settings.outputDirectory, trust);
      const { certificates = [] } = trust.mesh?.workloads.get(initdata.workload) ?? {};
      const files = [
        ...(await publicPairFiles(certificates, importedSecrets, settings.outputDirectory, stderr)),
        ...outputFiles(credentials, this.#privateKey),
      ];
      await writeOutput(outputOf(settings), [...meshFiles(initdata, trust.mesh), ...files]);
      await removeOldVersions(settings.outputDirectory, secretFiles(credentials));
    });
    await this.#announce(trust);
    stderr(describeDone(credentials, settings.outputDirectory));
    return { certificate, notAfter, trust, generation };
  }

  async writeTrust(trust: Trust): Promise<void> {
    const { settings, initdata, cluster } = this.#pod;
    const files = [...trustFiles(trust), ...meshFiles(initdata, trust.mesh)];
    if (await isWritten(settings.outputDirectory, files)) return;
    try {
      await cluster.writeIfNewest(async () => {
        await removeStaleTokenKeys(settings.outputDirectory, trust);
        await writeOutput(outputOf(settings), files);
      });
    } catch (error) {
      // Another container has written a newer bundle, which the next response brings here too.
      if (!(error instanceof ClientError)) throw error;
    }
    await this.#announce(trust);
  }

  async #announce({ mesh }: Trust): Promise<void> {
    const { initdata, stderr } = this.#pod;
    const mismatch = meshMismatch(initdata, mesh);
    if (mismatch !== undefined) {
      stderr(
        `witan-initializer: ${mismatch}; the proxy denies all connections, but declared UDP, ` +
          'metrics and evidence ports stay open until the pod is deleted\n',
      );
    }
    await this.#onWritten?.();
  }

  async #ask<Value>(use: (client: PodClient) => Promise<Value>): Promise<Value> {
    const client = this.#client ?? (await clientFor(this.#pod, this.#timeoutMs));
    this.#client = client;
    try {
      const value = await use(client);
      this.#pod.cluster.remember(client.known);
      await this.#pod.cluster.requireNewest(client.known);
      return value;
    } catch (error) {
      const code = error instanceof ClientError ? error.code : undefined;
      // A new client starts from what the pod's other containers have verified by then.
      if (code !== 'CLIENT_ABORTED') this.#client = undefined;
      throw error;
    }
  }
}

function describeDone(credentials: Credentials, directory: string): string {
  const { workload, generation, notAfter, secrets, simulated } = credentials;
  const imported = [...credentials.importedSecrets.values()].filter(Boolean).length;
  const until = new Date(notAfter).toISOString();
  const warning = simulated ? 'SIMULATED TEE: no hardware protects this cluster\n' : '';
  return (
    `witan-initializer: ${workload}: certificate of generation ${generation} until ${until}, ` +
    `${secrets.size + imported} secrets, written to ${directory}\n${warning}`
  );
}
