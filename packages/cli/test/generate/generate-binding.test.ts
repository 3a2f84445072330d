/** Which cluster `witan generate` binds pods to, at first and in updates (I12). */
import { execFileSync } from 'node:child_process';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { COORDINATOR } from '@witan/client/testing';
import { beforeEach, describe, expect, it } from 'vitest';
import { bindingIn } from '../../src/protections/binding.ts';
import { useClusterDesk } from '../support/cluster-desk.ts';

const test = useClusterDesk();
const pod = (digit: string): string =>
  'apiVersion: v1\nkind: Pod\nmetadata:\n  name: web\nspec:\n  runtimeClassName: kata-qemu-snp\n' +
  `  containers:\n  - name: app\n    image: registry.example.com/app@sha256:${digit.repeat(64)}\n`;

beforeEach(async () => {
  const { desk, hardware, fixture } = test;
  const coordinator = hardware.referenceValues(COORDINATOR);
  const { hostData: _own, ...workload } = coordinator;
  await desk.write('values.json', { coordinators: [coordinator], workload });
  await desk.write('pod.yaml', pod('1'));
  await desk.write('alice.pub.pem', fixture.alice.pair.publicKeyPem);
  await desk.witan(['owner', 'create', '--name', 'bob', '--out', desk.directory]);
});

const owners = (...names: readonly string[]): readonly string[] =>
  names.flatMap((name) => ['--owner', test.desk.path(`${name}.pub.pem`)]);
const keep = (): readonly string[] => ['--keep', test.desk.path('first', 'manifest.json')];

function run(out: string, ...more: readonly string[]) {
  const { desk } = test;
  const files = ['-f', desk.path('pod.yaml'), '--reference-values', desk.path('values.json')];
  return desk.witan(['generate', ...files, '--out', desk.path(out), '--no-policy', ...more]);
}

async function generate(out: string, ...more: readonly string[]) {
  const { code, stderr } = await run(out, ...more);
  expect(code, stderr).toBe(0);
  const bytes = await readFile(test.desk.path(out, 'initdata', 'web.toml'));
  return { ...bindingIn(bytes), initdata: bytes.toString(), stderr };
}

describe('a first manifest', () => {
  it('binds pods to the owners who approve, in any order, and to their threshold', async () => {
    const one = await generate('one', ...owners('alice', 'bob'), '--threshold', '2');
    expect(one).toMatchObject({
      kind: 'owners',
      firstOwners: { threshold: 2, owners: { length: 2 } },
    });
    const two = await generate('two', ...owners('bob', 'alice'), '--threshold', '2');
    expect(two.initdata).toBe(one.initdata);
    const holder = ['--recovery-owner', test.desk.path('bob.pub.pem')];
    const { firstOwners } = await generate('three', ...owners('alice'), ...holder);
    expect(firstOwners?.owners).toMatchObject([
      { fingerprint: test.fixture.alice.pair.fingerprint },
    ]);
  });

  it('binds them to a new cluster as well, and set warns at any other', async () => {
    const clusterId = 'ab'.repeat(32);
    const made = await generate('first', ...owners('alice'), '--new-cluster', clusterId);
    expect(made).toMatchObject({ clusterId, firstOwners: { threshold: 1 } });
    expect((await test.set('first/manifest.json')).stderr).toContain('web will not start');
    expect(await run('bad', ...owners('alice'), '--new-cluster', 'ab')).toMatchObject({ code: 2 });
  });

  it('leaves them unbound only when told to, or without owners, and says so', async () => {
    const unbound = { kind: 'none', stderr: expect.stringContaining('any genuine') as unknown };
    expect(await generate('any', ...owners('alice'), '--any-cluster')).toMatchObject(unbound);
    const frozen = { owners: [], updateThreshold: undefined, allowNoUpdates: true };
    const file = await test.desk.write('frozen.json', test.fixture.manifestJson(frozen));
    expect(await generate('frozen', '--keep', file)).toMatchObject(unbound);
  });
});

