import type { ImageConfiguration } from '@witan/oci';
import type { Fields, Located } from '../fields.ts';
import type { ContainerRuntime } from '../container-runtimes.ts';
import type { FindContents } from './contents.ts';

/** Everything about a pod that its policy depends on. */
export interface PolicySource {
  /** Kind of the object that makes the pods. */
  readonly kind: string;
  /** Its name, or the `generateName` prefix. */
  readonly name: string;
  /** Whether the API server appends a suffix to the name. */
  readonly isNameGenerated: boolean;
  /** Whether its pods are those of an indexed Job. */
  readonly isIndexed?: boolean;
  /** Undefined where the object names none, so that kubectl apply decides. */
  readonly namespace: string | undefined;
  readonly spec: Located<Fields>;
  readonly labels: Fields;
  readonly annotations: Fields;
  /** @throws KubernetesError for an image that was not read */
  readonly imageOf: (reference: Located) => ImageConfiguration;
  readonly contents: FindContents;
  /** Containers whose output may leave the guest. */
  readonly logs: ReadonlySet<string>;
  /** Names of the containers that Witan adds. */
  readonly injected?: ReadonlySet<string>;
  /** Whether the pod is in the service mesh. */
  readonly isMeshed?: boolean;
  /** That of the nodes. Default: containerd. */
  readonly containerRuntime?: ContainerRuntime | undefined;
  /** The domain that `setHostnameAsFQDN` gives the hostname of a pod in the mesh. */
  readonly domain?: string | undefined;
  /** Volumes that may change while the pod runs. */
  readonly changing: ReadonlySet<string>;
}
