/** Rules from observed calls. The scenario `tighten` of test/mesh runs the commands. */
import { fromUtf8, utf8 } from '@witan/core';
import type { ObservedCall, ValidatedManifest } from '@witan/manifest';
import { beforeAll, expect, it } from 'vitest';
import { deniedCalls } from '../../src/calls/denied.ts';
import { meshedIn, opened, tightened } from '../../src/commands/calls/rules.ts';
import {
  becomesRule,
  confirmRules,
  gapsIn,
  requireComplete,
} from '../../src/commands/calls/update.ts';
import { loosenedBy } from '../../src/protections/downgrades.ts';
import { summarizeReview } from '../../src/protections/describe.ts';
import { callsOf, describeCalls } from '../../src/protections/mesh.ts';
import type { Review } from '../../src/protections/review.ts';
import { deployment, GenerateFixture } from '../support/generate-fixture.ts';
import { parseStored, readManifest } from '../../src/manifests/manifest-file.ts';

const service = (name: string, more: string): string =>
  `---\napiVersion: v1\nkind: Service\nmetadata: {name: ${name}}\n` +
  `spec: {selector: {app: db}, ${more}ports: [{port: 5432}, {port: 9187}]}\n`;
const SHOP =
  deployment('web') + deployment('db') + service('db', '') + service('peers', 'clusterIP: None, ');
const OPTIONS = ['--mesh', '--application', 'shop', '--application-calls'];
const call = (kind: ObservedCall['kind'], name: string, port: number): ObservedCall => ({
  workload: 'web',
  timeMs: 0,
  kind,
  name,
  port,
});
const OBSERVED = [
  call('service', 'db.default', 5432),
  call('service', 'peers.default', 7000),
  call('pod', 'web', 7946),
];

let fixture: GenerateFixture;
let open: ValidatedManifest;
beforeAll(async () => {
  fixture = await GenerateFixture.open();
  open = await generate();
  return () => fixture.desk.close();
});

async function generate(...more: readonly string[]): Promise<ValidatedManifest> {
  const outcome = await fixture.generate(SHOP, ...OPTIONS, ...more);
  expect(outcome.code, outcome.stdout).toBe(0);
  return await readManifest(fixture.desk.path('made/manifest.json'));
}

const textOf = ({ mesh }: ValidatedManifest): string => describeCalls(callsOf(mesh));

it('shows signers who may call whom, before and after', () => {
  expect(textOf(open)).toContain(
    'in application shop, these may call each other at any port: db, web',
  );
  expect(
    textOf(tightened(open, 'shop', OBSERVED))
      .trim()
      .split(/\n */)
      .slice(1),
  ).toEqual([
    'web may call db.default:5432, served by db:5432',
    'web may call *:7000, served by db:7000',
    'web may call *:7946, served by web:7946',
  ]);
});

it('makes no rule from a report that the application could not have caused', () => {
  const lies = [
    call('pod', 'nobody', 1),
    call('pod', 'db', 15_020),
    call('service', 'db.default', 1),
  ];
  expect(textOf(tightened(open, 'shop', lies))).toBe('');
  const { mesh } = open;
  const workloads = [...(mesh?.workloads ?? [])].map(
    ([name, one]) => [name, name === 'db' ? { ...one, application: 'blog' } : one] as const,
  );
  const split = { ...open, mesh: mesh && { ...mesh, workloads: new Map(workloads) } };
  expect(textOf(tightened(split, 'shop', OBSERVED))).not.toContain('db:');
});

it('keeps the rules in an update, and counts dropping them as a downgrade (I15)', async () => {
  const tight = tightened(open, 'shop', OBSERVED);
  const kept = await fixture.write('made/kept.json', fromUtf8(tight.bytes));
  expect(textOf(await generate('--keep', kept))).toBe(textOf(tight));
  expect(tightened(tight, 'shop', [])).toBe(tight);
  expect(loosenedBy(tight, open)).toEqual([expect.stringContaining('witan calls tighten')]);
  expect(textOf(opened(tight, 'shop'))).toBe(textOf(open));
});

