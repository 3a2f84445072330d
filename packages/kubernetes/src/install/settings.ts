/** Settings of a Coordinator installation. */
import type { FirstOwnersJson } from '@witan/manifest';
import type { ContainerRuntime } from '../container-runtimes.ts';
import type { Fields } from '../fields.ts';
import type { NetworkSettings } from '../objects/network.ts';

export { CONTAINER_RUNTIMES, type ContainerRuntime } from '../container-runtimes.ts';

/** The TEE that protects the Coordinators. `simulated` protects nothing (I11). */
export type InstallTee = 'simulated' | 'snp' | 'tdx' | 'az-snp' | 'az-tdx';

/** Whether the Coordinators are peer pods on Azure. */
export function isOnAzure(tee: string | undefined): tee is 'az-snp' | 'az-tdx' {
  return tee === 'az-snp' || tee === 'az-tdx';
}

/** The TEE types that have an overlay in the repository's `deploy` directory. */
export const INSTALL_TEES: readonly InstallTee[] = ['simulated', 'snp', 'tdx'];

/** The Kubernetes minor version that is assumed as a minimum. */
export const KUBERNETES_MINOR = 26;

/** Supported replica counts. */
export const REPLICAS: readonly number[] = [1, 3, 5, 7];

/** A toleration of a node taint. */
export interface Toleration {
  readonly key: string;
  readonly operator: 'Exists' | 'Equal';
  readonly value?: string;
  readonly effect?: string;
}

/** Pod fields that select nodes and registry credentials. They are not measured. */
export interface Placement {
  readonly nodeSelector?: Readonly<Record<string, string>>;
  readonly tolerations?: readonly Toleration[];
  readonly imagePullSecrets?: readonly { readonly name: string }[];
}

/** Settings of one installation. */
export interface InstallSettings {
  /** Name of the objects and prefix of the slot names. */
  readonly name: string;
  readonly namespace: string;
  /** One of `REPLICAS`. */
  readonly replicas: number;
  readonly tee: InstallTee;
  /** Absent: the Go runtime's class for the TEE. */
  readonly runtimeClass?: string | undefined;
  /** That of the nodes. Default: containerd. */
  readonly containerRuntime?: ContainerRuntime | undefined;
  /** Image of the Coordinator, `name@sha256:<digest>`. */
  readonly image: string;
  /** Size of each replica's volume, or of that for `backups`, as a Kubernetes quantity. */
  readonly storage: string;
  /** Undefined: the cluster's default. */
  readonly storageClass: string | undefined;
  readonly placement?: Placement;
  /** Memory limit of each replica. Default: `memoryOf`. */
  readonly memory?: string | undefined;
  /** On Azure: the CLI's image, and the Coordinators' reference values without their digest. */
  readonly backups?: { readonly image: string; readonly coordinators: readonly Fields[] };
  /** The Kubernetes minor version. */
  readonly kubernetesMinor: number;
  /** SHA-256 of simulated hardware's roots that are accepted before the first manifest. */
  readonly developmentRoots: readonly string[];
  /** Reference values of running Coordinators that these are to join. */
  readonly peers: readonly unknown[];
  /** Owners who must approve the first manifest; absent: anyone may set it (I12). */
  readonly firstOwners?: FirstOwnersJson | undefined;
  /** Reproduces an installation of version 0.3.0. */
  readonly lacksRestoreVariable?: boolean;
  /** The sealing provider that wraps the seed for auto-unseal, as written in initdata. */
  readonly sealing: Fields | undefined;
  /** The floor keeper that stores the cluster's checkpoint, as written in initdata; optional. */
  readonly floorKeeper?: Fields | undefined;
  /** `aa.toml` and `cdh.toml` for the guest components, by name; measured with the initdata. */
  readonly guestTexts?: Readonly<Record<string, string>>;
  readonly network?: NetworkSettings | undefined;
  /** The kernel command line of the Coordinators' guest, if it is known. */
  readonly commandLine?: string | undefined;
  /** Keeps image pulls from plain HTTP, even without other image settings. */
  readonly blocksHttp?: boolean;
  /** Whether the Coordinators serve the key broker. */
  readonly keyBroker?: boolean;
  /** Lets Coordinators start on a TDX kernel that cannot verify the initdata. */
  readonly allowOldTdxKernel?: boolean;
  /**
   * File with which replicas log in at the sealing provider: `SERVICE_ACCOUNT_TOKEN`, or one in
   * `CREDENTIALS_DIRECTORY`. Absent where they need none.
   */
  readonly credentialFile?: string;
  /** Files of the Secret with the simulated hardware's keys; empty for real hardware. */
  readonly simulatedFiles: Readonly<Record<string, string>>;
}

/** Volume size that suffices in the worst case for states of up to 100 MiB. */
export const STORAGE = '2Gi';

/** Fits the most connections, a flood, and a state of 186 MiB; see docs/install/sizing.md. */
export const MEMORY = '3Gi';
/** The limit up to version 0.3.0. TDX reference values that name no other are measured for it. */
export const FORMER_MEMORY = '1Gi';

/** The memory limit of each replica. On Azure, the journal counts as memory. */
export function memoryOf({ tee, memory }: Pick<InstallSettings, 'tee' | 'memory'>): string {
  return memory ?? (isOnAzure(tee) ? '4Gi' : MEMORY);
}

/** Port for attested gRPC. */
export const GRPC_PORT = 7070;
/** Plain HTTP port for health probes and metrics. */
export const OPERATORS_PORT = 7071;
/** Path of the service account token, if the sealing provider needs it. */
export const SERVICE_ACCOUNT_TOKEN: string = '/var/run/secrets/kubernetes.io/serviceaccount/token';
/** Mount path of the Secret with the sealing provider's credentials, if it needs any. */
export const CREDENTIALS_DIRECTORY: string = '/run/witan';
/** The guest's device that derives the processor's keys. */
export const SEV_GUEST_DEVICE: string = '/dev/sev-guest';
/** Secret with the keys of simulated hardware. */
export const SIMULATED_SECRET: string = 'witan-simulated-tee';
/** Runtime class of pods on simulated hardware. */
export const SIMULATED_RUNTIME: string = 'kata-simulated';

/** Labels that select the Coordinators of one installation. */
export function selectorOf({
  name,
}: Pick<InstallSettings, 'name'>): Readonly<Record<string, string>> {
  return { 'app.kubernetes.io/name': 'witan', 'app.kubernetes.io/instance': name };
}

/** Slots in the order of a StatefulSet's pods. */
export function slotsOf({
  name,
  replicas,
}: Pick<InstallSettings, 'name' | 'replicas'>): readonly string[] {
  return Array.from({ length: replicas }, (_, ordinal) => `${name}-${ordinal}`);
}
