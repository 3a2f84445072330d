/** Pods and images as far as a host reads them. */

/** `config` of images by reference. */
export type ImageConfigs = Readonly<Record<string, ImageConfig>>;

/** Fields that a host looks at. */
export interface ImageConfig {
  readonly Entrypoint?: readonly string[];
  readonly Cmd?: readonly string[];
  readonly Env?: readonly string[];
  readonly User?: string;
  readonly WorkingDir?: string;
  readonly Volumes?: Readonly<Record<string, unknown>>;
}

/** Parsed YAML of a pod specification, as far as a host reads it. */
export interface PodSpec {
  readonly initContainers?: readonly HostContainer[];
  readonly containers: readonly HostContainer[];
  readonly volumes?: readonly (Readonly<Record<string, unknown>> & { readonly name: string })[];
  readonly securityContext?: Readonly<Record<string, unknown>>;
  readonly shareProcessNamespace?: boolean;
  readonly automountServiceAccountToken?: boolean;
}

/** A pod as Kubernetes runs it. */
export interface HostedPod {
  readonly name: string;
  readonly spec: PodSpec;
  readonly images: ImageConfigs;
  /** Of ConfigMaps: values of variables, by object and key. */
  readonly configMaps?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** The same of Secrets. */
  readonly secrets?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** Variables for the Services of its namespace. */
  readonly services?: Readonly<Record<string, string>>;
  /** Values that only the cluster knows, by the name of the variable. */
  readonly values?: Readonly<Record<string, string>>;
}

interface Action {
  readonly exec?: { readonly command: readonly string[] };
}

/** Parsed YAML of a container, as far as a host reads it. */
export interface HostContainer {
  readonly name: string;
  readonly image: string;
  readonly restartPolicy?: string;
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly env?: readonly HostVariable[];
  readonly envFrom?: readonly {
    readonly prefix?: string;
    readonly configMapRef?: { readonly name: string };
    readonly secretRef?: { readonly name: string };
  }[];
  readonly workingDir?: string;
  readonly tty?: boolean;
  readonly terminationMessagePath?: string;
  readonly terminationMessagePolicy?: string;
  readonly resources?: { readonly limits?: Readonly<Record<string, unknown>> };
  readonly securityContext?: Readonly<Record<string, unknown>>;
  readonly volumeMounts?: readonly HostMount[];
  readonly volumeDevices?: readonly { readonly devicePath: string }[];
  readonly startupProbe?: Action;
  readonly readinessProbe?: Action;
  readonly livenessProbe?: Action;
  readonly lifecycle?: { readonly postStart?: Action; readonly preStop?: Action };
}

interface KeyReference {
  readonly name: string;
  readonly key: string;
}

/** Parsed YAML of a variable. */
export interface HostVariable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: {
    readonly fieldRef?: { readonly fieldPath: string };
    readonly resourceFieldRef?: object;
    readonly configMapKeyRef?: KeyReference;
    readonly secretKeyRef?: KeyReference;
  };
}

/** Parsed YAML of a mount. */
export interface HostMount {
  readonly name: string;
  readonly mountPath: string;
  readonly readOnly?: boolean;
  readonly mountPropagation?: string;
}