it('signs only the rules that the owner saw, although a pod reports another', async () => {
  const seen = tightened(open, 'shop', OBSERVED);
  const later = tightened(open, 'shop', [...OBSERVED, call('pod', 'db', 22)]);
  const application = 'shop';
  const [advice = ''] = await confirmRules({}, { application, dryRun: true }, open, seen);
  const options = { application, expect: advice.replace(/.*--expect /, '') };
  const refused = { code: 'CLI_CALLS_NOT_APPROVED' };
  await confirmRules({}, options, open, seen);
  await expect(confirmRules({}, options, open, later)).rejects.toMatchObject(refused);
  const ask = (question: string) => Promise.resolve(question.includes('db:22') ? 'n' : 'y');
  await confirmRules({ ask }, { application }, open, seen);
  await expect(confirmRules({ ask }, { application }, open, later)).rejects.toMatchObject(refused);
});

it('leaves out a call, also one that it added before', () => {
  const all = [...OBSERVED, call('pod', 'db', 22)];
  const wanted = textOf(tightened(open, 'shop', OBSERVED));
  for (const active of [open, tightened(open, 'shop', all)]) {
    expect(textOf(tightened(active, 'shop', all, ['web=db:22']))).toBe(wanted);
  }
  expect(() => tightened(open, 'shop', all, ['db=db:22'])).toThrow('no such call');
});

it('adds a denied call only on request, and only while it is listed', () => {
  const old = call('connection', 'db.default', 9187);
  const recent = { ...old, timeMs: Date.now() };
  const added = [old, recent].map((one) => becomesRule(one, { addDenied: true }));
  expect([...added, becomesRule(recent, {})]).toEqual([false, true, false]);
});

it('refuses rules that do not fit, or that would end an egress entry', () => {
  const random = Array.from({ length: 257 }, (_, at) => call('pod', 'db', 40_000 + at));
  expect(() => tightened(open, 'shop', random)).toThrow('more calls than');
  const text = fromUtf8(open.bytes).replaceAll(
    '"applicationCalls"',
    '"egress": ["10.0.0.5:7946"], $&',
  );
  expect(() => tightened(parseStored(utf8(text)), 'shop', OBSERVED)).toThrow(
    'egress to 10.0.0.5:7946',
  );
});

it("keeps a member's ordinal with its own call in a long list", () => {
  const calls = [1, 2, 3, 4, 5, 6, 7].map((port) => ({
    ...({ from: 'web', change: 'added', name: `db.shop:${port}`, to: [`db:${port}`] } as const),
    ...(port === 1 && { ordinal: 0 }),
  }));
  const review = { calls, items: [], changes: [], advice: [] } as unknown as Review;
  expect(summarizeReview(review)).toMatch(/by db:1 \(only ordinal 0\), db:2, .*db:7\n/);
});

it('names what is not known', () => {
  const calls = [call('started', '', 0), call('overflow', '', 0)];
  const observed = { calls, denied: [], sinceMs: 0, missingSlots: ['witan-2'] };
  const gaps = gapsIn(observed, meshedIn(open, 'shop'));
  expect(gaps.join()).toMatch(/for db,.* of web,.* witan-2$/);
  expect(() => requireComplete(gaps)).toThrow(
    expect.objectContaining({ code: 'CLI_CALLS_INCOMPLETE' }),
  );
});

it.each([
  [call('connection', 'db.default', 5432), undefined],
  [call('lookup', 'db', 0), undefined],
  [call('connection', 'db.default', 9187), '"witan.dev/calls: db.default:9187" to web, or run'],
  [call('connection', 'db.default', 1), 'a TCP port that the Service has: 5432, 9187'],
  [call('connection', 'fd00::5', 443), '"witan.dev/egress: [fd00::5]:443"'],
  [call('connection', '198.18.0.21', 80), 'restore the rule'],
  [call('lookup', 'api.example.com', 0), '"witan.dev/egress: api.example.com:PORT"'],
  [call('lookup', 'a??b', 0), 'it is not a host name'],
  [call('lookup', '*.example.com', 0), 'it is not a host name'],
  [call('connection', '0.0.0.0/0', 443), 'correct the name'],
  [call('ingress', '', 8080), '"witan.dev/ingress: 8080/open"'],
])('advises on %j', (denied, fix) => {
  const { mesh } = tightened(open, 'shop', OBSERVED);
  const fixes = mesh && deniedCalls(mesh, [denied]).map((one) => one.fix);
  expect(fixes).toEqual(fix === undefined ? [] : [expect.stringContaining(fix)]);
});
