/** `witan doctor` and `witan status --watch`, before clusters that work, and that do not. */
import { describe, expect, it } from 'vitest';
import { ClientError, type EndpointStatus, type ReplicaStatus } from '@witan/client';
import { findingsOf, type Finding } from '../../src/diagnosis/findings.ts';
import { watchStatuses } from '../../src/commands/status/watch-status.ts';
import { VERSION } from '../../src/version.ts';
import { DEAD, useClusterDesk } from '../support/cluster-desk.ts';

const NOW_MS = Date.UTC(2026, 0, 2);
const test = useClusterDesk();

function member(slot: string, isHeard = true): ReplicaStatus['members'][number] {
  const leader = slot === 'witan-0';
  const place = { incarnation: '', address: `${slot}:7070`, matchIndex: 0 };
  return { slot, ...place, voter: true, leader, reachable: isHeard && !leader };
}

function healthy(slot: string, change: Partial<ReplicaStatus> = {}): EndpointStatus {
  const slots = ['witan-0', 'witan-1', 'witan-2'];
  const status: ReplicaStatus = {
    endpoint: `${slot}:7070`,
    slot,
    phase: 'serving',
    explanation: 'Serving.',
    clusterId: 'ab'.repeat(32),
    epoch: 1,
    term: 2,
    role: slot === 'witan-0' ? 'leader' : 'voter',
    leader: 'witan-0',
    commitIndex: 7,
    appliedIndex: 7,
    generation: 1,
    issuedIdentities: 0,
    members: slots.map((one) => member(one)),
    slots,
    simulated: false,
    version: VERSION,
    incarnation: '',
    counters: {},
    ...change,
  };
  return { kind: 'ok', status };
}

const ALL = ['witan-0', 'witan-1', 'witan-2'].map((slot) => healthy(slot));

function failed(reason: string, code: 'CLIENT_UNREACHABLE' = 'CLIENT_UNREACHABLE'): EndpointStatus {
  const endpoint = 'witan-2:7070';
  return { kind: 'failed', endpoint, error: new ClientError(code, { endpoint, reason }) };
}

function troubles(answers: readonly EndpointStatus[]): readonly Finding[] {
  return findingsOf(answers, NOW_MS).filter(({ state }) => state !== 'ok');
}

describe('findings', () => {
  it('has nothing to say of a healthy cluster', () => {
    expect(troubles(ALL)).toEqual([]);
  });

  it.each([
    ['ADDRESS_UNRESOLVED', 'DNS'],
    ['CONNECT_FAILED', 'firewalls'],
    ['HANDSHAKE_DEADLINE_EXCEEDED', 'CPU usage'],
    ['TLS_HANDSHAKE_FAILED', 'metrics port'],
    ['SOMETHING_NEW', 'log'],
  ])('knows what to do about %s', (reason, next) => {
    const [first] = troubles([failed(reason)]);
    expect(first).toMatchObject({ check: 'reach', state: 'failed' });
    expect(first?.next).toContain(next);
  });

  it('tells a refused Coordinator from one that is away', () => {
    const endpoint = 'witan-2:7070';
    const fields = { endpoint, check: 'measurement', detail: 'is not listed' };
    const error = new ClientError('CLIENT_COORDINATOR_REFUSED', fields);
    const [first] = troubles([{ kind: 'failed', endpoint, error }]);
    expect(first).toMatchObject({ check: 'evidence', state: 'failed' });
    expect(first?.found).toContain('is not listed');
  });

  it('counts who hears the leader, and names who is missing', () => {
    const members = [member('witan-0'), member('witan-1'), member('witan-2', false)];
    const [first] = troubles([healthy('witan-0', { members }), healthy('witan-1')]);
    expect(first).toMatchObject({ check: 'quorum', state: 'warning' });
    expect(first?.found).toBe('2 of 3 voters are in contact with the leader; away: witan-2');
    const leaderless = troubles([healthy('witan-1', { leader: '' })]);
    expect(leaderless[0]).toMatchObject({ check: 'quorum', state: 'failed' });
  });

  it('sees sealed replicas, two versions, a clock that is off, and services that fail', () => {
    const mark = { confirmed: true, verified: true, belowFloor: false, epoch: 1, commitIndex: 7 };
    const rest = { generation: 1, transitionHash: '', timeMs: NOW_MS + 120_000 };
    const answers = [
      healthy('witan-0', { mark: { ...mark, ...rest } }),
      healthy('witan-1', { version: '9.9.9' }),
      healthy('witan-2', { phase: 'sealed', explanation: 'Waits for owners.' }),
    ];
    const found = troubles(answers).map(({ check, state }) => `${check} ${state}`);
    expect(found).toEqual(['phase failed', 'versions warning', 'clock warning']);
  });
});

describe('witan doctor', () => {
  it('finds a replica that does not answer, and ends with 1', async () => {
    await test.set();
    const endpoints = [...test.fixture.replicas.map(({ address }) => address), DEAD].join(',');
    const said = await test.desk.witan(['doctor', '--endpoint', endpoints, '--json']);
    expect(said.code).toBe(1);
    expect(said.stderr).toContain('CLI_UNHEALTHY');
    const { findings } = JSON.parse(said.stdout) as { readonly findings: readonly Finding[] };
    const [reach] = findings.filter(({ check }) => check === 'reach');
    expect(reach).toMatchObject({
      state: 'failed',
      next: expect.stringContaining('port') as string,
    });
    expect(reach?.found).toContain(DEAD);
  });

  it('looks at names and ports where nobody says whom to trust', async () => {
    const [first] = test.fixture.replicas;
    const endpoint = `${first?.address},${DEAD}`;
    const { code, stdout } = await test.desk.witan(['doctor', '--endpoint', endpoint]);
    expect(code).toBe(1);
    expect(stdout).toMatch(/failed +trust +CLI_NOTHING_TO_TRUST/);
    expect(stdout).toContain('accepts connections');
    expect(stdout).toContain('nothing is listening at its address');
  });

  it('says what is missing where no Coordinator is known', async () => {
    const { code, stdout } = await test.desk.witan(['doctor']);
    expect(code).toBe(1);
    expect(stdout).toMatch(/failed +endpoints +CLI_NO_ENDPOINT/);
  });
});

it('watches: shows what changes, and not that the log grows', async () => {
  const seen: number[] = [];
  const stop = new AbortController();
  const looks = [
    ALL,
    ALL.map((_, at) => healthy(`witan-${at}`, { commitIndex: 9 })),
    [...ALL.slice(0, 2), failed('CONNECT_FAILED')],
  ];
  const getStatus = (): Promise<readonly EndpointStatus[]> => {
    const next = looks.shift();
    if (looks.length === 0) setTimeout(() => stop.abort(), 10);
    return Promise.resolve(next ?? []);
  };
  await watchStatuses({ signal: stop.signal }, { getStatus }, (answers) => {
    seen.push(answers.filter(({ kind }) => kind === 'ok').length);
  });
  expect(seen).toEqual([3, 2]);
});
