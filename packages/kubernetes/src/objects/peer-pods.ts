/**
 * Peer pods: Kata's `remote` hypervisor asks cloud-api-adaptor for an Azure confidential VM, in
 * which a forwarder passes the host's requests on to the agent.
 */
import { KubernetesError } from '../errors.ts';

export const PEER_POD_CLASS = 'kata-remote';

/** Makes Witan's programs take their evidence from the VM's attestation service. */
export const PLATFORM_VARIABLE = { name: 'WITAN_PLATFORM', value: 'azure' } as const;

/** Tells the guest components' files of an earlier run from those of the pod's owner. */
export const GENERATED_HEADER = '# Written by witan generate.\n';

/** A file that the initdata lacks is taken from the VM's user data, which is not measured. */
export const PEER_POD_TEXTS: Readonly<Record<string, string>> = {
  'aa.toml': GENERATED_HEADER,
  'cdh.toml': `${GENERATED_HEADER}[kbc]\nname = "offline_fs_kbc"\nurl = ""\n`,
};

/**
 * Azure takes 64 KiB of user data in base64, or 48 KiB. The adaptor needs up to 12 KiB of that for
 * registry credentials, and about 4 KiB for the forwarder's settings and certificates.
 */
const ANNOTATION_CHARACTERS_MAX: number = (48 - 12 - 4) * 1024;

/** Whether the pods of a runtime class are peer pods. */
export function isPeerPodClass(runtimeClass: unknown): boolean {
  return typeof runtimeClass === 'string' && `${runtimeClass}-`.startsWith(`${PEER_POD_CLASS}-`);
}

/** @throws KubernetesError KUBERNETES_INITDATA_TOO_LARGE */
export function checkUserDataSize(annotation: string, path: string): void {
  if (annotation.length <= ANNOTATION_CHARACTERS_MAX) return;
  const expected = `at most ${ANNOTATION_CHARACTERS_MAX} characters, to fit into Azure's user data`;
  const fields = { path, expected, found: annotation.length };
  throw new KubernetesError('KUBERNETES_INITDATA_TOO_LARGE', fields);
}
