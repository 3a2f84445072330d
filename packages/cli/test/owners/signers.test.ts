/** Everybody who signs or verifies a manifest sees the same list of protections (I13). */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { fromUtf8 } from '@witan/core';
import { writeInitdata } from '@witan/manifest';
import { COORDINATOR } from '@witan/client/testing';
import { rulesOf } from '@witan/kubernetes';
import { beforeEach, expect, it } from 'vitest';
import { readDocuments } from '../../src/protections/documents.ts';
import { missingIn, reviewOf } from '../../src/protections/review.ts';
import { useClusterDesk } from '../support/cluster-desk.ts';
import type { Said } from '../support/desk.ts';
import { KataFixture, TCB } from '../support/kata-fixture.ts';
import { readManifest } from '../../src/manifests/manifest-file.ts';

const OPEN = fromUtf8(writeInitdata({ 'witan.json': '{"kind":"Workload","coordinator":{}}' }));
const NO_POLICY = 'no guest policy: the host can run any program in the pod';

interface Result {
  readonly ok: boolean;
  readonly protections: { readonly items: readonly { id: string; text: string }[] };
}

const test = useClusterDesk();
const witan = (...argv: readonly string[]): Promise<Said> =>
  test.desk.witan([...argv, ...test.endpoints()]);
const next = (): readonly string[] => ['--manifest', test.desk.path('next', 'manifest.json')];
const textsIn = ({ stdout }: Said): readonly string[] =>
  (JSON.parse(stdout) as Result).protections.items.flatMap(({ id, text }) =>
    id === 'replicas' ? [] : [text],
  );

beforeEach(async () => {
  await test.set();
  const hostData = createHash('sha256').update(OPEN).digest('hex');
  const values = test.hardware.referenceValues({ ...COORDINATOR, hostData });
  const workloads = { open: { referenceValues: [values], dnsNames: ['open'] } };
  await mkdir(test.desk.path('next', 'initdata'), { recursive: true });
  await test.desk.write('next/initdata/open.toml', OPEN);
  await test.desk.write('next/manifest.json', test.fixture.manifestJson({ workloads }));
});

it('is the same in approve, set, verify and the report', async () => {
  const { desk } = test;
  const prepare = ['--owner', 'alice', '--prepare', desk.path('to-sign'), '--json'];
  const approved = await witan('approve', ...next(), ...prepare);
  const set = await test.set('next/manifest.json', '--json');
  const verified = await witan('verify', ...next(), '--json', '--report', desk.path('page.html'));
  const text = await witan('verify', ...next());
  const wanted = textsIn(verified);
  expect(wanted).toContain(NO_POLICY);
  expect(textsIn(approved).toSorted()).toEqual(textsIn(set).toSorted());
  expect(new Set(textsIn(set))).toEqual(new Set(wanted));
  const page = (await desk.read('page.html')).replaceAll('&#39;', "'");
  const summary = await desk.read('to-sign.txt');
  const lacking = (place: string): readonly string[] =>
    wanted.filter((one) => !place.includes(one));
  for (const place of [summary, text.stdout, page]) expect(lacking(place)).toEqual([]);
  // An update only names the kinds that it leaves unchanged.
  for (const { stderr } of [approved, set]) {
    expect(lacking(stderr)).toEqual([expect.stringContaining('the host controls network')]);
    expect(stderr).toMatch(/unchanged: .*network and clock/);
  }
  expect(text.code).toBe(0);
  expect(text.stdout).toMatch(/\nVerified, with \d protections missing\.\n$/);
});

it('fails verify --strict', async () => {
  await test.set('next/manifest.json');
  const said = await witan('verify', ...next(), '--strict');
  expect(said.code).toBe(3);
  expect(said.stdout).toMatch(/FAIL +protections .*policy[^]*NOT VERIFIED/);
  const json = await witan('verify', ...next(), '--strict', '--json');
  expect(JSON.parse(json.stdout)).toMatchObject({ ok: false });
});

