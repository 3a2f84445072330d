/** How the containers of CRI-O 1.37 with its default configuration differ from containerd's. */
import { field, invalid, type Fields, type Located } from '../../fields.ts';
import { mapIn } from '../../objects/pods.ts';
import type { ContainerPolicy } from '../document.ts';
import type { PolicySource } from '../subject.ts';
import { DEFAULT_PATH, TERMINAL } from './environment.ts';

/** CRI-O's `default_capabilities`, sorted. */
export const CRI_O_CAPABILITIES: readonly string[] = [
  'CHOWN',
  'DAC_OVERRIDE',
  'FOWNER',
  'FSETID',
  'KILL',
  'NET_BIND_SERVICE',
  'SETGID',
  'SETPCAP',
  'SETUID',
];

/** Name of the empty file that CRI-O mounts in /run. */
export const MARKER_FILE = '.containerenv';

/** CRI-O applies nothing of the pod's security context to the sandbox, and masks no paths. */
export const CRI_O_SANDBOX: Partial<ContainerPolicy> = {
  environment: [DEFAULT_PATH, TERMINAL],
  uid: 0,
  gids: [0],
  moreGroups: [],
  capabilities: CRI_O_CAPABILITIES,
  noNewPrivileges: false,
  unmasked: true,
  mounts: {},
};

/**
 * Through a process of the sandbox, a container could reach its writable /proc/sys.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID
 */
export function refuseSharedProcesses({ spec, isMeshed }: PolicySource): void {
  const found = field(spec, 'shareProcessNamespace');
  if (isMeshed === true && found?.value === true)
    throw invalid(found, 'false in the mesh with CRI-O');
}

/**
 * CRI-O gives a privileged container inheritable and ambient capabilities, which the rules refuse.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID
 */
export function refusePrivileged(container: Located<Fields>): void {
  const { path, value } = mapIn(container, 'securityContext');
  if (value['privileged'] !== true) return;
  const expected = 'no privileged container and no encrypted volume with CRI-O';
  throw invalid({ path, value: 'a privileged container' }, expected);
}
