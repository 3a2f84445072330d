/** What probes and load balancers are told, for every state that a replica can be in. */
import { Metrics } from '@witan/telemetry';
import { describe, expect, it } from 'vitest';
import { healthOf } from '../../src/monitoring/health.ts';
import { answer } from '../../src/monitoring/routes.ts';
import type { ClusterView, ReplicaView } from '../../src/monitoring/view.ts';

const CLUSTER: ClusterView = {
  clusterId: 'ab'.repeat(32),
  generation: 1,
  isLeader: false,
  leader: { slot: 'witan-1', address: 'witan-1.witan:7070' },
  isHeld: false,
  leaderSilentMs: 0,
  commitIndex: 5_000,
  appliedIndex: 5_000,
  epoch: 2,
  term: 7,
  issuedCertificates: 12,
  slots: ['witan-0', 'witan-1', 'witan-2'],
  members: [
    { slot: 'witan-0', address: 'witan-0.witan:7070', isVoter: true, isHeard: undefined },
    { slot: 'witan-1', address: 'witan-1.witan:7070', isVoter: true, isHeard: undefined },
  ],
};

function view(change: Partial<ReplicaView> = {}, cluster: Partial<ClusterView> = {}): ReplicaView {
  return {
    slot: 'witan-0',
    version: '0.1.0',
    phase: 'serving',
    explanation: 'Serving.',
    holdsSealedState: false,
    simulated: true,
    journalWaits: false,
    cluster: { ...CLUSTER, ...cluster },
    ...change,
  };
}

const founded = view({ phase: 'founded' }, { generation: 0 });
const full = { journalWaits: true };
const alone = { phase: 'discovering', cluster: undefined } as const;

/** Where a replica stands; whether it is ready, and why not; what Vault's clients are told. */
const CASES = [
  ['leads', view({}, { isLeader: true }), 'READY', 200],
  ['follows', view(), 'READY', 429],
  ['waits for its first manifest', founded, 'READY', 501],
  ['starts', undefined, 'STARTING', 503],
  ['looks for others for the first time', view(alone), 'DISCOVERING', 501],
  ['looks for its cluster', view({ ...alone, holdsSealedState: true }), 'DISCOVERING', 503],
  ['is let in', view({ phase: 'joining' }), 'JOINING', 503],
  ['waits for a recovery', view({ phase: 'sealed', cluster: undefined }), 'SEALED', 503],
  ['stops', view({ phase: 'stopped' }), 'STOPPING', 503],
  ['was replaced', view({ phase: 'removed' }), 'STOPPING', 503],
  ['knows no leader', view({}, { leader: undefined }), 'NO_LEADER', 503],
  ['hears no leader', view({}, { leaderSilentMs: 1_100 }), 'NO_LEADER', 503],
  ['lags behind', view({}, { appliedIndex: 3_999 }), 'BEHIND', 503],
  ['lags a little', view({}, { appliedIndex: 4_000 }), 'READY', 429],
  ['lacks what its volume cannot take', view(full, { appliedIndex: 4_999 }), 'VOLUME_FULL', 503],
  ['has a full volume like all others', view(full), 'READY', 429],
] as const;

function ask(of: ReplicaView | undefined, url: string) {
  const metrics = new Metrics();
  const routes = { view: () => of, metrics, now: () => 1_700_000_000_999 };
  const { status, body } = answer(routes, url);
  return { status, body: JSON.parse(body) as Record<string, unknown> };
}

describe.each(CASES)('a replica that %s', (_, of, code, health) => {
  it(`is ${code}`, () => {
    expect(healthOf(of).code).toBe(code);
    const { status, body } = ask(of, '/readyz');
    expect(status).toBe(code === 'READY' ? 200 : 503);
    expect(body).toMatchObject({ ready: code === 'READY', code });
    expect(String(body['explanation'])).not.toBe('');
  });

  it(`has ${health} in the words of Vault`, () => {
    const { status, body } = ask(of, '/v1/sys/health');
    expect(status).toBe(health);
    expect(body).toMatchObject({
      initialized: health !== 501,
      standby: health !== 200,
      server_time_utc: 1_700_000_000,
    });
  });

  it('is alive, whatever the others do', () => {
    expect(ask(of, '/livez')).toEqual({ status: 200, body: { live: true } });
  });

  it('says that it is simulated, as soon as it knows (I11)', () => {
    for (const path of ['/startupz', '/readyz', '/v1/sys/health', '/v1/sys/leader']) {
      expect(ask(of, path).body['simulated']).toBe(of === undefined ? undefined : true);
    }
  });
});

