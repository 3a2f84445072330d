/**
 * Adds the sidecar that renews the initializer's output and serves the SPIFFE Workload API on a
 * socket in the shared volume.
 */
import { annotation, type Annotation } from '../annotations.ts';
import { asFields, optionalList, asSwitch, type Fields, type Located } from '../fields.ts';
import { VARIABLES_PREFIX } from '../launcher/placeholders.ts';
import { INITIALIZER_NAME, OUTPUT_PATH, RENEWER_NAME } from '../objects/names.ts';
import { readAmounts } from '../objects/own-resources.ts';
import { mapIn, textIn } from '../objects/pods.ts';
import type { FindContents } from '../policy/contents.ts';
import { CONTENTS_DIRECTORY, initializerContainer } from './initializer.ts';
import { addContainer, addMounts, addVariables, type Injector, type PodDraft } from './injector.ts';
import { hasNativeSidecars } from './native-sidecars.ts';
import type { Size } from './resources.ts';
import { importedFiles } from './volumes/pinned-contents.ts';
import type { Container } from '../objects/api-types.ts';

/** The Workload API's socket, and the file that says that it serves a certificate. */
export const SOCKET: string = `${OUTPUT_PATH}/workload-api.sock`;
export const READY_FILE: string = `${OUTPUT_PATH}/ready`;
/** The environment variable that the SPIFFE standard defines for clients. */
const SOCKET_VARIABLE = 'SPIFFE_ENDPOINT_SOCKET';

/** Whether a long-running pod gets the renewer. Default: unless it runs its own. */
export const RENEWER: Annotation<boolean> = annotation('witan.dev/renewer', asSwitch);
const RESOURCES = annotation('witan.dev/renewer-resources', readAmounts);

/** Adds the renewer, and points the containers that run beside it to its socket. */
export const renewer: Injector = {
  annotations: [RENEWER, RESOURCES],
  containers: { [RENEWER_NAME]: 'initializer' },
  inject,
};

function inject(pod: PodDraft): void {
  const isNative = hasNativeSidecars(pod);
  if (!needsRenewer(pod, isNative)) return;
  const container = initializerContainer(pod, RENEWER_NAME, renewerSize(pod, isNative), RESOURCES);
  addVariables(container, {
    WITAN_RENEW: 'only',
    WITAN_WORKLOAD_API: SOCKET,
    WITAN_READY_FILE: READY_FILE,
  });
  for (const name of importedFiles(pod.measured.contents).keys()) {
    // A probe must get the same variables as the process that it checks.
    if (name.startsWith(VARIABLES_PREFIX)) continue;
    addMounts(container, { name, mountPath: `${CONTENTS_DIRECTORY}/${name}` });
  }
  if (isNative) addNative(pod, container);
  else addContainer(pod, container, 'last');
  for (const application of pod.applications.filter(({ keepsRunning }) => keepsRunning)) {
    if (variableNames(application, pod.source.contents).includes(SOCKET_VARIABLE)) continue;
    addVariables(application.value, { [SOCKET_VARIABLE]: `unix://${SOCKET}` });
  }
}

function renewerSize({ source }: PodDraft, isNative: boolean): Size {
  // All of a meshed pod's traffic passes through the renewer, which has one thread.
  if (source.isMeshed) {
    return { requests: { cpu: '100m', memory: '128Mi' }, limits: { cpu: '1', memory: '512Mi' } };
  }
  const limits = { cpu: isNative ? '500m' : '50m', memory: '192Mi' };
  return { requests: { cpu: '10m', memory: '64Mi' }, limits };
}

/**
 * The kubelet starts one init container per poll, once a second. If the renewer comes first, it
 * loads while the kubelet waits anyway, and the initializer holds back the application until the
 * socket serves a certificate. In the mesh, the initializer has to load the firewall first.
 */
function addNative(pod: PodDraft, container: Container): void {
  const initializer = pod.own.get(INITIALIZER_NAME);
  const isFirst = initializer !== undefined && !pod.source.isMeshed;
  container.restartPolicy = 'Always';
  if (isFirst) addVariables(initializer, { WITAN_WAIT_FOR: `${SOCKET},${READY_FILE}` });
  addContainer(pod, container, isFirst ? 'first' : 'init');
}

/**
 * An ordinary container would keep a Job from completing, and a pod that runs
 * `witan-initializer --renew` itself needs no second renewer.
 */
function needsRenewer(pod: PodDraft, isNative: boolean): boolean {
  const { spec, requested, previous, applications } = pod;
  if (pod.source.isMeshed) return true;
  if (!isNative && (spec.value.restartPolicy || 'Always') !== 'Always') return false;
  return requested(RENEWER) ?? (previous.has(RENEWER_NAME) || !applications.some(runsRenewal));
}

/** Other programs have a `--renew` option too, so the option alone proves nothing. */
export function runsRenewal(container: Located<Fields>): boolean {
  const variables = new Map(
    optionalList(container, 'env')
      .map(asFields)
      .map(({ value }) => [value['name'], value['value']]),
  );
  const renewal = variables.get('WITAN_RENEW');
  if (renewal === 'true' || renewal === 'only') return true;
  const line = ['command', 'args']
    .flatMap((key) => optionalList(container, key).map(({ value }) => String(value)))
    .join(' ');
  const isInitializer =
    variables.has('WITAN_INITDATA') || /witan-initializer|(^|\s)--initdata[\s=]/.test(line);
  return isInitializer && /(^|\s)--renew(-only)?(\s|$)/.test(line);
}

/** The environment variables that the owner sets through `env` or `envFrom`. */
export function variableNames(
  container: Located<Fields>,
  contents: FindContents,
): readonly unknown[] {
  const inObjects = optionalList(container, 'envFrom').flatMap((item) => {
    const entry = asFields(item);
    const prefix = textIn(entry, 'prefix') ?? '';
    return (['ConfigMap', 'Secret'] as const).flatMap((kind) => {
      const reference = mapIn(entry, kind === 'ConfigMap' ? 'configMapRef' : 'secretRef');
      const found = contents(kind, textIn(reference, 'name') ?? '', 'envFrom');
      return [...(found?.keys() ?? [])].map((key) => prefix + key);
    });
  });
  const listed = optionalList(container, 'env').map((item) => asFields(item).value['name']);
  return [...listed, ...inObjects];
}
