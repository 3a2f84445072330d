/** Rules from observed calls. The scenario `tighten` of test/mesh runs the commands. */
import { fromUtf8 } from '@witan/core';
import type { ObservedCall, ValidatedManifest } from '@witan/manifest';
import { beforeAll, expect, it } from 'vitest';
import { deniedCalls } from '../src/calls/denied.ts';
import { meshedIn, opened, tightened } from '../src/calls/rules.ts';
import { gapsIn, requireComplete } from '../src/calls/update.ts';
import { readManifest } from '../src/context.ts';
import { loosenedBy } from '../src/protections/downgrades.ts';
import { callsOf, describeCalls } from '../src/protections/mesh.ts';
import { deployment, GenerateScene } from './support/generate-scene.ts';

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

let scene: GenerateScene;
let open: ValidatedManifest;
beforeAll(async () => {
  scene = await GenerateScene.open();
  open = await generate();
  return () => scene.desk.close();
});

async function generate(...more: readonly string[]): Promise<ValidatedManifest> {
  const outcome = await scene.generate(SHOP, ...OPTIONS, ...more);
  expect(outcome.code, outcome.stdout).toBe(0);
  return await readManifest(scene.desk.path('made/manifest.json'));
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
  const kept = await scene.write('made/kept.json', fromUtf8(tight.bytes));
  expect(textOf(await generate('--keep', kept))).toBe(textOf(tight));
  expect(tightened(tight, 'shop', [])).toBe(tight);
  expect(loosenedBy(tight, open)).toEqual([expect.stringContaining('witan calls tighten')]);
  expect(textOf(opened(tight, 'shop'))).toBe(textOf(open));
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
  [call('connection', 'db.default', 1), 'a port that the Service has: 5432, 9187'],
  [call('connection', 'fd00::5', 443), '"witan.dev/egress: [fd00::5]:443"'],
  [call('connection', '198.18.0.21', 80), 'restore the rule'],
  [call('lookup', 'api.example.com', 0), '"witan.dev/egress: api.example.com:PORT"'],
  [call('lookup', 'a??b', 0), 'it is not a host name'],
  [call('ingress', '', 8080), '"witan.dev/ingress: 8080/open"'],
])('advises on %j', (denied, fix) => {
  const { mesh } = tightened(open, 'shop', OBSERVED);
  const fixes = mesh && deniedCalls(mesh, [denied]).map((one) => one.fix);
  expect(fixes).toEqual(fix === undefined ? [] : [expect.stringContaining(fix)]);
});