describe('/startupz', () => {
  it('waits for the replica itself and for no other', () => {
    expect(ask(undefined, '/startupz').status).toBe(503);
    expect(ask(view(alone), '/startupz').status).toBe(200);
  });
});

describe('/v1/sys/health', () => {
  it.each([
    ['standbyok', view(), 200],
    ['standbyok=true', view(), 200],
    ['standbyok=false', view(), 429],
    ['standbyok&activecode=204', view(), 204],
    ['standbycode=299', view(), 299],
    ['standbyok', view({ phase: 'joining' }), 503],
    ['sealedcode=200', view({ phase: 'joining' }), 200],
    ['uninitcode=200', founded, 200],
    ['sealedcode=200', founded, 501],
  ])('answers ?%s as Vault does', (query, of, status) => {
    expect(ask(of, `/v1/sys/health?${query}`).status).toBe(status);
  });

  it.each(['activecode=', 'activecode=99', 'sealedcode=1e2', 'uninitcode=600', 'standbycode=-1'])(
    'refuses ?%s, which is no status',
    (query) => {
      const { status, body } = ask(view(), `/v1/sys/health?${query}`);
      expect(status).toBe(400);
      expect(body['parameter']).toBe(query.split('=')[0]);
    },
  );
});

describe('the page', () => {
  it('is served with a policy that lets it load nothing', () => {
    const routes = { view: () => view(), metrics: new Metrics(), now: () => 0 };
    const { status, body, contentType, headers } = answer(routes, '/');
    expect({ status, contentType }).toMatchObject({
      status: 200,
      contentType: 'text/html; charset=utf-8',
    });
    expect(headers?.['content-security-policy']).toContain("default-src 'none'");
    // The SVG namespace is only a name.
    expect(body.replace("'http://www.w3.org/2000/svg'", '')).not.toMatch(/src=|href=|https?:\/\//);
  });

  it.each(CASES)('shows a replica that %s', (_, of, code) => {
    const { status, body } = ask(of, '/state');
    expect(status).toBe(200);
    expect(body).toMatchObject({ isHealthy: code === 'READY', simulated: of !== undefined });
    expect(String(body['verdict'])).not.toBe('');
  });

  it('names members and vacant slots, and nothing that only owners are told', () => {
    const { body } = ask(view(), '/state');
    expect(body['replicas']).toEqual([
      { replica: 'witan-0', address: 'witan-0.witan:7070', role: 'voter' },
      { replica: 'witan-1', address: 'witan-1.witan:7070', role: 'leader' },
      { replica: 'witan-2', role: 'vacant' },
    ]);
    expect(body).not.toHaveProperty('history');
    expect(body).not.toHaveProperty('waiting');
  });
});

describe('/v1/sys/leader', () => {
  it('names the leader, or nobody', () => {
    expect(ask(view(), '/v1/sys/leader').body).toMatchObject({
      is_self: false,
      leader_address: 'witan-1.witan:7070',
      leader_slot: 'witan-1',
    });
    expect(ask(view(alone), '/v1/sys/leader').body).toMatchObject({ leader_address: '' });
  });
});

it.each([
  '/index.html',
  '/state/',
  '/readyz/',
  '//',
  '/%',
  '/metrics2',
  `/${'x'.repeat(4_000)}`,
  '*',
  '',
])('another path (%s) is answered with those that there are', (url) => {
  const { status, body } = ask(view(), url);
  expect(status).toBe(404);
  expect(body['expected']).toContain('/readyz');
  expect(String(body['found']).length).toBeLessThanOrEqual(80);
});
