/**
 * Scheduled backups. The job is an ordinary pod and needs no key: a backup is sealed, and owners
 * verify it before they restore it.
 */
import type { Fields } from '../fields.ts';
import type { Explained } from './document.ts';
import { GRPC_PORT, type InstallSettings } from './settings.ts';

/** The default volume holds that many backups of a state of 100 MiB. */
export const BACKUPS_KEPT = 16;
const USER = 65_532;

/** Where the job runs, and the size of its volume. */
type Place = Pick<InstallSettings, 'name' | 'namespace' | 'storage' | 'storageClass' | 'placement'>;

/** What the job runs, and whom it trusts. */
interface BackupJob {
  /** The CLI's image. */
  readonly image: string;
  /** The reference values of the Coordinators. */
  readonly coordinators: readonly unknown[];
}

/** For Coordinators that have no disks. @param hostData the digest of their initdata */
export function backupObjects(settings: InstallSettings, hostData: string): readonly Explained[] {
  const { backups } = settings;
  if (backups === undefined) return [];
  const coordinators = backups.coordinators.map((values) => ({ ...values, initData: hostData }));
  return backupSchedule(settings, { ...backups, coordinators });
}

/** The claim, the ConfigMap and the CronJob, all named `NAME-backups`. */
export function backupSchedule(
  settings: Place,
  { image, coordinators }: BackupJob,
): readonly Explained[] {
  const { namespace, storage, storageClass } = settings;
  // Without the Coordinators' labels, so that deleting by label keeps the backups.
  const metadata = { name: `${settings.name}-backups`, namespace };
  const claim = {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { ...metadata, annotations: { 'helm.sh/resource-policy': 'keep' } },
    spec: {
      accessModes: ['ReadWriteOnce'],
      ...(storageClass !== undefined && { storageClassName: storageClass }),
      resources: { requests: { storage } },
    },
  };
  const data = { 'values.json': JSON.stringify({ coordinators }) };
  const template = { spec: podSpec(settings, image, metadata.name) };
  const spec = {
    schedule: '17 * * * *',
    concurrencyPolicy: 'Replace',
    jobTemplate: { spec: { backoffLimit: 3, template } },
  };
  return [
    { about: 'The only copy of the state that outlives the replicas.', object: claim },
    {
      about: 'The Coordinators from which the job accepts a backup.',
      object: { apiVersion: 'v1', kind: 'ConfigMap', metadata, data },
    },
    {
      about: 'Saves an encrypted backup every hour. Alert on its failures.',
      object: { apiVersion: 'batch/v1', kind: 'CronJob', metadata, spec },
    },
  ];
}

function podSpec(settings: Place, image: string, name: string): Fields {
  const container = {
    name: 'backup',
    image,
    imagePullPolicy: 'IfNotPresent',
    args: [
      'backup',
      'save',
      '/backups/$(POD_NAME).backup',
      `--keep=${BACKUPS_KEPT}`,
      `--endpoint=${settings.name}:${GRPC_PORT}`,
      '--reference-values=/trust/values.json',
      '--config-dir=/state/witan',
      '--timeout=120',
    ],
    env: [{ name: 'POD_NAME', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }],
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
    volumeMounts: [
      { name: 'backups', mountPath: '/backups' },
      { name: 'trust', mountPath: '/trust', readOnly: true },
      { name: 'state', mountPath: '/state' },
    ],
  };
  return {
    ...settings.placement,
    restartPolicy: 'Never',
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    securityContext: {
      runAsNonRoot: true,
      fsGroup: USER,
      seccompProfile: { type: 'RuntimeDefault' },
    },
    containers: [container],
    volumes: [
      { name: 'backups', persistentVolumeClaim: { claimName: name } },
      { name: 'trust', configMap: { name } },
      { name: 'state', emptyDir: {} },
    ],
  };
}