it('is that of the active manifest, which another owner may have set', async () => {
  const other = ['--config-dir', test.desk.path('other')];
  await witan('verify', '--manifest', test.desk.path('manifest.json'), ...other);
  await test.set('next/manifest.json');
  const said = await witan('verify', ...other, '--initdata', test.desk.path('next'));
  expect(said.stdout).toContain(`open: ${NO_POLICY}`);
  expect(await witan('verify', '--initdata', test.desk.path('absent'))).toMatchObject({ code: 2 });
});

it('names the replicas that verify did not attest', async () => {
  const [first] = test.fixture.replicas;
  const said = await test.desk.witan(['verify', '--endpoint', first?.address ?? '']);
  expect(said.stdout).toMatch(/MISSING .*attested 1 of 3 replicas, not witan-1, witan-2/);
});

it('names a recovery that owners have not confirmed', async () => {
  for (const { faults } of test.fixture.replicas) {
    faults.deployment = (answer) => ({ ...answer, unconfirmed: true });
  }
  expect((await witan('verify')).stdout).toMatch(/MISSING .*witan cluster confirm/);
  expect((await test.set()).stderr).toMatch(/MISSING .*witan cluster confirm/);
});

it('lacks nothing after install and generate for real hardware, in any directory', async () => {
  const { desk } = test;
  const image = `registry.example.com/app@sha256:${'1'.repeat(64)}`;
  const spec = { runtimeClassName: 'kata-qemu-snp', containers: [{ name: 'app', image }] };
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'web' }, spec };
  await desk.witan(['owner', 'create', '--name', 'bob', '--out', desk.directory]);
  const owner = ['--owner', desk.path('bob.pub.pem')];
  const values = ['--reference-values', desk.path('values.json')];
  await (await KataFixture.on(desk)).measure('kata-qemu-snp', ...TCB, '--max-vcpus', '2');
  const from = [
    '--tee',
    'snp',
    '--reference-values-from',
    desk.path('guest.json'),
    '--image',
    image,
  ];
  expect(await desk.witan(['install', ...from, ...values, ...owner])).toMatchObject({ code: 0 });
  const generate = async (command: string, ...more: readonly string[]): Promise<Said> => {
    const images = await desk.write('images.json', { [image]: { Cmd: [command] } });
    const files = ['-f', await desk.write('pod.json', pod), '--image-configurations', images];
    const initializer = ['--initializer-image', image.replaceAll('1', '2')];
    return await desk.witan(['generate', ...files, ...initializer, ...values, ...more]);
  };
  const first = await generate('/one', ...owner, '--strict', '--out', desk.path('a'));
  expect(first.stderr).toMatch(/ok +Coordinators, web: the guest policy enforces/);
  const keep = ['--keep', desk.path('a', 'manifest.json')];
  const second = await generate('/two', ...keep, '--out', desk.path('b'));
  expect(second.stderr).toMatch(/web - containers\.app\.arguments .*"\/one"/);
  const path = desk.path('b', 'manifest.json');
  const review = reviewOf(await readManifest(path), await readDocuments({ manifest: path }));
  expect(missingIn(review)).toEqual([]);
});

it.for(['347d056', 'ebf716f9'])('knows the rules of %s as outdated', (release, { skip }) => {
  const path = `${release}:packages/kubernetes/src/policy/gen/rules.ts`;
  let source = '';
  try {
    source = execFileSync('git', ['show', path], { encoding: 'utf8', stdio: 'pipe' });
  } catch {
    skip('the history of the repository is not here');
  }
  const rules = JSON.parse(/RULES: string = (".*");\n/.exec(source)?.[1] ?? '') as string;
  const lists = { copied: [], changing: [], fsGroups: [] };
  const pod = JSON.stringify({ ...lists, sysctls: {}, annotations: {}, containers: {} });
  expect(rulesOf(`${rules}\n# This pod.\npod := ${pod}`).state).toBe('outdated');
  expect(rulesOf(`${rules} \n# This pod.\npod := ${pod}`).state).toBe('unknown');
});
