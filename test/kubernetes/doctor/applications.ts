/** The two applications that the faults break: a Deployment, and a StatefulSet in the mesh. */
import { podSpec } from '../checks/deploy-checks.ts';

/** A file in /faults makes it misbehave, also after a restart, until the pod is replaced. */
const PROGRAM = `
process.on('SIGTERM', () => process.exit());
const has = (name) => fs.existsSync('/faults/' + name);
const check = () => {
  if (has('crash')) { console.log('the index is corrupt'); process.exit(7); }
  for (const kept = []; has('memory'); ) kept.push(Buffer.alloc(2 ** 24, 1));
};
check();
setInterval(check, 500);
http.createServer((_, answer) => answer.writeHead(has('probe') ? 503 : 200).end()).listen(8080);`;

function controller(kind: string, name: string, pod: object, more: object = {}): object {
  const labels = { app: name };
  const template = { metadata: { labels }, spec: { ...pod, terminationGracePeriodSeconds: 1 } };
  const spec = { replicas: 1, selector: { matchLabels: labels }, template, ...more };
  return { apiVersion: 'apps/v1', kind, metadata: { name }, spec };
}

function listOf(...objects: readonly object[]): string {
  const items = objects.map((one) => ({ apiVersion: 'v1', ...one }));
  return JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
}

/** The objects of the application `web`. */
export function web(version: string): string {
  const pod = podSpec(PROGRAM) as { readonly containers: readonly object[] };
  const volumes = [
    { name: 'faults', emptyDir: {} },
    { name: 'settings', configMap: { name: 'settings' } },
    { name: 'login', secret: { secretName: 'login' } },
  ];
  const containers = pod.containers.map((one) => ({
    ...one,
    env: [
      { name: 'VERSION', value: version },
      { name: 'TOKEN', valueFrom: { secretKeyRef: { name: 'token', key: 'token' } } },
    ],
    resources: { limits: { memory: '128Mi' } },
    readinessProbe: { httpGet: { port: 8080 }, periodSeconds: 1, timeoutSeconds: 5 },
    volumeMounts: volumes.map(({ name }) => ({ name, mountPath: `/${name}` })),
  }));
  const held = { name: 'login', annotations: { 'witan.dev/held': 'true' } };
  return listOf(
    { kind: 'ServiceAccount', metadata: { name: 'web' } },
    { kind: 'ConfigMap', metadata: { name: 'settings' }, data: { colour: 'blue' } },
    { kind: 'Secret', metadata: { name: 'token' }, stringData: { token: 'not-confidential' } },
    { kind: 'Secret', metadata: held, stringData: { password: PASSWORD } },
    controller('Deployment', 'web', { ...pod, containers, volumes, serviceAccountName: 'web' }),
  );
}

/** The value of its held Secret. */
export const PASSWORD: string = 'correct-horse-battery';

/** The objects of the application `db`. */
export const DB: string = listOf(
  {
    kind: 'Service',
    metadata: { name: 'db' },
    spec: { clusterIP: 'None', selector: { app: 'db' }, ports: [{ port: 8080 }] },
  },
  controller('StatefulSet', 'db', podSpec(PROGRAM), { serviceName: 'db' }),
);
