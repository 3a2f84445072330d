/** The dashboard: what it shows of a cluster, and to whom. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { request, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { ClientError } from '@witan/client';
import type { PageState } from '@witan/telemetry';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { verdictPage } from '../../src/verification/verdict-page.ts';
import { dashboardServer } from '../../src/commands/dashboard/serve.ts';
import { stateOf } from '../../src/commands/dashboard/state.ts';
import { byApplication, ofSimulation, overviewOf } from '../../src/diagnosis/overview.ts';
import { readManifest } from '../../src/manifests/manifest-file.ts';
import { accept, version } from '../support/pod-fixture.ts';
import { DEAD, useClusterDesk } from '../support/cluster-desk.ts';

const test = useClusterDesk();
const open: (() => void)[] = [];

afterEach(() => {
  for (const close of open.splice(0)) close();
});

async function serve(look: () => Promise<PageState>): Promise<number> {
  const server = dashboardServer(look);
  open.push(() => server.close());
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

interface Answer {
  readonly status: number;
  readonly body: string;
  readonly policy: string;
}

async function ask(port: number, path: string, host = '', method = 'GET'): Promise<Answer> {
  const headers = { host: host === '' ? `127.0.0.1:${port}` : host };
  const asked = request({ host: '127.0.0.1', port, path, method, headers, agent: false }).end();
  const [response] = (await once(asked, 'response')) as [IncomingMessage];
  let body = '';
  for await (const chunk of response.setEncoding('utf8')) body += String(chunk);
  const policy = String(response.headers['content-security-policy']);
  return { status: response.statusCode ?? 0, body, policy };
}

describe('the dashboard', () => {
  it('shows the state that a quorum confirms, and every replica', async () => {
    await test.set();
    const state = await stateOf(test.fixture.client());
    expect(state.replicas).toHaveLength(3);
    expect(state.clusterId).toBe(test.fixture.cluster.clusterId);
    expect(state.facts).toMatchObject({ generation: '1', workloads: '1' });
    expect(state.history).toMatchObject([{ generation: '1', 'approved by': 'alice' }]);
    expect(state.problem).toBe('');
  });

  it('says what is wrong where nothing is confirmed', async () => {
    await test.set();
    const endpoints = [DEAD];
    const state = await stateOf(test.fixture.client({ endpoints, timeoutMs: 1_000 }));
    expect(state).toMatchObject({
      isHealthy: false,
      verdict: 'Replicas serving: 0 of 1',
      facts: {},
    });
    expect(state.problem).not.toBe('');
    expect(state.findings.length).toBeGreaterThan(0);
  });

  it('asks again after a stale port-forward, and names a sealed cluster', async () => {
    const client = test.fixture.client();
    const sealed = (await client.getStatus()).map((one) =>
      one.kind === 'ok' ? { ...one, status: { ...one.status, phase: 'sealed' as const } } : one,
    );
    const error = new ClientError('CLIENT_UNREACHABLE', { reason: 'TLS_HANDSHAKE_FAILED' });
    vi.spyOn(client, 'getStatus')
      .mockResolvedValueOnce([{ kind: 'failed', endpoint: DEAD, error }])
      .mockResolvedValueOnce(sealed);
    expect((await stateOf(client)).verdict).toBe('The cluster is sealed');
  });

  it('counts one row for each missing protection, and marks lost writes', async () => {
    await accept(test, version('shop/db', 'v1'), version('blog/posts', 'v1'));
    const manifest = await readManifest(test.desk.path('manifest.json'));
    const lost = {
      id: 'lost-writes',
      level: 'missing',
      text: 'lost',
      subjects: ['db', 'posts'],
      isNew: false,
    } as const;
    for (const [items, names] of [
      [[lost], ['Cluster']],
      [byApplication(manifest, [lost]), ['blog', 'shop']],
    ] as const) {
      const { counts, groups } = overviewOf(manifest, [], items);
      const rows = groups.flatMap(({ name, problems }) =>
        problems.map((one) => one.losesData && name),
      );
      expect(rows).toEqual(names);
      expect(counts[1]?.count).toBe(names.length);
    }
    // Simulated workloads of real Coordinators keep their rows (I13).
    expect(ofSimulation(manifest, [{ ...lost, id: 'simulated' }])).toEqual([]);
  });

  it('is one page whose policy allows nothing but itself', async () => {
    let looks = 0;
    const port = await serve(() => {
      looks += 1;
      return Promise.reject(new Error('no cluster answers'));
    });
    const { status, body, policy } = await ask(port, '/');
    expect(status).toBe(200);
    for (const part of ['script', 'style']) {
      const [, text = ''] = new RegExp(`<${part}>(.*)</${part}>`, 's').exec(body) ?? [];
      const digest = createHash('sha256').update(text).digest('base64');
      expect(policy).toContain(`${part}-src 'sha256-${digest}'`);
    }
    expect(policy).toContain("default-src 'none'");
    expect(body.replace('http://www.w3.org/2000/svg', '')).not.toMatch(/src=|href=|https?:\/\//);
    expect(looks).toBe(0);
    expect((await ask(port, '/state')).status).toBe(500);
    expect(looks).toBe(1);
  });

  it('answers this machine by its name alone, and changes nothing', async () => {
    const port = await serve(() => Promise.reject(new Error('nobody asks')));
    expect((await ask(port, '/', 'attacker.example')).status).toBe(403);
    expect((await ask(port, '/', `localhost:${port}`)).status).toBe(200);
    expect((await ask(port, '/', '', 'POST')).status).toBe(405);
    expect((await ask(port, '/other')).status).toBe(404);
  });
});

it('names the next step where its port is taken', async () => {
  await test.set();
  const port = String(await serve(() => Promise.reject(new Error('nobody asks'))));
  const said = await test.desk.witan(['dashboard', '--port', port, ...test.endpoints()]);
  expect(said.code).toBe(2);
  expect(said.stderr).toMatch(new RegExp(`CLI_PORT_TAKEN.*127.0.0.1:${port}`, 's'));
  expect(said.stderr).toContain('--port');
});

describe('the page of a verdict', () => {
  it('is written by verify, and says what the report says', async () => {
    await test.set();
    const manifest = ['--manifest', test.desk.path('manifest.json')];
    const report = test.desk.path('verdict.html');
    const said = await test.desk.witan([
      'verify',
      ...manifest,
      '--report',
      report,
      ...test.endpoints(),
    ]);
    expect(said.code).toBe(0);
    const page = await test.desk.read('verdict.html');
    expect(page).toMatch(/<h1 class="bad">Verified, with \d protections missing</);
    expect(page).toContain(test.fixture.cluster.clusterId);
    expect(page).toContain('SIMULATED TEE');
  });

  it('shows text from the cluster as text', () => {
    const hostile = '<script>alert(1)</script>';
    const replica = { endpoint: hostile, kind: 'refused', detail: `"${hostile}'` } as const;
    const report = {
      ok: false,
      onlyUnreachable: false,
      simulated: false,
      checks: [],
      replicas: [replica],
      recoveries: [],
    };
    const nothing = { manifest: undefined, nameOf: () => undefined, workloads: [], nowMs: 0 };
    const page = verdictPage(report, nothing);
    expect(page).not.toContain('<script>');
    expect(page).toContain('&#60;script&#62;alert(1)');
    expect(page).toContain('<h1 class="bad">Not verified</h1>');
  });
});
