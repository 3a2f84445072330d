/**
 * Many pods in one process, each on simulated hardware of its own. They share what costs only the
 * pods: a TLS identity, and the results of signature checks.
 *
 * `bench -- mesh --compare` also runs this file among the sources of 0.3.0.
 */
import { generateKeyPairSync, hash } from 'node:crypto';
import { encodeEvidence, rememberingSignatures } from '@witan/attestation';
import { ApprovedBuilds, createClient, type Client, type ClientOptions } from '@witan/client';
import { createIncarnationIdentity, nodeCrypto } from '@witan/keys';
import { guestHardware, loadOrCreateHierarchy, providerOf, SimulatedHost } from '@witan/tee-sim';
import type * as TeeSim from '@witan/tee-sim';
import { parseWorkloadInitdata } from '../../../packages/initializer/src/shared/initdata.ts';

/** What all pods have in common. It can be written as JSON. */
export interface PodTemplate {
  readonly endpoints: readonly string[];
  /** The initdata document of their workload. */
  readonly initdata: string;
  /** The directory of the simulated vendor's keys. */
  readonly directory: string;
  readonly measurement: string;
  readonly tee: 'snp' | 'az-snp';
  /** The number of machines that the pods are spread over. */
  readonly nodes: number;
}

/** One pod. Its client connects on first use. */
export interface Pod {
  readonly client: Client;
  readonly workload: string;
  /** Gets the report with which an initializer checks its initdata. */
  readonly checkInitdata: () => Promise<unknown>;
  /** Requests a certificate for the pod's key. */
  readonly issue: () => ReturnType<Client['issueCredentials']>;
}

/** @param workload replaces the template's; its host data is the SHA-256 of this name */
export type CreatePod = (options?: Partial<ClientOptions>, workload?: string) => Pod;

/** The timeout of an operation, as in the initializer. */
export const OPERATION_MS: number = 120_000;

/** 0.3.0 cannot simulate slow reports. */
const { timingOf }: Partial<typeof TeeSim> = await import('@witan/tee-sim');

/** Prepares what the pods share. */
export function podFactory(template: PodTemplate): CreatePod {
  const { endpoints, directory, tee, nodes } = template;
  const initdata = parseWorkloadInitdata(Buffer.from(template.initdata));
  const { firstOwners } = initdata;
  const host = new SimulatedHost(directory, loadOrCreateHierarchy(directory, 'Genoa'));
  const program = Buffer.from(template.measurement, 'hex');
  const { tlsKeyPem, tlsCertificatePem, spkiDer } = createIncarnationIdentity();
  const identity = { privateKeyPem: tlsKeyPem, certificatePem: tlsCertificatePem, spkiDer };
  const crypto = rememberingSignatures(nodeCrypto, 1_024);
  let count = 0;
  return (options, other) => {
    const configDigest = hash('sha256', other ?? template.initdata, 'buffer');
    const chip = `chip-pods-${count++ % nodes}`;
    const provider = providerOf({
      ...guestHardware(host, { program, configDigest, vcpus: 1, chip }, { tee }, {}),
      ...(timingOf && { timing: timingOf(process.env) }),
    });
    const client = createClient({
      endpoints,
      // As pods generated for Kubernetes, they learn the Coordinators' builds from the history.
      coordinators: [],
      approvedBuilds: new ApprovedBuilds({
        ...(firstOwners && { approvers: firstOwners }),
        ...initdata,
      }),
      identity,
      crypto,
      prover: {
        evidenceTypes: [tee],
        prove: async (data, signal) => encodeEvidence(await provider.collect(data, { signal })),
      },
      timeoutMs: OPERATION_MS,
      ...(firstOwners && { firstOwners }),
      ...options,
    });
    const workload = other ?? initdata.workload;
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
    return {
      client,
      workload,
      checkInitdata: () => provider.collect(new Uint8Array(64)),
      issue: () => client.issueCredentials({ privateKey, workload }),
    };
  };
}

/** Starts pods at once, each at one replica. @returns the time until each had its certificate */
export function startAll(template: PodTemplate, count: number): Promise<number[]> {
  const { endpoints } = template;
  const createPod = podFactory(template);
  const pods = Array.from({ length: count }, (_, index) =>
    createPod({ endpoints: endpoints.slice(index % endpoints.length).slice(0, 1) }),
  );
  const startMs = performance.now();
  return Promise.all(
    pods.map(async ({ client, checkInitdata, issue }) => {
      await checkInitdata();
      await issue();
      client.close();
      return performance.now() - startMs;
    }),
  );
}
