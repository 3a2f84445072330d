/** The interface of an injector, and the operations that injectors share. */
import { isDeepStrictEqual } from 'node:util';
import type { Annotation } from '../annotations.ts';
import type { FindClaim } from '../objects/claims.ts';
import { KubernetesError } from '../errors.ts';
import { asFields, optionalList, type Fields, type Located } from '../fields.ts';
import type { CoordinatorSettings } from '../initdata.ts';
import type { NetworkSettings } from '../objects/network.ts';
import type { ConfidentialPod } from '../objects/pods.ts';
import type { FindContents, HeldKeys } from '../policy/contents.ts';
import type { FindPort } from '../service-links.ts';
import type { NamesOf } from '../services.ts';
import type { FindHeld } from './secret-uses.ts';
import type { VolumeSettings } from './volumes/encrypted-volumes.ts';
import type { HostVolume, PinnedContents, PinnedModes } from './volumes/pinned-contents.ts';
import type { OwnProgram } from '../policy/own-images.ts';
import type { PolicySource } from '../policy/subject.ts';
import type {
  Container,
  EnvVar,
  PodSpec,
  PodTemplate,
  Volume,
  VolumeMount,
} from '../objects/api-types.ts';
import type { ContainerRuntime } from '../container-runtimes.ts';

/** One feature of confidential pods. `Summary` is what it adds to a `DeployedWorkload`. */
export interface Injector<Summary = object> {
  /** They are read before any injector runs. A key that no injector declares is rejected. */
  readonly annotations?: readonly Annotation<unknown, PodInput>[];
  /** The containers that it may add, with the image of each. Their names are reserved. */
  readonly containers?: Readonly<Record<string, OwnProgram>>;
  /** Those of its init containers that may follow the owner's. All others must come first. */
  readonly lateContainers?: readonly string[];
  /** Changes the draft. Running it on its own output must change nothing. */
  inject?(pod: PodDraft): void;
  /** Runs when all injectors have changed the draft. It may add warnings and guest files. */
  summarize?(pod: PodDraft): Summary;
  /**
   * Its fields in the workload's entry of the manifest.
   *
   * @param former the entry in the active manifest; empty for a new workload
   */
  manifestFields?(summary: Summary, former: Fields): Fields;
}

/** Returns the value of an annotation that some injector declares. */
export type Requested = <Value>(annotation: Annotation<Value, PodInput>) => Value | undefined;

/** A pod and its surroundings. */
export interface PodInput {
  readonly pod: ConfidentialPod;
  readonly settings: InjectionSettings;
  readonly related: RelatedObjects;
}

/** Information about a pod from the deployment's other objects. */
export interface RelatedObjects {
  readonly namesOf: NamesOf;
  readonly portOf: FindPort;
  readonly pullAccounts: ReadonlySet<string>;
  readonly claimsIn: (namespace: string) => FindClaim;
  readonly contentsIn: (namespace: string) => FindContents;
  readonly findHeldIn: (namespace: string) => FindHeld;
}

/** Injection settings that do not come from the pod. */
export interface InjectionSettings {
  readonly coordinator: CoordinatorSettings;
  /** Image of the initializer, `name@sha256:<digest>`. */
  readonly initializerImage: string;
  /** Only for a simulated TEE: the Secret with the simulated hardware's keys (I11). */
  readonly simulated?: { readonly secretName: string };
  /** Minor version of the oldest API server or kubelet that runs the pods, if known. */
  readonly kubernetesMinor?: number | undefined;
  /** That of the nodes. Default: containerd. */
  readonly containerRuntime?: ContainerRuntime | undefined;
  /** Whether the manifest will have reference values for GPUs. */
  readonly attestsGpus?: boolean;
  /** `name:port` of the key broker; undefined if the Coordinators have none. */
  readonly keyBroker?: string | undefined;
  /** The guests' kernel command lines by runtime class, as far as they are known. */
  readonly commandLines?: ReadonlyMap<string, string> | undefined;
  /** Those of these classes whose /run is too small for images. */
  readonly smallRunClasses?: readonly string[] | undefined;
  /** The classes with a launch record, which proves their entry in `commandLines`. */
  readonly closedClasses?: readonly string[] | undefined;
  /** Those of the installation. */
  readonly network?: NetworkSettings | undefined;
  /** Puts every confidential pod in the service mesh, unless it opts out. */
  readonly mesh?: boolean;
  /** Turns on encrypted logs: public keys, as DER SubjectPublicKeyInfo in base64. */
  readonly logReaders?: readonly string[] | undefined;
  /** Whether `encryptClaims` has already reported each volume that is not encrypted. */
  readonly areClaimsReported?: boolean;
  /** `simulated` of `encryptClaims`. `--strict` treats these volumes as encrypted. */
  readonly simulatedClaims?: readonly string[];
  /** Held Secrets that are not in the files. */
  readonly externalSecrets?: readonly HeldKeys[] | undefined;
  /** Identifies each held value without revealing it, so that a new value gives new pods. */
  readonly heldIds?: ReadonlyMap<string, string> | undefined;
}

