/** The pod that a program runs in, and its clients of the Coordinators. */
import type { EvidenceKind } from '@witan/attestation';
import {
  createPodClient,
  type PodClient,
  type ClientEvent,
  type ClientOptions,
  type CredentialsRequest,
  type SharedConnection,
} from '@witan/client';
import { explainError } from '@witan/core';
import {
  AttesterError,
  createGpuProvider,
  proveWith,
  type EvidenceProvider,
  type ProgramEndorsements,
} from '@witan/evidence';
import type { ContentDirectories } from './files/contents.ts';
import type { OutputDirectory } from './files/files.ts';
import type { WorkloadInitdata } from './initdata.ts';
import { podOrdinal } from './ordinal.ts';
import type { OwnCluster } from './own-cluster.ts';
import type { Settings } from '../settings.ts';
import { holderProof } from './volumes/gate.ts';

/** Timeout of one operation. It is long because a restarting node pool queues up requests. */
export const ATTEMPT_MS = 120_000;
/**
 * Timeout of an operation that should fail sooner. Its handshake gets half of the time, and can
 * wait for four reports of over 3 s each.
 */
export const SHORT_ATTEMPT_MS = 40_000;

/** Collects GPU evidence. Only simulated hardware needs `count`. @throws AttesterError */
export type PodGpus = (
  nonce: Uint8Array,
  signal: AbortSignal,
  count: number,
) => Promise<Uint8Array>;

/** The settings and dependencies of one run. */
export interface Pod {
  readonly settings: Settings;
  readonly initdata: WorkloadInitdata;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly cluster: OwnCluster;
  /** The process's only attested connection. */
  readonly connection: SharedConnection;
  readonly evidenceProvider: EvidenceProvider<EvidenceKind>;
  readonly gpuProvider?: PodGpus;
  readonly endorsements: ProgramEndorsements;
  readonly profile: 'production' | 'development';
  readonly stderr: (text: string) => void;
  readonly signal: AbortSignal;
  readonly contentDirectories?: ContentDirectories;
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
export function outputOf({ outputDirectory, outputGroup }: Settings): OutputDirectory {
  return { directory: outputDirectory, group: outputGroup };
}

/** A client of the pod's own cluster. It uses the pod's connection, and needs no closing. */
export async function clientFor(pod: Pod, timeoutMs: number): Promise<PodClient> {
  const evidenceProvider = pod.endorsements.provider(pod.evidenceProvider);
  return createPodClient({
    ...connectionOptions(pod, timeoutMs),
    shared: pod.connection,
    prover: {
      evidenceTypes: [evidenceProvider.kind],
      prove: proveWith(evidenceProvider),
    },
    gpuEvidence: gpuEvidenceOf(pod),
    ...(await pod.cluster.clientOptions()),
    onEvent: (event) => {
      pod.stderr(describeEvent(event));
    },
  });
}

/** A failure yields no evidence, so that the request is refused and retried like any other. */
function gpuEvidenceOf(pod: Pod): ClientOptions['gpuEvidence'] {
  const { gpus: count } = pod.initdata;
  if (count === undefined) return undefined;
  const collect: PodGpus = pod.gpuProvider ?? createGpuProvider();
  return (nonce) =>
    collect(nonce, pod.signal, count).catch((error: unknown) => {
      if (!(error instanceof AttesterError)) throw error;
      pod.stderr(`witan-initializer: ${explainError(error)}\n`);
      return new Uint8Array();
    });
}

/** A client of the pod's own cluster that presents no evidence, and records nothing. */
export async function anonymousClientFor(pod: Pod): Promise<PodClient> {
  const { expected, approvedBuilds } = await pod.cluster.clientOptions();
  return createPodClient({
    ...connectionOptions(pod, SHORT_ATTEMPT_MS),
    ...(approvedBuilds && { coordinators: approvedBuilds.known.coordinators }),
    ...(expected && { expected }),
  });
}

function connectionOptions(pod: Pod, timeoutMs: number): ClientOptions {
  const { settings, initdata, endorsements, profile, signal } = pod;
  return {
    endpoints: settings.endpoints.length > 0 ? settings.endpoints : initdata.endpoints,
    coordinators: initdata.coordinators,
    developmentRoots: profile === 'development' ? 'as-listed' : 'refused',
    timeoutMs,
    signal,
    ...(endorsements.source === undefined ? {} : { endorsements: endorsements.source }),
  };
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
