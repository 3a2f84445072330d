/** Each check finds the fault that is planted in a history, and nothing in the history without. */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { FinalState, LastAnswers } from '../src/checks/final-state.ts';
import { phasesOf, samplesOf } from '../src/checks/availability.ts';
import { checkAll } from '../src/checks/check-all.ts';
import { needleOf } from '../src/checks/needles.ts';
import { ProcessWatch } from '../src/checks/processes.ts';
import { search } from '../src/checks/search.ts';
import type { Operation, Outcome } from '../src/operation.ts';

const SERIAL = 'ab'.repeat(16);
const OTHER = 'cd'.repeat(16);
const NOT_AFTER_MS = Date.UTC(2030, 0);
const SLOTS = ['witan-0', 'witan-1'];

/** One call a second, each over before the next one begins. */
function called(at: number, client: string) {
  return { client, slot: 'witan-0', startedMs: at * 1_000, endedMs: at * 1_000 + 500 };
}

function ok<Answer>(answer: Answer): Outcome<Answer> {
  return { kind: 'ok', answer };
}

function issue(at: number, workload: string, serial: string, generation: number): Operation {
  const secrets = { 'database.v1': 'hash' };
  const answer = { serial, root: 'root', secrets, generation, notAfterMs: NOT_AFTER_MS };
  return { name: 'issue', ...called(at, workload), asked: { workload }, outcome: ok(answer) };
}

function approve(at: number, owner: string, isComplete: boolean): Operation {
  const asked = { previous: 'first', change: 'change 2', withdrawn: [], owner };
  return { name: 'approve', ...called(at, owner), asked, outcome: ok({ isComplete }) };
}

function update(at: number, number: number, withdrawn: readonly string[]): Operation {
  const asked = { previous: 'previous', change: `change ${number}`, withdrawn };
  const answer = { transition: `transition ${number}`, generation: number };
  return { name: 'update', ...called(at, 'alice'), asked, outcome: ok(answer) };
}

function lookUp(at: number, isKnown: boolean): Operation {
  const asked = { serial: SERIAL };
  return {
    name: 'lookUp',
    ...called(at, 'reader'),
    asked,
    outcome: ok({ isKnown, generation: 1 }),
  };
}

function receipt(at: number, leaf: number): Operation {
  const asked = { serial: SERIAL };
  return { name: 'receipt', ...called(at, 'reader'), asked, outcome: ok({ leaf, generation: 1 }) };
}

/** It lasts longer than any call to a replica may. */
function talk(outcome: Outcome<{ readonly messages: number }>): Operation {
  return {
    name: 'talk',
    ...called(9, 'storefront'),
    startedMs: 0,
    asked: { to: 'orders' },
    outcome,
  };
}

const GOOD: readonly Operation[] = [
  update(0, 1, []),
  issue(1, 'receipts', SERIAL, 1),
  lookUp(2, true),
  receipt(3, 7),
  approve(4, 'alice', false),
  approve(5, 'olga', true),
  update(6, 3, ['receipts']),
  issue(7, 'orders', OTHER, 3),
  talk(ok({ messages: 9 })),
];

const USAGE = Array.from({ length: 30 }, (_, second) => {
  const used = { residentMiB: 120, descriptors: 30 };
  return { atMs: second * 1_000, slot: 'witan-0', pid: 7, ...used };
});

function finalState(change: Partial<FinalState> = {}, last: Partial<LastAnswers> = {}): FinalState {
  const history = [1, 2, 3].map((n) => ({ transition: `transition ${n}`, change: `change ${n}` }));
  const answers = {
    history,
    serials: new Set([SERIAL, OTHER]),
    revoked: new Set([SERIAL]),
    leaves: new Map([[SERIAL, 7]]),
    revokedAsOfMs: NOT_AFTER_MS - 1,
  };
  const found = { files: 3, bytes: 1_000, secrets: 5, leaks: [] };
  const [first = '', second = ''] = SLOTS;
  const both = [
    { slot: first, ...answers },
    { slot: second, ...answers, ...last },
  ];
  return { operations: GOOD, last: both, found, usage: USAGE, ...change };
}

async function brokenIn(made: FinalState): Promise<readonly string[]> {
  const results = await checkAll(made);
  return results.flatMap(({ check, holds }) => (holds === true ? [] : [check]));
}

function withCall(position: number, call: Operation): FinalState {
  return finalState({ operations: GOOD.with(position, call) });
}

it('finds nothing in a good history', async () => {
  expect(await brokenIn(finalState())).toEqual([]);
});

const told = { kind: 'unknown', code: 'CLIENT_BELOW_FLOOR' } as const;

it.each<readonly [string, string, FinalState]>([
  ['nothing-lost', 'a certificate that a replica lacks', finalState({}, { serials: new Set() })],
  ['nothing-lost', 'a receipt for another leaf', withCall(3, receipt(3, 8))],
  ['nothing-lost', 'a look-up that misses a certificate', withCall(2, lookUp(2, false))],
  ['nothing-lost', 'two histories', finalState({}, { history: [] })],
  ['history', 'a certificate by an older manifest', withCall(7, issue(7, 'orders', OTHER, 2))],
  ['approvals', 'an approval that was forgotten', withCall(5, approve(5, 'olga', false))],
  ['floors', 'an answer below a floor', withCall(2, { ...lookUp(2, true), outcome: told })],
  ['revoked', 'a certificate that is valid again', finalState({}, { revoked: new Set() })],
  ['revoked', 'a workload that is served still', withCall(7, issue(7, 'receipts', OTHER, 3))],
  ['deadlines', 'a call that hangs', withCall(7, { ...GOOD[7], endedMs: 60_000 } as Operation)],
  ['mesh', 'a connection that broke', withCall(8, talk({ kind: 'unknown', code: 'LOST' }))],
  [
    'secrets',
    'a leak',
    finalState({ found: { files: 1, bytes: 1, secrets: 1, leaks: ['the seed in a log'] } }),
  ],
  [
    'resources',
    'a leak of descriptors',
    finalState({ usage: USAGE.map((one, at) => ({ ...one, descriptors: 30 + 5 * at })) }),
  ],
  ['answering', 'a replica that is stuck', finalState({ silent: ['witan-2: timed out'] })],
])('%s: finds %s', async (check, _what, made) => {
  expect(await brokenIn(made)).toContain(check);
});

