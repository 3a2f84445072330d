/**
 * Adds the sidecar that renews the initializer's output and serves the SPIFFE Workload API on a
 * socket in the shared volume.
 */
import { asFields, optionalList, type Fields, type Located } from '../fields.ts';
import { OUTPUT_PATH, RENEWER_NAME } from '../names.ts';
import { mapIn, textIn } from '../pods.ts';
import type { FindContents } from '../policy/contents.ts';
import { ownImage } from '../policy/own-images.ts';
import { initializerContainer } from './initializer.ts';
import { addContainer, addVariables, type Injector, type PodDraft } from './injector.ts';
import { hasNativeSidecars } from './native-sidecars.ts';

const SOCKET = `${OUTPUT_PATH}/workload-api.sock`;
/** The environment variable that the SPIFFE standard defines for clients. */
const SOCKET_VARIABLE = 'SPIFFE_ENDPOINT_SOCKET';
/** Exits once the socket accepts a connection, or with code 1 after a minute. */
const WAIT_FOR_SOCKET =
  `const poll = () => net.connect('${SOCKET}', () => process.exit(0))` +
  ".on('error', () => process.uptime() < 60 ? setTimeout(poll, 25) : process.exit(1)); poll()";

/** Adds the renewer, and points the containers that run beside it to its socket. */
export const renewer: Injector = { containers: { [RENEWER_NAME]: 'initializer' }, inject };

function inject(pod: PodDraft): void {
  const isNative = hasNativeSidecars(pod);
  if (!needsRenewer(pod, isNative)) return;
  const container = initializerContainer(pod, RENEWER_NAME, 'renewer');
  addVariables(container, {
    WITAN_RENEW: 'only',
    WITAN_WORKLOAD_API: SOCKET,
    WITAN_READY_FILE: `${OUTPUT_PATH}/ready`,
  });
  if (isNative) {
    container.restartPolicy = 'Always';
    // The kubelet starts the next container when the hook ends. A startup probe would have the same
    // effect, but runs only once a second.
    const command = [...ownImage('initializer').entrypoint.slice(0, 1), '-e', WAIT_FOR_SOCKET];
    container.lifecycle = { postStart: { exec: { command } } };
  }
  addContainer(pod, container, isNative ? 'init' : 'last');
  for (const application of pod.applications.filter(({ keepsRunning }) => keepsRunning)) {
    if (variableNames(application, pod.source.contents).includes(SOCKET_VARIABLE)) continue;
    addVariables(application.value, { [SOCKET_VARIABLE]: `unix://${SOCKET}` });
  }
}

/**
 * An ordinary container would keep a Job from completing, and a pod that runs
 * `witan-initializer --renew` itself needs no second renewer.
 */
function needsRenewer(pod: PodDraft, isNative: boolean): boolean {
  const { spec, wishes, previous, applications } = pod;
  if (wishes.mesh !== undefined) return true;
  if (!isNative && (spec.value.restartPolicy || 'Always') !== 'Always') return false;
  return wishes.renewer ?? (previous.has(RENEWER_NAME) || !applications.some(runsRenewal));
}

/** Other programs have a `--renew` option too, so the option alone proves nothing. */
function runsRenewal(container: Located<Fields>): boolean {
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
      const found = contents(kind, textIn(reference, 'name') ?? '', 'environment');
      return [...(found?.keys() ?? [])].map((key) => prefix + key);
    });
  });
  const listed = optionalList(container, 'env').map((item) => asFields(item).value['name']);
  return [...listed, ...inObjects];
}
