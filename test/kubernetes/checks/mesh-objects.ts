/** The pods of the mesh test. Their programs use plain HTTP and know nothing of Witan. */

const IMAGE = 'localhost/witan/cli:0.5.0';
const EXIT_ON_TERM = "process.on('SIGTERM', () => process.exit());";
const IDLE = `${EXIT_ON_TERM} setInterval(() => {}, 1000)`;

/** Answers with its hostname. Port 8080 repeats the marker of the request. */
const SERVER = `${EXIT_ON_TERM}
  const answer = (request, response) => response.end(os.hostname());
  http.createServer((request, response) => {
    answer(request, response.setHeader('marker', request.headers.marker ?? ''));
  }).listen(8080);
  http.createServer(answer).listen(8081);`;

/**
 * Prints the answers to requests; its arguments are a URL and a count. The marker is assembled at
 * run time, so that it is in no object or command.
 */
export const REQUEST: string = `
  const [url, count] = process.argv.slice(1);
  const kind = fs.existsSync('/witan/mesh.json') ? 'mesh' : 'plain';
  const headers = { marker: 'payload-of-' + kind };
  const once = () => new Promise((resolve) => {
    const options = { agent: false, headers, signal: AbortSignal.timeout(20000) };
    http.get(url, options, (response) => response.once('data', (data) => resolve(String(data))))
      .on('error', (error) => resolve(error.code));
  });
  (async () => { for (let done = 0; done < count; done += 1) console.log(await once()); })();`;

/** Exits with code 0 once the server has answered. */
const CALL_ONCE = `
  const call = () => http.get('http://server', () => process.exit())
    .on('error', () => setTimeout(call, 1000));
  call();`;

/** Reads every packet of the node from an `AF_PACKET` socket, and reports those with a marker. */
const CAPTURE = `
  const [AF_PACKET, SOCK_RAW, ALL_PROTOCOLS] = [17, 3, 0x0300];
  const signature = { arguments: ['i32', 'i32', 'i32'], return: 'i32' };
  const { socket } = require('node:ffi').dlopen(null, { socket: signature }).functions;
  const descriptor = socket(AF_PACKET, SOCK_RAW, ALL_PROTOCOLS);
  const buffer = Buffer.alloc(1 << 17);
  fs.writeSync(1, 'listening\\n');
  for (;;) {
    const packet = buffer.subarray(0, fs.readSync(descriptor, buffer));
    for (const kind of ['mesh', 'plain']) {
      if (packet.includes('payload-of-' + kind)) fs.writeSync(1, 'found ' + kind + '\\n');
    }
  }`;

function container(script: string, more: object = {}): object {
  return { name: 'app', image: IMAGE, command: ['/usr/local/bin/node', '-e', script], ...more };
}

function template(app: string, spec: object, annotations: object = {}): object {
  const confidential = {
    runtimeClassName: 'kata-qemu-snp',
    securityContext: { runAsUser: 65_532 },
  };
  return { metadata: { labels: { app }, annotations }, spec: { ...confidential, ...spec } };
}

function controller(kind: string, name: string, spec: object, annotations: object = {}): object {
  const selector = { matchLabels: { app: name } };
  return {
    apiVersion: 'apps/v1',
    kind,
    metadata: { name, annotations },
    spec: { selector, ...spec },
  };
}

function service(name: string, spec: object): object {
  const selector = { app: name };
  return { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec: { selector, ...spec } };
}

/** @param calls of the client; they are on its Deployment, so that a change replaces no pod */
export function meshed(calls: string): readonly object[] {
  const ports = [{ name: 'http', containerPort: 8080 }];
  const serving = (probe: object): object => {
    const readinessProbe = { ...probe, periodSeconds: 2, timeoutSeconds: 10 };
    return { containers: [container(SERVER, { ports, readinessProbe })] };
  };
  const server = template('server', serving({ httpGet: { port: 'http' } }));
  const ingress = { 'witan.dev/ingress': '8081/open' };
  const db = template('db', serving({ tcpSocket: { port: 8080 } }), ingress);
  const initContainers = [container(CALL_ONCE, { name: 'wait' })];
  const client = template('client', { initContainers, containers: [container(IDLE)] });
  const once = { restartPolicy: 'Never', containers: [container(CALL_ONCE)] };
  const members = { replicas: 2, serviceName: 'db', podManagementPolicy: 'Parallel' };
  return [
    service('server', { ports: [{ port: 80, targetPort: 'http' }] }),
    service('db', { clusterIP: 'None', ports: [{ port: 8080 }] }),
    controller('Deployment', 'server', { replicas: 2, template: server }),
    controller('StatefulSet', 'db', { ...members, template: db }),
    controller('Deployment', 'client', { template: client }, { 'witan.dev/calls': calls }),
    {
      apiVersion: 'batch/v1',
      kind: 'Job',
      metadata: { name: 'once' },
      spec: { template: template('once', once, { 'witan.dev/calls': 'auto' }) },
    },
  ];
}

/** The same programs outside the mesh. */
export function ordinary(): readonly object[] {
  const pod = (name: string, script: string): object => {
    const metadata = { name, labels: { app: name } };
    return { apiVersion: 'v1', kind: 'Pod', metadata, spec: { containers: [container(script)] } };
  };
  const plain = service('plain', { ports: [{ port: 80, targetPort: 8080 }] });
  return [plain, pod('plain', SERVER), pod('plain-client', IDLE)];
}

/** A capture in the network namespace of every node. */
export function captures(): object {
  const securityContext = { runAsUser: 0, capabilities: { add: ['NET_RAW'] } };
  const containers = [container(CAPTURE, { securityContext })];
  const spec = { hostNetwork: true, terminationGracePeriodSeconds: 1, containers };
  const pods = { metadata: { labels: { app: 'capture' } }, spec };
  return controller('DaemonSet', 'capture', { template: pods });
}
