/**
 * A `kubectl` for the PATH of a test, which knows pods on this machine's loopback. As with the real
 * one, a port-forward stays with the pod that it was started for.
 */
import { chmod, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

const SCRIPT = `#!${process.execPath}
const { appendFileSync, readFileSync } = require('node:fs');
const { connect, createServer } = require('node:net');
const { join } = require('node:path');
const argv = process.argv.slice(2);
const state = JSON.parse(readFileSync(join(__dirname, 'state.json'), 'utf8'));
const { pods, runtime = '', refuses = {}, live = [], kubeContext = '', namespace = '' } = state;
const line = argv.join(' ');
const refused = Object.keys(refuses).find((pattern) => new RegExp('^' + pattern).test(line));
const fails = state.fails || refuses[refused];
appendFileSync(join(__dirname, 'calls'), process.pid + ' ' + argv.join(' ') + '\\n');
if (fails) {
  console.error('Warning: a warning\\n' + fails);
  process.exit(1);
} else if (argv[0] === 'config') {
  console.log(argv[1] === 'view' ? namespace : kubeContext);
} else if (argv[0] === 'version') {
  const clientVersion = { gitVersion: 'v1.28.0' };
  const serverVersion = { gitVersion: 'v1.34.3-eks' };
  console.log(JSON.stringify({ clientVersion, serverVersion }, null, 2));
} else if (argv[1] === 'nodes') {
  console.log('v1.34.1 v1.31.9-eks');
} else if (argv.includes('--output=json')) {
  const where = argv[argv.indexOf('--namespace') + 1];
  const here = live.filter(({ metadata }) => metadata.namespace === where);
  const counts = { replicas: 1, updatedReplicas: 1, readyReplicas: 1, availableReplicas: 1 };
  const kinds = { deployment: 'Deployment', statefulset: 'StatefulSet' };
  const items = argv.slice(1, argv.indexOf('--namespace')).flatMap((what) => {
    const [kind, name] = what.split('/');
    const found = here.filter((one) => {
      const own = one.kind.toLowerCase();
      return name === undefined ? own + 's' === kind : own === kind && one.metadata.name === name;
    });
    if (found.length > 0 || !kinds[kind]) return found;
    const metadata = { name, namespace: where };
    return [{ kind: kinds[kind], metadata, spec: { replicas: 1 }, status: counts }];
  });
  console.log(JSON.stringify({ items }));
} else if (argv[0] === 'get') {
  // The container runs, but has not passed its startup probe.
  const since = line.includes('running.startedAt') ? '2026-01-01T00:00:00Z' : 'false';
  const image = 'witan/coordinator@sha256:1';
  const fields = ['', runtime, since, image, state.placement ?? '||'].join('|');
  const more = line.includes('runtimeClassName') ? fields : '';
  for (const name of Object.keys(pods)) console.log(name + more);
} else if (argv[0] === 'create' && !line.includes('--dry-run')) {
  const pod = JSON.parse(readFileSync(0, 'utf8'));
  appendFileSync(join(__dirname, 'created'), JSON.stringify(pod) + '\\n');
} else if (argv[0] === 'create' || argv[0] === 'wait' || argv[0] === 'delete') {
  console.log('done');
} else if (argv[0] === 'apply' || argv[0] === 'logs') {
  console.log('done');
} else if (argv[0] === 'port-forward') {
  const name = argv.find((part) => part.startsWith('pod/')).slice(4);
  const port = Number(argv.at(-1).slice(1));
  // Behind a forwarder's pod are the Coordinators in their order, and Kata forwards to nothing.
  const direct = runtime ? 1 : pods[name];
  const target = name.includes('forwarder') ? Object.values(pods)[port - 7070] : direct;
  if (pods[name] === 0) {
    console.error('error: unable to forward port because pod is not running');
    process.exit(1);
  }
  const server = createServer((socket) => {
    const pod = connect(target, '127.0.0.1');
    pod.on('error', () => {
      console.error('error forwarding port 7070 to pod ' + name + ': connection refused');
      socket.destroy();
    });
    socket.on('error', () => pod.destroy());
    socket.pipe(pod).pipe(socket);
  });
  server.listen(0, '127.0.0.1', () => {
    const { port } = server.address();
    console.log('Forwarding from 127.0.0.1:' + port + ' -> 7070');
  });
}
`;

/** The program on disk, with what it is to answer and the arguments that it was given. */
export class FakeKubectl {
  readonly #directory: string;

  private constructor(directory: string) {
    this.#directory = directory;
  }

  /** @param directory a new one */
  static async install(directory: string): Promise<FakeKubectl> {
    await mkdir(directory);
    await writeFile(join(directory, 'kubectl'), SCRIPT);
    await chmod(join(directory, 'kubectl'), 0o755);
    return new FakeKubectl(directory);
  }

  /** The user's environment with it. */
  get env(): Readonly<Record<string, string>> {
    return { PATH: this.#directory };
  }

  /** @param pods ports by names; 0 for a pod that does not run yet */
  async has(
    pods: Readonly<Record<string, number>>,
    fails = '',
    more: {
      /** The pods' runtime class, which has no port-forward. */
      readonly runtime?: string;
      /** Error messages by a pattern for the start of the command line. */
      readonly refuses?: Readonly<Record<string, string>>;
      /** Objects in the cluster. Deployments and StatefulSets that are not listed are ready. */
      readonly live?: readonly object[];
      /** The pods' node selector, tolerations and pull secrets as JSON, separated by `|`. */
      readonly placement?: string;
      readonly kubeContext?: string;
      readonly namespace?: string;
    } = {},
  ): Promise<void> {
    const state = JSON.stringify({ pods, fails, ...more });
    await writeFile(join(this.#directory, 'state.json'), state);
  }

  /** The pods that it was told to make. */
  async created(): Promise<readonly unknown[]> {
    const text = await readFile(join(this.#directory, 'created'), 'utf8').catch(() => '');
    return text.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line) as unknown]));
  }

  /** What it was called with, and which of these processes still run. */
  async calls(): Promise<{ readonly lines: readonly string[]; readonly alive: readonly number[] }> {
    const text = await readFile(join(this.#directory, 'calls'), 'utf8');
    const calls = text.trim().split('\n');
    return {
      lines: calls.map((line) => line.slice(line.indexOf(' ') + 1)),
      alive: calls.map((line) => Number.parseInt(line, 10)).filter(isAlive),
    };
  }
}

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