describe('an update', () => {
  let initdata = '';
  const setFirst = async (): Promise<void> => {
    const { code, stderr } = await test.set('first/manifest.json');
    expect(code, stderr).toBe(0);
    expect(stderr).not.toContain('will not start');
  };

  beforeEach(async () => {
    ({ initdata } = await generate('first', ...owners('alice')));
  });

  it('changes no pod for a further owner, or where the initdata is lost', async () => {
    await setFirst();
    expect(await generate('next', ...keep(), ...owners('alice', 'bob'))).toMatchObject({
      initdata,
    });
    await rm(test.desk.path('first', 'initdata'), { recursive: true });
    expect(await generate('lost', ...keep())).toMatchObject({ initdata });
  });

  it.each([
    ['an owner leaves', ['bob'], []],
    ['the threshold rises', ['alice', 'bob'], ['--threshold', '2']],
  ])('pins the cluster when %s, or warns where none is known', async (_what, names, more) => {
    const change = [...keep(), ...owners(...names), ...more];
    const offline = await generate('offline', ...change);
    expect(offline.initdata).toBe(initdata);
    expect(offline.stderr).toContain('former owners can still');
    expect(offline.stderr).toMatch(/MISSING +web: \(new\) former owners/);
    await setFirst();
    const pinned = await generate('next', ...change);
    expect(pinned.clusterId).toBe(test.fixture.cluster.clusterId);
    expect(pinned.stderr).toMatch(/MISSING +web@\w+: \(new\) former owners/);
    expect(pinned.firstOwners).toEqual(offline.firstOwners);
    const later = await generate('later', '--keep', test.desk.path('next', 'manifest.json'));
    expect(later.initdata).toBe(pinned.initdata);
  });

  it('measures no Coordinator build, unless nobody can approve one', async () => {
    expect(initdata).not.toContain(COORDINATOR.measurement);
    const unbound = await generate('any', ...owners('alice'), '--any-cluster');
    expect(unbound.initdata).toContain(COORDINATOR.measurement);
  });

  it('keeps former owners as approvers, and says so, until --refuse-retired', async () => {
    await setFirst();
    const next = await generate('next', ...keep(), ...owners('bob'));
    expect(next.approvers).toEqual(next.firstOwners);
    expect(next.stderr).toContain('former owners can approve a Coordinator build');
    const again = ['--keep', test.desk.path('next', 'manifest.json'), '--refuse-retired'];
    expect(await run('early', ...again)).toMatchObject({ code: 2 });
    expect(await run('early', ...owners('bob'), '--refuse-retired')).toMatchObject({ code: 2 });
    await test.set('next/manifest.json');
    const strict = await generate('strict', ...again);
    const transitionHash = test.fixture.cluster.head;
    expect(strict.checkpoint).toEqual({ generation: 2, transitionHash });
    expect(strict).toMatchObject({ checkpointEpoch: 1 });
    expect(strict.approvers).not.toEqual(strict.firstOwners);
    const later = await generate('later', '--keep', test.desk.path('strict', 'manifest.json'));
    expect(later.initdata).toBe(strict.initdata);
  });

  it('gives a checkpoint to pods that had measured builds, or warns (I13)', async () => {
    await generate('first', ...owners('alice'), '--any-cluster');
    expect((await generate('offline', ...keep())).stderr).toContain('earlier manifests listed');
    await setFirst();
    expect(await generate('next', ...keep())).toMatchObject({ checkpoint: { generation: 1 } });
  });

  it('reads --keep from a pipe', async () => {
    const pipe = test.desk.path('pipe');
    execFileSync('mkfifo', [pipe]);
    const text = await test.desk.read('first', 'manifest.json');
    const [made] = await Promise.all([generate('next', '--keep', pipe), writeFile(pipe, text)]);
    expect(made).toMatchObject({ initdata });
  });

  it('pins the cluster where the first owners are unknown', async () => {
    await setFirst();
    await rm(test.desk.path('first', 'initdata'), { recursive: true });
    await test.desk.write('pod.yaml', pod('2'));
    expect(await generate('next', ...keep())).toMatchObject({ kind: 'cluster' });
  });

  it('without --keep makes set warn if it names other owners than the first', async () => {
    await setFirst();
    await generate('next', ...owners('bob'));
    expect((await test.set('next/manifest.json')).stderr).toContain('web will not start');
  });
});
