/**
 * Builds a pod's initdata: the policy, and the settings that the initializer needs before it
 * contacts a Coordinator. @witan/manifest defines the format.
 */
import { createHash } from 'node:crypto';
import { sha256Hex, type Sha256Hex } from '@witan/core';
import {
  AGENT_POLICY_ENTRY,
  literalJson,
  POLICY_ENTRY,
  SETTINGS_ENTRY,
  writeInitdata,
  type Checkpoint,
  type FirstOwnersJson,
} from '@witan/manifest';
import { canonicalJson } from './canonical-json.ts';
import { KubernetesError } from './errors.ts';
import { INITDATA_ANNOTATION_CHARACTERS_MAX } from './limits.ts';
import { RULES } from './policy/gen/rules.ts';
import { createSharedGzip } from './shared-gzip.ts';

export { INITDATA_ANNOTATION } from '@witan/manifest';

/** The initializer's settings for the Coordinators; measured, so the host cannot change them. */
export interface CoordinatorSettings {
  /** `host:port` of Services or replicas. Addresses carry no trust. */
  readonly endpoints: readonly string[];
  /** Reference values of the Coordinators, as in the manifest. Absent if there are `approvers`. */
  readonly referenceValues?: readonly unknown[];
  /** Owners whose signatures, or whose successors' signatures, approve Coordinator builds. */
  readonly approvers?: FirstOwnersJson;
  /** Only this manifest and its successors approve builds. */
  readonly checkpoint?: Checkpoint;
  /** The cluster's epoch at the checkpoint. Older initializers ignore it. */
  readonly checkpointEpoch?: number;
  /** With `approvers`: the roots of simulated hardware whose endorsements may be fetched. */
  readonly developmentRoots?: readonly string[];
  /** Owners who must have approved the cluster's first manifest (I12). */
  readonly firstOwners?: FirstOwnersJson;
  /** The only cluster to accept, in hex. */
  readonly clusterId?: string;
  /** Root certificate to pin, PEM, for a deployment that exists already. */
  readonly rootCertificatePem?: string;
}

/** The entries of a pod's initdata other than the initializer's settings. */
export interface PodTexts {
  /** Human-readable description of what may run in the pod. */
  readonly policy: string;
  /** The policy that the guest agent enforces; undefined if the images are unknown. */
  readonly agentPolicy: string | undefined;
  /** Files for other guest components, by name. */
  readonly others?: Readonly<Record<string, string>>;
}

/** The exact bytes of a pod's initdata. @param settings for Witan's program in the pod */
export function podInitdata(
  { policy, agentPolicy, others = {} }: PodTexts,
  settings: Readonly<Record<string, unknown>>,
): Uint8Array {
  return writeInitdata({
    ...others,
    ...(agentPolicy === undefined ? {} : { [AGENT_POLICY_ENTRY]: agentPolicy }),
    [POLICY_ENTRY]: literalJson(policy),
    [SETTINGS_ENTRY]: literalJson(canonicalJson({ apiVersion: 'witan.dev/v1', ...settings })),
  });
}

/** Every policy begins with the same rules, and most documents with their policy. */
const gzip = createSharedGzip(
  writeInitdata({ [AGENT_POLICY_ENTRY]: RULES }).subarray(0, -"'''\n".length),
);

/** HOST_DATA of a pod with this initdata. */
export function hostDataOf(initdata: Uint8Array): Sha256Hex {
  return sha256Hex(createHash('sha256').update(initdata).digest('hex'));
}

/**
 * The annotation's value: base64 of the gzip-compressed bytes.
 *
 * @param path place of the pod, for the error
 * @throws KubernetesError KUBERNETES_INITDATA_TOO_LARGE
 */
export function initdataAnnotation(initdata: Uint8Array, path: string): string {
  const value = Buffer.from(gzip(initdata)).toString('base64');
  if (value.length > INITDATA_ANNOTATION_CHARACTERS_MAX) {
    throw new KubernetesError('KUBERNETES_INITDATA_TOO_LARGE', {
      path,
      expected: INITDATA_ANNOTATION_CHARACTERS_MAX,
      found: value.length,
    });
  }
  return value;
}