/** A container of the input, with its path there. */
export interface InputContainer extends Located<Container> {
  readonly isInit: boolean;
  /** Position in its list. */
  readonly index: number;
  /** False for an init container that runs to completion. */
  readonly keepsRunning: boolean;
}

/**
 * A mutable copy of a pod, without the containers that an earlier run added. Its values come from
 * YAML, so a field may be null or have a wrong type; the accessors of fields.ts validate.
 */
export interface PodDraft extends PodInput {
  /** The object that contains the pod template, such as a StatefulSet. */
  readonly object: Located<Fields>;
  readonly template: Located<PodTemplate>;
  readonly spec: Located<PodSpec>;
  /** The owner's containers. */
  readonly applications: readonly InputContainer[];
  /** The containers that injectors have added so far. */
  readonly own: Map<string, Container>;
  /** The containers that an earlier run added. */
  readonly previous: ReadonlyMap<string, InputContainer>;
  readonly requested: Requested;
  /** An option, or the key of an annotation of this pod, that needs native sidecars. */
  readonly nativeSidecarsFor: string | undefined;
  readonly source: PolicySource;
  readonly findClaim: FindClaim;
  readonly findHeld: FindHeld;
  /** Whether the pod gets a guest policy. Without one, image configurations are unknown. */
  readonly isEnforced: boolean;
  /** Additional initializer settings in the initdata. Other injectors read the named ones. */
  readonly measured: {
    [setting: string]: unknown;
    contents?: PinnedContents;
    modes?: PinnedModes;
    volumes?: VolumeSettings;
    /** Whether the certificate records the ordinal in the hostname. */
    ordinals?: true;
    peerPod?: true;
  };
  /** Outside the mesh, whether the initializer closes the evidence service to applications. */
  blocksEvidencePort?: boolean;
  /** Further entries of the initdata, such as `cdh.toml`. */
  readonly guestFiles: Record<string, string>;
  /** Volumes whose contents stay under the host's control. */
  readonly hostVolumes: HostVolume[];
  /** Changes of behavior that the owner has to know about. */
  readonly warnings: string[];
}

/**
 * Adds one of Witan's containers.
 *
 * @param position `first`: before all init containers. `init`: before the owner's init containers.
 *   `last`: after the main containers, because `kubectl logs` shows the first one by default.
 */
export function addContainer(
  { spec, own, previous }: PodDraft,
  container: Container,
  position: 'first' | 'init' | 'last',
): void {
  const list = position === 'last' ? spec.value.containers : (spec.value.initContainers ??= []);
  const before = previous.get(container.name);
  const index = {
    first: 0,
    init: list.filter(({ name }) => own.has(name)).length,
    last: before?.isInit === false ? before.index : list.length,
  }[position];
  list.splice(index, 0, container);
  own.set(container.name, container);
}

/**
 * Adds a volume, or updates the one that an earlier run added.
 *
 * @throws KubernetesError KUBERNETES_NAME_RESERVED if a volume of the owner has the name
 */
export function addVolume({ spec, previous }: PodDraft, volume: Volume): void {
  const found = optionalList(spec, 'volumes').map(asFields);
  const index = found.findIndex(({ value }) => value['name'] === volume.name);
  const same = found[index];
  if (same !== undefined && previous.size === 0 && !isDeepStrictEqual(same.value, volume)) {
    throw reserved(same, `the volume ${volume.name} that Witan adds`, 'another volume');
  }
  (spec.value.volumes ??= [])[same === undefined ? found.length : index] = volume;
}

/** Appends the mounts that a container does not have yet. */
export function addMounts(container: Container, ...mounts: readonly VolumeMount[]): void {
  const list = (container.volumeMounts ??= []);
  list.push(...mounts.filter((mount) => !list.some((one) => isDeepStrictEqual(one, mount))));
}

/** Appends environment variables. */
export function addVariables(container: Container, values: Readonly<Record<string, string>>): void {
  const added = Object.entries(values).map(([name, value]): EnvVar => ({ name, value }));
  (container.env ??= []).push(...added);
}

/** The error for a name or path that only Witan may use. */
export function reserved({ path }: Located, expected: string, found: string): KubernetesError {
  return new KubernetesError('KUBERNETES_NAME_RESERVED', { path, expected, found });
}
