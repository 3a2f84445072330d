/**
 * The service mesh: the manifest's `mesh` section, and the part of it that one pod uses.
 */

/**
 * Identifies a virtual address: 1 to 65,535, unique in the manifest. Pods derive an IPv4 and an
 * IPv6 address from it, which are the same in every pod.
 */
export type AddressId = number;

/** A port that accepts callers from outside the mesh. */
export interface MeshIngress {
  readonly port: number;
  /**
   * `tls`: the proxy terminates TLS with the pod's certificate. `clients`: it also requires one of
   * the listed keys. `open`: bytes pass unchanged.
   */
  readonly mode: 'tls' | 'clients' | 'open';
  /** For the mode `clients`: the SHA-256 of each key's DER SubjectPublicKeyInfo, in hex. */
  readonly clients?: readonly string[];
  /** For the mode `tls`: the program accepts HTTP/2 without TLS, so the proxy offers `h2`. */
  readonly http2?: true;
}

/** A destination and its TCP port, written `NAME:PORT`. */
export interface MeshEndpoint {
  readonly name: string;
  readonly port: number;
}

/** Exceptions that are built into a pod's firewall. Changing them needs a new pod. */
export interface MeshFirewall {
  /** The pod's ports that receive unprotected UDP. */
  readonly udpIn: readonly number[];
  /** Remote ports to which the pod can send unprotected UDP. */
  readonly udpOut: readonly number[];
  /** Whether anyone can read the proxy's metrics. */
  readonly metrics: boolean;
  /** Whether application containers can reach the guest's evidence service. */
  readonly evidence: boolean;
}

/** A workload in the mesh. */
export interface MeshWorkload extends MeshFirewall {
  readonly name: string;
  /** Determines which Services it can call by their short names. */
  readonly namespace: string;
  /** The source address that servers see for its connections. */
  readonly address: AddressId;
  /** Services that it may call, each as `NAME.NAMESPACE` with one of the Service's ports. */
  readonly calls: readonly MeshEndpoint[];
  /**
   * Calls to the Services of other applications. Those that the Service allows are also in `calls`;
   * the others have no effect.
   */
  readonly externalCalls?: readonly MeshEndpoint[];
  /** Workloads that it may call at any pod address, or by the name of a headless Service. */
  readonly callsPods: readonly MeshEndpoint[];
  /** From the workload's entry in the manifest. Undefined in an excerpt, which has only one. */
  readonly application: string | undefined;
  /**
   * `any`: it and the application's other workloads with this value may call each other at any
   * port. `listed`: owners have replaced that with exact calls, but the Services' names resolve.
   */
  readonly applicationCalls: 'any' | 'listed' | undefined;
  /** The entries of `calls` and `callsPods` that come from observed traffic. Updates keep them. */
  readonly observed: readonly MeshEndpoint[];
  readonly ingress: readonly MeshIngress[];
  /** The public certificates of its `tls` ports, each as `NAMESPACE/NAME`. */
  readonly certificates?: readonly string[];
  /** Host names, wildcards, addresses or address ranges outside the mesh that it may connect to. */
  readonly egress: readonly MeshEndpoint[];
  /** Further host names or wildcards that resolve, so that it can use them with `udpOut`. */
  readonly udpNames: readonly string[];
}

/** A TCP port of a Service. */
export interface MeshServicePort {
  /** For SRV records; undefined if the port has no name. */
  readonly name: string | undefined;
  readonly port: number;
  /** The workloads behind the port, each with its target port. */
  readonly targets: readonly MeshEndpoint[];
}

/** A pod that has its own name under a headless Service. */
export interface MeshMember {
  /** The pod's name, such as `db-0`. */
  readonly name: string;
  /** The number at the end of the name; undefined if all pods of the workload have this name. */
  readonly ordinal: number | undefined;
  readonly workload: string;
  readonly address: AddressId;
}

/** A Kubernetes Service whose pods are in the mesh. */
export interface MeshService {
  /** `NAME.NAMESPACE`. */
  readonly name: string;
  readonly application?: string | undefined;
  /** The applications whose `externalCalls` it allows; `*` stands for every workload. */
  readonly callers?: readonly string[];
  readonly address: AddressId;
  /**
   * The headless Service in the same namespace that lists its pods; its own name if it is headless.
   * Undefined if only the node knows which pod is meant: the proxy then connects to the cluster IP.
   */
  readonly headless: string | undefined;
  /** Whether pods that are not ready accept its connections. */
  readonly publishNotReady: boolean;
  /** Set if it selects one member: the peer's certificate must have this ordinal. */
  readonly ordinal: number | undefined;
  readonly ports: readonly MeshServicePort[];
  readonly members: readonly MeshMember[];
}

/** The manifest's `mesh` section after validation. Every reference in it resolves. */
export interface Mesh {
  readonly clusterDomain: string;
  readonly workloads: ReadonlyMap<string, MeshWorkload>;
  readonly services: ReadonlyMap<string, MeshService>;
}

/** A Service, or one of its members, as one pod sees it. */
export interface MeshDestination {
  /** `NAME.NAMESPACE` of the Service, for logs and metrics. */
  readonly service: string;
  readonly isMember: boolean;
  /** If set, the peer's certificate must have this ordinal. */
  readonly ordinal: number | undefined;
  /** Every name that resolves to it in this pod, the fully qualified one first. No final dot. */
  readonly names: readonly string[];
  readonly address: AddressId;
  /** The fully qualified name to look up in the host's DNS. The answer is only a hint. */
  readonly lookup: string;
  /** `pods`: connect to an answer at the target port. `cluster-ip`: at the Service's port. */
  readonly lookupGives: 'pods' | 'cluster-ip';
  /** Whether the Service is headless, in which case its name stands for its members, if any. */
  readonly isHeadless: boolean;
  readonly publishNotReady: boolean;
  /** The workloads whose pods the name stands for. */
  readonly workloads: readonly string[];
  /** All ports of the Service. The pod may only call those with `isAllowed`. */
  readonly ports: readonly (MeshServicePort & { readonly isAllowed: boolean })[];
}

/** A workload that may call this pod. */
export interface MeshCaller {
  readonly workload: string;
  readonly address: AddressId;
  /** The pod's ports that it may connect to. */
  readonly ports: readonly number[];
}

/** The rules of one pod. Whatever they do not list is denied. */
export interface MeshView extends MeshFirewall {
  readonly workload: string;
  readonly namespace: string;
  readonly clusterDomain: string;
  /** The Services whose names the pod knows, each followed by its members. */
  readonly destinations: readonly MeshDestination[];
  /** A connection to any other address must reach one of the workloads listed for its port. */
  readonly callsPods: readonly MeshEndpoint[];
  /** The workloads that the pod may call, and that may call it, at any port. */
  readonly applicationPeers: readonly string[];
  readonly callers: readonly MeshCaller[];
  readonly ingress: readonly MeshIngress[];
  readonly egress: readonly MeshEndpoint[];
  readonly udpNames: readonly string[];
}
