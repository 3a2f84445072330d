/** The pod-specific policy data that rules.rego compares the host's requests with. */

/** A string, or a list of parts in which a variable takes its value from the request. */
export type PolicyText = string | readonly (string | { readonly variable: string })[];

/** A declared variable whose value only the host knows. */
export interface HostVariable {
  readonly name: string;
  /** Pattern of its values. */
  readonly form: string;
  readonly optional: boolean;
}

/** What an environment variable repeats of the hostname: the pod's name, or its last number. */
export type HostnamePart = 'name' | 'index';

/** A mount, by one of `type` with `source`, `copied`, `memory` and `disk`. */
export interface MountPolicy {
  readonly type?: string;
  readonly source?: string;
  /** Last part of the name under which the host copies files into the guest. */
  readonly copied?: string;
  /** Volume in the guest's memory. */
  readonly memory?: string;
  /** Volume on a disk that the guest encrypts with a key of its own. */
  readonly disk?: string;
  /** Each allowed set of options, sorted and space-separated. */
  readonly options: readonly string[];
  /** Whether the mount may be absent. */
  readonly optional?: boolean;
}

/** One declared container. */
export interface ContainerPolicy {
  /** `name@sha256:...`, which the guest pulls itself. */
  readonly image: string;
  readonly arguments: readonly PolicyText[];
  /** `NAME=value`. */
  readonly environment: readonly PolicyText[];
  /** Entries of the image that a later one of the same name replaces. */
  readonly shadowed: readonly string[];
  readonly fromHost: readonly HostVariable[];
  /** Those of `fromHost` whose value follows from the pod's hostname. */
  readonly fromHostname: Readonly<Record<string, HostnamePart>>;
  /** The Services whose addresses may be passed as environment variables. */
  readonly services: 'all' | 'kubernetes' | 'none';
  readonly uid: number;
  /** Allowed primary groups; several where neither pod nor image decides. */
  readonly gids: readonly number[];
  /** Required supplementary groups. */
  readonly groups: readonly number[];
  /** Optional supplementary groups. */
  readonly moreGroups: readonly number[];
  /** Without `CAP_`, sorted. */
  readonly capabilities: readonly string[];
  /** Those of `capabilities` that may be missing. */
  readonly optionalCapabilities: readonly string[];
  readonly noNewPrivileges: boolean;
  readonly directory: string;
  readonly terminal: boolean;
  readonly readonlyRoot: boolean;
  /** Whether it sees all of /proc and /sys. */
  readonly unmasked: boolean;
  readonly sysctls: Readonly<Record<string, string>>;
  readonly mounts: Readonly<Record<string, MountPolicy>>;
  /** Propagation of its root: `rshared` or `rslave` if a mount has it, otherwise empty. */
  readonly rootPropagation: string;
  /** Path of its termination message; null for the sandbox. */
  readonly terminationLog: string | null;
  /** Paths of block devices. */
  readonly devices: readonly string[];
  /** Number of GPUs that are passed through. */
  readonly gpus: number;
  /** Commands of probes and hooks. */
  readonly commands: readonly (readonly string[])[];
  /** Whether its output may leave the guest. */
  readonly logs: boolean;
  /** Containers that must have exited before this one starts. */
  readonly ended: readonly string[];
  /** Containers that must be running when this one starts. */
  readonly running: readonly string[];
  /** Containers that must not be running yet when this one starts. */
  readonly before: readonly string[];
  /** This container must not be stopped while one of these runs. */
  readonly neededBy: readonly string[];
}

/** One pod. */
export interface PodPolicy {
  /** Pattern of its hostname, which is the same in all containers. */
  readonly hostname: string;
  /** Set for a pod in the service mesh. */
  readonly mesh?: true;
  /** Set for a pod whose requests pass through the forwarder of cloud-api-adaptor. */
  readonly peerPod?: true;
  /** Set for a pod on nodes with CRI-O; absent for containerd. */
  readonly containerRuntime?: 'cri-o';
  /** The only domain that the hostname of a pod in the mesh may have. */
  readonly domain?: string;
  readonly sharesProcesses: boolean;
  /** Groups that its volumes may belong to: one or none. */
  readonly fsGroups: readonly number[];
  readonly sysctls: Readonly<Record<string, string>>;
  /** Pod annotations that the node may pass on. */
  readonly annotations: Readonly<Record<string, string>>;
  /** Names of the files and volumes that the host copies in before a container starts. */
  readonly copied: readonly string[];
  /** Names of those that may change while it runs. */
  readonly changing: readonly string[];
  /** By name; `SANDBOX` is the one that holds the pod's namespaces. */
  readonly containers: Readonly<Record<string, ContainerPolicy>>;
}

/** Name of the sandbox container; real container names cannot contain capitals. */
export const SANDBOX = 'SANDBOX';
