/** The pod's requests to the Coordinators, and the files that it writes from their responses. */
import type { KeyObject } from 'node:crypto';
import { encodeEvidence } from '@witan/attestation';
import {
  ClientError,
  createPodClient,
  type PodClient,
  type ClientEvent,
  type ClientOptions,
  type Credentials,
  type CredentialsRequest,
  type Trust,
  type TrustRequest,
} from '@witan/client';
import { explainError } from '@witan/core';
import {
  AttesterError,
  createGpuProvider,
  type EvidenceProvider,
  type ProgramEndorsements,
} from '@witan/evidence';
import type { Announcer } from '../renewer/announcer.ts';
import type { ContentDirectories } from './files/contents.ts';
import { isWritten, removeOldVersions, writeOutput, type OutputDirectory } from './files/files.ts';
import { missingSecrets, writeImported } from './files/imported.ts';
import type { WorkloadInitdata } from './initdata.ts';
import { WrittenCredentials, type LiveCredentials } from './live-credentials.ts';
import { meshFiles, meshMismatch } from './files/mesh-rules.ts';
import { podOrdinal } from './ordinal.ts';
import {
  outputFiles,
  removeStaleTokenKeys,
  secretFiles,
  trustFiles,
  type WrittenOutput,
} from './output.ts';
import type { OwnCluster } from './own-cluster.ts';
import { writeRemoval } from '../renewer/removal.ts';
import { Renewal, type CurrentCredentials, type RenewalOptions } from '../renewer/renew.ts';
import type { Settings } from '../settings.ts';
import { isRefused } from './tokens/cache.ts';
import { holderProof } from './volumes/gate.ts';

/** Timeout of one operation. It is long because a restarting node pool queues up requests. */
export const ATTEMPT_MS = 120_000;
/** Timeout for fetching the CRLs after a refusal. */
const ANONYMOUS_MS = 10_000;

/** Collects GPU evidence. Only simulated hardware needs `count`. @throws AttesterError */
export type PodGpus = (
  nonce: Uint8Array,
  signal: AbortSignal,
  count: number,
) => Promise<Uint8Array>;

/** The settings and dependencies of one run. */
export interface Task {
  readonly settings: Settings;
  readonly initdata: WorkloadInitdata;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly cluster: OwnCluster;
  readonly evidenceProvider: EvidenceProvider<'snp' | 'tdx'>;
  readonly gpuProvider?: PodGpus;
  readonly endorsements: ProgramEndorsements;
  readonly announcer: Announcer;
  readonly profile: 'production' | 'development';
  readonly stderr: (text: string) => void;
  readonly signal: AbortSignal;
  readonly contentPlaces?: ContentDirectories;
}

/** What a request to the Coordinators needs. */
export type Pod = Omit<Task, 'announcer'>;

/** Fetches and writes the pod's files, over a connection that stays open between requests. */
export class Session {
  readonly #task: Task;
  readonly #privateKey: KeyObject;
  #client: PodClient | undefined;
  #timeoutMs = ATTEMPT_MS;
  #live: WrittenCredentials | undefined;
  #isRemoved = false;

  constructor(task: Task, privateKey: KeyObject) {
    this.#task = task;
    this.#privateKey = privateKey;
  }

