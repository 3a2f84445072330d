/** What a user must know who applies the output of `generate` with another tool. */
import type { TransformedDeployment } from '@witan/kubernetes';
import { SIMULATED_KEYS } from '../../workspace/file-names.ts';
import type { ReferenceValuesFile } from '../../reference-values/reference-values-file.ts';
import type { FormerManifest } from '../../manifests/former-manifest.ts';
import { importNotes } from '../held-secrets.ts';

/** Who applies the output. */
export interface ApplyOptions {
  /** `witan deploy` and `witan helm` take care of all this themselves. */
  readonly isApplied?: boolean;
  readonly isPostRenderer?: boolean;
}

const RELEASE_KEEPS_VALUES =
  "Helm stores the chart's files and values in the release's Secret, where the host reads them. " +
  'Give held keys only a placeholder there, or use witan helm, which stores no held value';

export function applyNotes(
  { workloads }: TransformedDeployment,
  { simulated, coordinatorEndpoints }: ReferenceValuesFile,
  former: FormerManifest | undefined,
  { isApplied = false, isPostRenderer = false }: ApplyOptions,
): readonly string[] {
  if (isApplied) return [];
  const placed = workloads.map((one) => {
    const [kind = '', namespace = '', name = ''] = one.object.split(/[ /]/);
    return { ...one, kind, namespace, objectName: name };
  });
  const home = coordinatorEndpoints[0]?.split('.')[1];
  const others = new Set(placed.map(({ namespace }) => namespace).filter((one) => one !== home));
  const secrets = [...(simulated === undefined ? [] : others)].map(
    (namespace) =>
      `pods in ${namespace} need the Secret ${simulated?.secretName}: ` +
      `kubectl apply --namespace ${namespace} -f ${SIMULATED_KEYS}`,
  );
  const strategies = placed
    .filter(({ kind, encryptedVolumes }) => kind === 'Deployment' && encryptedVolumes.length > 0)
    .filter(({ name }) => !('encryptedVolumes' in (former?.workloads[name] ?? {})))
    .map(
      ({ object, namespace, objectName }) =>
        `${object}: if it exists with rolling updates, a server-side apply fails until you run ` +
        `kubectl patch deployment/${objectName} --namespace ${namespace} --type=merge --patch ` +
        `'{"spec":{"strategy":{"type":"Recreate","rollingUpdate":null}}}'`,
    );
  const holds = workloads.some(({ importedSecrets }) =>
    importedSecrets.some((one) => one.includes('/')),
  );
  return [
    ...importNotes(workloads),
    ...secrets,
    ...strategies,
    ...(isPostRenderer && holds ? [RELEASE_KEEPS_VALUES] : []),
  ];
}
