/**
 * Kata's runtime classes whose pods Witan cannot attest. Any other name passes, because
 * administrators name their own classes; attestation decides about those.
 */
import { KubernetesError, clip } from '../errors.ts';
import { keyPath } from '../fields.ts';
import { isPeerPodClass } from './peer-pods.ts';
import type { ConfidentialPod } from './pods.ts';

const AWS = 'on AWS, the hardware report covers neither the pod VM image nor the initdata';
const GCP = "on GCP, the initdata reaches only Google's vTPM, which the hardware does not attest";

/** Why the pods of a cloud cannot be attested, if a name such as `aws-snp` mentions one. */
export function unsoundCloud(name: string): string | undefined {
  if (/\b(aws|ec2|eks)\b/i.test(name)) return AWS;
  return /\b(gcp|gce|gke)\b/i.test(name) ? GCP : undefined;
}

/** Names without `kata-` and `-runtime-rs`, each with what such a class runs. */
const UNSUPPORTED: readonly (readonly [RegExp, string])[] = [
  [/^qemu-se$/, 'IBM Secure Execution guests'],
  [/^qemu-cca$/, 'Arm CCA guests'],
  [/^cc-isolation$/, "AKS's own confidential guests"],
  [
    /^(qemu(-coco-dev|-nvidia-[cg]pu)?|clh(-azure)?|fc|dragonball|(mshv-)?vm-isolation)$/,
    'virtual machines that are not confidential',
  ],
];

/** What a runtime class runs, if that is known to be something that Witan cannot attest. */
export function unsupportedGuests(runtimeClass: string): string | undefined {
  const reason = isPeerPodClass(runtimeClass) ? unsoundCloud(runtimeClass) : undefined;
  if (reason !== undefined) return `peer pods that cannot be attested: ${reason}`;
  const name = /^kata-(.*?)(?:-runtime-rs)?$/.exec(runtimeClass)?.[1] ?? '';
  return UNSUPPORTED.find(([pattern]) => pattern.test(name))?.[1];
}

/** For real hardware. @throws KubernetesError KUBERNETES_RUNTIME_CLASS_UNSUPPORTED */
export function checkRuntimeClass({ runtimeClass, spec }: ConfidentialPod): void {
  const guests = unsupportedGuests(runtimeClass);
  if (guests === undefined) return;
  throw new KubernetesError('KUBERNETES_RUNTIME_CLASS_UNSUPPORTED', {
    path: keyPath(spec.path, 'runtimeClassName'),
    expected:
      'kata-qemu-snp or kata-qemu-tdx, or their -runtime-rs or NVIDIA GPU variants; ' +
      'on Azure, kata-remote',
    found: `${clip(runtimeClass)}, which runs ${guests}`,
  });
}