  /** Fails on invalid settings, which a retry would not fix. @throws ClientError */
  async checkSettings(): Promise<void> {
    (await clientFor(this.#task, ATTEMPT_MS)).close();
  }

  /** Follows the written files of a pod in the mesh; undefined for other pods. */
  async follow(): Promise<LiveCredentials | undefined> {
    const { initdata, settings } = this.#task;
    if (initdata.mesh === undefined) return undefined;
    this.#live ??= await WrittenCredentials.open(settings.outputDirectory);
    return this.#live;
  }

  /** Gets a first certificate, or the trust bundle for one that is already written. */
  async start(
    written: WrittenOutput | undefined,
    timeoutMs: number,
  ): Promise<CurrentCredentials | string> {
    this.#timeoutMs = timeoutMs;
    if (written !== undefined) return { ...written, trust: await this.#watch({}) };
    const { initdata } = this.#task;
    const mismatch = initdata.mesh && meshMismatch(initdata, (await this.#trust({})).mesh);
    if (mismatch === undefined) return await this.#issueFirst();
    this.disconnect();
    return mismatch;
  }

  async keepRenewed(first: CurrentCredentials, isTakenOver: boolean): Promise<void> {
    const { settings, signal, stderr, initdata } = this.#task;
    // A short --timeout applies only until the first response.
    if (this.#timeoutMs < ATTEMPT_MS) this.disconnect();
    this.#timeoutMs = ATTEMPT_MS;
    const options: RenewalOptions = {
      checkMs: settings.checkMs,
      signal,
      stderr,
      renew: async () => await this.#write(await this.#issue(false)),
      // A proxy has two seconds to cut a connection, even if its replica is frozen.
      trust: (request) => this.#watch({ ...request, isHedged: initdata.mesh !== undefined }),
      writeTrust: (trust) => this.#writeTrust(trust),
      disconnect: () => this.disconnect(),
    };
    const renewal = isTakenOver
      ? await Renewal.takeOver(first, options)
      : new Renewal(first, options);
    if (this.#live !== undefined) this.#live.renewNow = () => renewal.checkNow();
    await renewal.run();
  }

  disconnect(): void {
    this.#client?.close();
    this.#client = undefined;
  }

  #trust(request: TrustRequest): Promise<Trust> {
    const { workload } = this.#task.initdata;
    return this.#ask((client) => client.getTrust({ ...request, workload }));
  }

  async #watch(request: TrustRequest): Promise<Trust> {
    try {
      const trust = await this.#trust(request);
      this.#isRemoved = false;
      return trust;
    } catch (error) {
      if (isRefused(error)) await this.#refused();
      throw error;
    }
  }

  /** The pod keeps asking after its removal, because owners may roll that back. */
  async #refused(): Promise<void> {
    const { announcer, cluster, initdata, settings, stderr } = this.#task;
    announcer.refused();
    if (this.#isRemoved) return;
    const connect = (): Promise<PodClient> => anonymousClientFor(this.#task);
    this.#isRemoved = await writeRemoval(connect, cluster, initdata, placeOf(settings));
    if (!this.#isRemoved) return;
    const proxy = initdata.mesh === undefined ? '' : ', and the proxy denies all connections';
    stderr(
      `witan-initializer: this pod of ${initdata.workload} was removed from the manifest: its ` +
        `certificate is revoked${proxy}; delete the pod, or undo the change with witan rollback\n`,
    );
    await this.#live?.reload();
    await announcer.written();
  }

  /** An application must not start without one of its secrets. */
  async #issueFirst(): Promise<CurrentCredentials | string> {
    const credentials = await this.#issue(true);
    const missing = missingSecrets(credentials.importedSecrets, this.#task.initdata);
    if (missing.length === 0) return await this.#write(credentials);
    this.disconnect();
    return `the workload does not receive the imported secrets ${missing.join(', ')}`;
  }

  async #issue(needsAllSecrets: boolean): Promise<Credentials> {
    const request = { privateKey: this.#privateKey, ...(await podInstance(this.#task)) };
    return await this.#ask((client) => client.issueCredentials({ ...request, needsAllSecrets }));
  }

  async #write(credentials: Credentials): Promise<CurrentCredentials> {
    const { settings, initdata, stderr, contentPlaces } = this.#task;
    const { certificate, notAfter, trust } = credentials;
    const [{ importedSecrets }, isRenewer] = [credentials, settings.renew === 'only'];
    await this.#task.cluster.writeIfNewest(async () => {
      await writeImported(importedSecrets, initdata, placeOf(settings), isRenewer, contentPlaces);
      await removeStaleTokenKeys(settings.outputDirectory, trust);
      const files = outputFiles(credentials, this.#privateKey);
      await writeOutput(placeOf(settings), [...meshFiles(initdata, trust.mesh), ...files]);
      await removeOldVersions(settings.outputDirectory, secretFiles(credentials));
    });
    await this.#announce(trust);
    stderr(describeDone(credentials, settings.outputDirectory));
    return { certificate, notAfter, trust };
  }

  async #writeTrust(trust: Trust): Promise<void> {
    const { settings, initdata, cluster } = this.#task;
    const files = [...trustFiles(trust), ...meshFiles(initdata, trust.mesh)];
    if (await isWritten(settings.outputDirectory, files)) return;
    try {
      await cluster.writeIfNewest(async () => {
        await removeStaleTokenKeys(settings.outputDirectory, trust);
        await writeOutput(placeOf(settings), files);
      });
    } catch (error) {
      // Another container has written a newer bundle, which the next response brings here too.
      if (!(error instanceof ClientError)) throw error;
    }
    await this.#announce(trust);
  }

  async #announce({ mesh }: Trust): Promise<void> {
    const { initdata, announcer, stderr } = this.#task;
    const mismatch = meshMismatch(initdata, mesh);
    if (mismatch !== undefined) {
      stderr(
        `witan-initializer: ${mismatch}; the proxy denies all connections, but declared UDP, ` +
          'metrics and evidence ports stay open until the pod is deleted\n',
      );
    }
    await this.#live?.reload();
    await announcer.written();
  }

  async #ask<Value>(use: (client: PodClient) => Promise<Value>): Promise<Value> {
    const client = this.#client ?? (await clientFor(this.#task, this.#timeoutMs));
    this.#client = client;
    try {
      const value = await use(client);
      this.#task.cluster.remember(client.known);
      await this.#task.cluster.requireNewest(client.known);
      return value;
    } catch (error) {
      const isCancelled = error instanceof ClientError && error.code === 'CLIENT_ABORTED';
      if (!isCancelled) this.disconnect();
      throw error;
    }
  }
}

/** The pod's workload and ordinal, and the proof that it holds its encrypted volumes. */
export async function podInstance({
  settings,
  initdata,
  env,
}: Pod): Promise<Omit<CredentialsRequest, 'privateKey'>> {
  const { workload, volumes, hasOrdinal } = initdata;
  const member = hasOrdinal && { ordinal: podOrdinal(env) };
  const holder = volumes && (await holderProof(volumes, settings.renew === 'only'));
  return { workload, ...member, ...holder };
}

/** The output directory and its group. */
export function placeOf({ outputDirectory, outputGroup }: Settings): OutputDirectory {
  return { directory: outputDirectory, group: outputGroup };
}

/** A client that attests this pod, and accepts only the pod's own cluster. */
export async function clientFor(task: Pod, timeoutMs: number): Promise<PodClient> {
  const evidenceProvider = task.endorsements.provider(task.evidenceProvider);
  return createPodClient({
    ...connectionOptions(task, timeoutMs),
    prover: {
      evidenceTypes: [evidenceProvider.kind],
      prove: async (reportData, proveSignal) =>
        encodeEvidence(await evidenceProvider.collect(reportData, { signal: proveSignal })),
    },
    gpuEvidence: gpuEvidenceOf(task),
    ...(await task.cluster.clientOptions()),
    onEvent: (event) => {
      task.stderr(describeEvent(event));
    },
  });
}

/** A failure yields no evidence, so that the request is refused and retried like any other. */
function gpuEvidenceOf(task: Pod): ClientOptions['gpuEvidence'] {
  const { gpus: count } = task.initdata;
  if (count === undefined) return undefined;
  const collect: PodGpus = task.gpuProvider ?? createGpuProvider();
  return (nonce) =>
    collect(nonce, task.signal, count).catch((error: unknown) => {
      if (!(error instanceof AttesterError)) throw error;
      task.stderr(`witan-initializer: ${explainError(error)}\n`);
      return new Uint8Array();
    });
}

/** A client of the pod's own cluster that presents no evidence, and records nothing. */
async function anonymousClientFor(task: Pod): Promise<PodClient> {
  const { expected, approvedBuilds } = await task.cluster.clientOptions();
  return createPodClient({
    ...connectionOptions(task, ANONYMOUS_MS),
    ...(approvedBuilds && { coordinators: approvedBuilds.known.coordinators }),
    ...(expected && { expected }),
  });
}

function connectionOptions(task: Pod, timeoutMs: number): ClientOptions {
  const { settings, initdata, endorsements, profile, signal } = task;
  return {
    endpoints: settings.endpoints.length > 0 ? settings.endpoints : initdata.endpoints,
    coordinators: initdata.coordinators,
    developmentRoots: profile === 'development' ? 'as-listed' : 'refused',
    timeoutMs,
    signal,
    ...(endorsements.source === undefined ? {} : { endorsements: endorsements.source }),
  };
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

function describeEvent(event: ClientEvent): string {
  switch (event.kind) {
    case 'attempt-failed':
      if (event.error.code === 'CLIENT_ABORTED') return '';
      return `witan-initializer: ${event.endpoint}: ${explainError(event.error)}\n`;
    case 'connected':
      return `witan-initializer: attested ${event.endpoint} (${event.incarnation.slice(0, 16)})\n`;
    case 'simulated-tee':
      return `witan-initializer: SIMULATED TEE at ${event.endpoint}\n`;
    case 'waiting':
    case 'slow':
      return '';
    default:
      return event satisfies never;
  }
}
