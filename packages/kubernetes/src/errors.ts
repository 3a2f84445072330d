/**
 * Errors of this package. Each gives the location in the YAML (`path`, starting with the document's
 * number, kind and name), the expected value and the found value (I10).
 */
import { CodedError, type FieldValue } from '@witan/core';

const ERRORS = {
  KUBERNETES_TOO_LARGE: 'the deployment is too large; generate from fewer files at once',
  KUBERNETES_TOO_MANY_DOCUMENTS:
    'the deployment has too many documents; generate from fewer files at once',
  KUBERNETES_YAML_INVALID: 'the file is not valid YAML',
  KUBERNETES_YAML_AMBIGUOUS:
    'kubectl would parse this YAML differently from other programs; rewrite it as shown in expected',
  KUBERNETES_SECRET_NOT_HELD:
    'Witan cannot hold a Secret that is used this way; change the use, or do not mark this key as held',
  KUBERNETES_SECRET_KEYS_UNKNOWN:
    'a pod uses all keys of a Secret that is not in the files; import them with witan secret set, or list them in the configuration file',
  KUBERNETES_WRITES_LOST:
    'a confidential pod would lose everything that it writes to a volume; change the volume, or accept the loss with --allow-lost-writes',
  KUBERNETES_YAML_ALIAS:
    'the document is too large once its aliases are expanded; write the pod without aliases',
  KUBERNETES_KEY_BROKER_MISSING:
    'the pod needs the key broker, whose address is unknown; install the Coordinators with --key-broker, or pass --key-broker NAME:PORT to generate',
  KUBERNETES_KIND_UNSUPPORTED:
    'this kind requests confidential pods without a standard pod template; use a kind with a pod template, or remove the object',
  KUBERNETES_OPERATOR_PODS:
    'Witan cannot protect pods that an operator creates; run the program without its operator, or accept the resource in the configuration file (docs/deploy/operators.md)',
  KUBERNETES_FIELD_MISSING: 'a required field is missing',
  KUBERNETES_FIELD_WRONG_TYPE:
    'a field has the wrong type; quote strings that look like numbers or booleans',
  KUBERNETES_FIELD_INVALID: 'a field or annotation has an invalid value',
  KUBERNETES_NAME_DUPLICATE:
    'two workloads have the same name; rename one with the annotation witan.dev/workload',
  KUBERNETES_NAME_RESERVED: 'the name or path is reserved for Witan; rename it',
  KUBERNETES_IMAGE_NOT_PINNED:
    'an image of a confidential pod is not pinned by its digest; look up the tag in its registry with --resolve-tags, or write the image as name@sha256:DIGEST',
  KUBERNETES_NO_WORKLOAD:
    'the deployment has no confidential pod; set runtimeClassName to one that starts with kata-, or select pods with --all or --selector and name their --runtime-class',
  KUBERNETES_RUNTIME_CLASS_UNSUPPORTED:
    'Witan cannot attest pods of this runtime class; use an SEV-SNP or TDX class, or remove the pod from the input',
  KUBERNETES_INITDATA_TOO_LARGE:
    "the pod's initdata exceeds the annotation size limit; shrink the pod specification, for example with a ConfigMap",
  KUBERNETES_EDIT_UNSAFE:
    'cannot edit this YAML without changing other values; write the pod in plain block YAML',
  KUBERNETES_CONTENT_UNKNOWN:
    'a mounted ConfigMap or Secret is not in the input files; add it to the files, or list the volume in the annotation witan.dev/changing',
  KUBERNETES_IMAGE_UNKNOWN:
    'an image is missing from the image configurations file; add the image to the file, or omit --image-configurations to query the registries (only --no-policy generates pods without a policy)',
  KUBERNETES_POLICY_IMPOSSIBLE: 'the guest policy cannot enforce this value',
} as const;

/** Error codes for deployments. */
export type KubernetesErrorCode = keyof typeof ERRORS;

/** Fields of every error of this package. */
export interface KubernetesErrorFields {
  /** Place in the YAML, for example `document 2 (Deployment api): spec.template.spec`. */
  readonly path: string;
  readonly expected: FieldValue;
  readonly found: FieldValue;
}

/** An invalid or unsupported deployment. */
export class KubernetesError extends CodedError<KubernetesErrorCode> {
  constructor(code: KubernetesErrorCode, fields: KubernetesErrorFields, cause?: unknown) {
    super(code, ERRORS[code], { fields: { ...fields }, cause });
  }
}

/** Cuts a found value to a length that fits on a line. */
export function clip(text: string): string {
  return text.length <= 80 ? text : `${text.slice(0, 77)}...`;
}
