/** `--endpoint kubernetes:…`: real attested servers behind a kubectl of the test's own. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, readdir, writeFile } from 'node:fs/promises';
import { connect, createServer, type AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { ClientError } from '@witan/client';
import { freePorts } from '@witan/devcluster/servers';
import { GRPC_PORT } from '@witan/kubernetes';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { Forwarder } from '../../src/kubectl/forwarder.ts';
import { KubernetesPods } from '../../src/kubectl/pods.ts';
import { useClusterDesk } from '../support/cluster-desk.ts';
import type { Said } from '../support/desk.ts';
import { FakeKubectl } from '../support/fake-kubectl.ts';

const SHOP = ['--endpoint', 'kubernetes:shop'];
const test = useClusterDesk();
let kubectl: FakeKubectl;

beforeEach(async () => {
  kubectl = await FakeKubectl.install(test.desk.path('bin'));
  await kubectl.has(pods());
});

function pods(): Readonly<Record<string, number>> {
  const ports = test.fixture.replicas.map(({ address }, index) => [
    `witan-${index}`,
    Number(address.split(':').at(-1)),
  ]);
  return Object.fromEntries(ports) as Readonly<Record<string, number>>;
}

function witan(...argv: readonly string[]): Promise<Said> {
  return test.desk.witan(argv, undefined, kubectl.env);
}

/** A server that says one word to everybody. */
async function saying(
  word: string,
): Promise<{ readonly port: number; readonly close: () => void }> {
  const server = createServer((socket) => socket.end(word));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { port: (server.address() as AddressInfo).port, close: () => server.close() };
}

async function heardAt(address: string): Promise<string> {
  const [host = '', port] = address.split(':');
  return await text(connect(Number(port), host));
}

function set(): Promise<Said> {
  const { desk } = test;
  const key = ['--owner-key', desk.path('alice.key.pem')];
  return witan('set', '--manifest', desk.path('manifest.json'), ...key, ...SHOP);
}