it('blames a certificate for whom it names, and not for the time of its leader', async () => {
  const refused = (detail: string): FinalState => {
    const outcome = { kind: 'unknown', code: 'CLIENT_CERTIFICATE_INVALID', detail } as const;
    return withCall(2, { ...lookUp(2, true), outcome });
  };
  expect(await brokenIn(refused('valid now'))).toEqual([]);
  expect(await brokenIn(refused('issued by CN=Witan root'))).toEqual(['floors']);
});

it('does not expect a revoked certificate in the list once it has expired', async () => {
  const expired = finalState({}, { revoked: new Set(), revokedAsOfMs: NOT_AFTER_MS });
  expect(await brokenIn(expired)).toEqual([]);
});

it('finds another root, and shows the two certificates', async () => {
  const answer = { serial: OTHER, root: 'another root', secrets: {}, generation: 3 };
  const call = { ...issue(7, 'orders', OTHER, 3), outcome: ok(answer) } as Operation;
  const results = await checkAll(withCall(7, call));
  const found = results.find(({ check }) => check === 'same-credentials');
  expect(found).toMatchObject({ holds: false, history: [GOOD[1], call] });
});

it('finds a secret in every form, across the parts in which a file is read', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'witan-search-'));
  try {
    const secret = randomBytes(32);
    const needles = [needleOf('it', secret)];
    const padding = Buffer.alloc(8 * 1024 * 1024 - 10);
    const forms = {
      raw: secret,
      hex: secret.toString('hex'),
      inspected: secret.toString('hex').replaceAll(/(..)(?!$)/g, '$1 '),
      json: JSON.stringify(secret),
      base64: secret.toString('base64'),
      'base64 behind a byte': Buffer.concat([Buffer.from('a'), secret]).toString('base64'),
      base64url: Buffer.concat([Buffer.from('ab'), secret]).toString('base64url'),
    };
    for (const [name, form] of Object.entries(forms)) {
      await writeFile(join(directory, name), Buffer.concat([padding, Buffer.from(form)]));
    }
    await mkdir(join(directory, 'others'));
    await writeFile(join(directory, 'others', 'clean'), randomBytes(1_000));
    const { leaks, files } = await search([directory, join(directory, 'missing')], needles);
    const expected = Object.keys(forms).map((name) => `it in ${join(directory, name)}`);
    expect(leaks.toSorted()).toEqual(expected.toSorted());
    expect(files).toBe(expected.length + 1);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
});

it('sees a process that is left at the end, and that it has ended', async () => {
  const child = spawn(process.execPath, ['-e', 'setTimeout(() => {}, 60_000)']);
  const watch = new ProcessWatch(() => Promise.resolve([{ slot: 'witan-0', pid: child.pid ?? 0 }]));
  try {
    await expect.poll(() => watch.usage.length).toBeGreaterThan(0);
    expect(watch.usage[0]?.descriptors).toBeGreaterThan(2);
    expect(await watch.checkLeft()).toMatchObject({ holds: false });
  } finally {
    const ended = new Promise((resolve) => child.once('exit', resolve));
    child.kill('SIGKILL');
    await ended;
  }
  await watch.stop();
  expect(await watch.checkLeft()).toMatchObject({ holds: true });
});

it('tells availability by the second and while a fault lasted', () => {
  const reads = Array.from({ length: 100 }, (_, at) => ({
    ...lookUp(0, true),
    startedMs: at * 100,
    endedMs: at * 100 + 10,
  }));
  // Writes pause from 2.0 s to 3.6 s.
  const writes = [...Array.from({ length: 100 }).keys()]
    .filter((at) => at < 20 || at >= 36)
    .map((at) => ({
      ...issue(0, 'orders', OTHER, 1),
      startedMs: at * 100,
      endedMs: at * 100 + 50,
    }));
  const calls = [...reads, ...writes].toSorted((a, b) => a.endedMs - b.endedMs);
  const samples = samplesOf(calls, 0);
  expect(samples.map(({ ok: count }) => count)).toEqual([20, 20, 10, 14, 20, 20, 20, 20, 20, 20]);
  expect(samples[0]).toMatchObject({ atMs: 0, refused: 0, unknown: 0, p99Ms: 50 });
  const span = { startedMs: 2_000, endedMs: 3_000, wholeAfterMs: 1_000 };
  const phases = phasesOf(calls, [{ fault: 'kill', slots: [], note: '', ...span }], 0);
  expect(phases.map(({ name }) => name)).toEqual(['no fault', 'kill', 'no fault']);
  expect(phases[1]).toMatchObject({ endedMs: 4_000, writeGapMs: 1_700, readGapMs: 100 });
  expect(phases[1]).toMatchObject({ okPerSecond: 12, wholeAfterMs: 1_000 });
});
