/** Adds the sidecar that encrypts the output of the containers that `witan.dev/logs` omits. */
import type { LogSettings } from '@witan/manifest';
import { LOGS_NAME, OUTPUT_PATH, OUTPUT_VOLUME } from '../objects/names.ts';
import { annotation } from '../annotations.ts';
import { readAmounts } from '../objects/own-resources.ts';
import { initializerContainer } from './initializer.ts';
import { addContainer, type Injector, type PodDraft } from './injector.ts';
import { hasEncryptedLog } from './launcher.ts';
import type { Size } from './resources.ts';

const RESOURCES = annotation('witan.dev/logs-resources', readAmounts);
const SIZE: Size = {
  requests: { cpu: '10m', memory: '48Mi' },
  limits: { cpu: '500m', memory: '192Mi' },
};

/** No annotation names a reader, because a chart's author could then add one. */
export const encryptedLogs: Injector = {
  annotations: [RESOURCES],
  containers: { [LOGS_NAME]: 'initializer' },
  inject,
};

function inject(pod: PodDraft): void {
  const names = pod.applications.map(({ value }) => value.name);
  const containers = names.filter((name) => hasEncryptedLog(pod, name));
  if (containers.length === 0) return;
  const logs: LogSettings = { readers: pod.settings.logReaders ?? [], containers };
  pod.measured['logs'] = logs;
  const sidecar = initializerContainer(pod, LOGS_NAME, SIZE, RESOURCES);
  sidecar.restartPolicy = 'Always';
  sidecar.env = [{ name: 'WITAN_LOGS', value: 'true' }];
  sidecar.volumeMounts = [{ name: OUTPUT_VOLUME, mountPath: OUTPUT_PATH, readOnly: true }];
  // It loads while the initializer works, and the kubelet stops it after the applications.
  addContainer(pod, sidecar, 'first');
}