describe('pods of Kubernetes', () => {
  it('are reached, and pinned under the names that they have in the cluster', async () => {
    expect(await set()).toMatchObject({ code: 0 });
    const status = await witan('status', ...SHOP);
    expect(status.code).toBe(0);
    const directory = test.desk.path('config', 'clusters');
    const [name = ''] = await readdir(directory);
    const { endpoints } = JSON.parse(await readFile(`${directory}/${name}`, 'utf8')) as {
      readonly endpoints: readonly string[];
    };
    expect(endpoints.toSorted()).toEqual([
      'witan-0.witan-peers.shop.svc:7070',
      'witan-1.witan-peers.shop.svc:7070',
      'witan-2.witan-peers.shop.svc:7070',
    ]);
    await expect.poll(async () => (await kubectl.calls()).alive).toEqual([]);
  });

  it('are followed when they are replaced, and others are asked meanwhile', async () => {
    await set();
    const { 'witan-2': last = 0, ...others } = pods();
    await kubectl.has({ ...others, 'witan-2': 0 });
    const status = await witan('status', ...SHOP);
    expect(status.stderr).toContain('pod is not running');
    expect(status.stdout).toContain('witan-2');
    await kubectl.has({ ...others, 'witan-2': last });
    expect((await witan('verify', ...SHOP)).code).toBe(0);
  });

  it('are followed by a command that is under way', async () => {
    const servers = await Promise.all(['first', 'second'].map(saying));
    const [first = 0, second = 0] = servers.map(({ port }) => port);
    const way = new KubernetesPods(kubectl.env, new AbortController().signal, () => undefined);
    try {
      await kubectl.has({ 'witan-0': first });
      const [endpoint = ''] = await way.endpointsBehind('kubernetes:shop');
      // As a replica names the leader to others.
      expect(await heardAt(await way.locate('witan-0.witan-peers:7070'))).toBe('first');
      await kubectl.has({ 'witan-0': second });
      expect(await heardAt(await way.locate(endpoint))).toBe('first');
      way.failed(endpoint, new ClientError('CLIENT_UNREACHABLE'));
      expect(await heardAt(await way.locate(endpoint))).toBe('second');
    } finally {
      way.close();
      for (const { close } of servers) close();
    }
  });

  it('get no port-forward after the command has ended, which would keep it running', async () => {
    const found = new KubernetesPods(kubectl.env, new AbortController().signal, () => undefined);
    const [endpoint = ''] = await found.endpointsBehind('kubernetes:shop');
    found.close();
    try {
      await expect(found.locate(endpoint)).rejects.toMatchObject({ code: 'CONNECT_ABORTED' });
    } finally {
      found.close();
    }
  });

  it('are looked up in the namespace of the kubectl context by default', async () => {
    await kubectl.has(pods(), '', { namespace: 'team' });
    const found = new KubernetesPods(kubectl.env, new AbortController().signal, () => undefined);
    expect(await found.endpointsBehind('kubernetes')).toContain(
      'witan-0.witan-peers.team.svc:7070',
    );
  });

  it('are found by a user who can list only one namespace', async () => {
    const refuses = { 'get pods --all-namespaces': 'Error from server (Forbidden): pods' };
    await kubectl.has({ 'team/witan': 1 }, '', { refuses });
    const found = new KubernetesPods(kubectl.env, new AbortController().signal, () => undefined);
    expect(await found.installations()).toEqual(['kubernetes:team/witan']);
  });

  it('stay in their Kubernetes cluster after kubectl config use-context', async () => {
    const { desk } = test;
    const env = { ...kubectl.env, KUBECONFIG: desk.path('kubeconfig') };
    await kubectl.has(pods(), '', { kubeContext: 'production' });
    const files = [
      '--manifest',
      desk.path('manifest.json'),
      '--owner-key',
      desk.path('alice.key.pem'),
    ];
    await desk.witan(['set', ...files, ...SHOP], undefined, env);
    await kubectl.has(pods(), '', { kubeContext: 'staging' });
    const before = (await kubectl.calls()).lines.length;
    expect(await desk.witan(['status'], undefined, env)).toMatchObject({ code: 0 });
    const lines = (await kubectl.calls()).lines.slice(before);
    expect(lines.join()).toMatch(/get pods.*port-forward/);
    expect(lines.filter((line) => !line.includes('--context=production'))).toEqual([]);
  });

  it('may be named in the environment, with another installation', async () => {
    const env = { ...kubectl.env, WITAN_ENDPOINTS: 'kubernetes:shop/other' };
    await test.desk.witan(
      ['status', '--manifest', test.desk.path('manifest.json')],
      undefined,
      env,
    );
    expect((await kubectl.calls()).lines[0]).toMatch(
      'get pods --namespace shop --selector app.kubernetes.io/name=witan,' +
        'app.kubernetes.io/instance=other --output jsonpath=',
    );
  });
});

describe('pods whose runtime has no port-forward', () => {
  const removed = async (): Promise<readonly string[]> =>
    (await kubectl.calls()).lines.filter((line) => line.startsWith('delete pod '));

  it('are reached through one pod, which is removed in the end', async () => {
    const placement = '{"tee":"snp"}|[{"key":"tee"}]|[{"name":"registry"}]';
    await kubectl.has(pods(), '', { runtime: 'kata-qemu-snp', placement });
    const done = await set();
    expect(done).toMatchObject({ code: 0 });
    const [made, ...more] = (await kubectl.created()) as readonly {
      readonly metadata: { readonly name: string };
    }[];
    expect(more).toEqual([]);
    const name = made?.metadata.name ?? '';
    expect(done.stderr).toContain(`shop/${name}`);
    expect(made).toMatchObject({
      metadata: { labels: { 'app.kubernetes.io/name': 'witan-forwarder' } },
      spec: {
        nodeSelector: { tee: 'snp' },
        tolerations: [{ key: 'tee' }],
        imagePullSecrets: [{ name: 'registry' }],
        activeDeadlineSeconds: 3600,
        restartPolicy: 'Never',
        securityContext: { runAsNonRoot: true },
        containers: [{ resources: { limits: { memory: '128Mi' } } }],
      },
    });
    await vi.waitFor(async () => {
      expect(await removed()).toEqual([
        `delete pod ${name} --namespace shop --ignore-not-found --wait=false`,
      ]);
      expect((await kubectl.calls()).alive).toEqual([]);
    }, 10_000);
  }, 60_000);

  it('are led to by what the pod runs', async () => {
    const servers = await Promise.all(['first', 'second'].map(saying));
    const plan = {
      namespace: 'shop',
      name: 'witan',
      image: 'any',
      targets: new Map(servers.map(({ port }, index) => [`witan-${index}`, `127.0.0.1:${port}`])),
    };
    const { signal } = new AbortController();
    const forwarder = await Forwarder.start(kubectl.env, plan, signal, () => undefined);
    const [made] = (await kubectl.created()) as readonly {
      readonly spec: { readonly containers: readonly { readonly command: readonly string[] }[] };
    }[];
    const [, ...argv] = made?.spec.containers[0]?.command ?? [];
    // The pod has its ports to itself, and this machine may not.
    const ports = await freePorts(2);
    const listened = `${JSON.stringify(ports)}[index]`;
    const moved = argv.map((part) =>
      part
        .replace(`${GRPC_PORT} + index`, listened)
        .replace(`listen(${GRPC_PORT - 1})`, 'listen(0)'),
    );
    const child = spawn(process.execPath, moved, { stdio: 'ignore' });
    try {
      const at = (pod: string): string =>
        `127.0.0.1:${ports[forwarder.entrance(pod).port - GRPC_PORT] ?? 0}`;
      await vi.waitFor(async () => {
        expect(await heardAt(at('witan-0'))).toBe('first');
      }, 10_000);
      expect(await heardAt(at('witan-1'))).toBe('second');
    } finally {
      child.kill();
      forwarder.close();
      for (const { close } of servers) close();
    }
  });

  it('are named with the pod that did not start', async () => {
    const create = 'pods is forbidden: User "bob" cannot create resource "pods"';
    await kubectl.has(pods(), '', { runtime: 'kata-qemu-snp', refuses: { create } });
    const said = await set();
    expect(said.code).toBe(1);
    expect(said.stderr).toMatch(/CLI_FORWARDER_FAILED.*shop\/witan-forwarder-.*cannot create/s);
    expect(said.stderr).toContain('docs/install/kubernetes.md');
  });
});

describe('a clear error says', () => {
  const status = (): readonly string[] => [
    'status',
    '--manifest',
    test.desk.path('manifest.json'),
    ...SHOP,
  ];

  it('that kubectl is missing', async () => {
    const said = await test.desk.witan(status(), undefined, { PATH: test.desk.directory });
    expect(said.code).toBe(2);
    expect(said.stderr).toContain('CLI_KUBECTL_MISSING');
  });

  it('why kubectl failed', async () => {
    await kubectl.has({}, 'The connection to the server localhost:8080 was refused');
    const said = await witan(...status());
    expect(said.code).toBe(1);
    expect(said.stderr).toContain('CLI_KUBECTL_FAILED');
    expect(said.stderr).toContain('localhost:8080 was refused');
    expect(said.stderr).toContain('KUBECONFIG');
  });

  it('what a credential plugin asks for, while kubectl waits', async () => {
    const prompt = 'Open https://login.example.com/device and enter ABCD';
    const script = `#!/bin/sh\necho '${prompt}' >&2\nexec /bin/sleep 60\n`;
    await writeFile(test.desk.path('bin/kubectl'), script);
    const stop = new AbortController();
    const notes: string[] = [];
    const found = new KubernetesPods(kubectl.env, stop.signal, (note) => {
      notes.push(note);
      stop.abort();
    });
    await expect(found.endpointsBehind('kubernetes:shop')).rejects.toThrow('kubectl failed');
    expect(notes).toEqual([`kubectl: ${prompt}\n`]);
  });

  it('that there are no such pods', async () => {
    await kubectl.has({});
    const said = await witan(...status());
    expect(said.code).toBe(1);
    expect(said.stderr).toContain('CLI_NO_PODS');
  });
});
