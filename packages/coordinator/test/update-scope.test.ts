/** Which pods an update wakes and renews under `"renewOnUpdate": "changed"`. */
import { setImmediate } from 'node:timers/promises';
import { finishSlices, generation, utf8 } from '@witan/core';
import { manifestFor, meshExcerpt, meshViewOf, readMesh, type Workload } from '@witan/manifest';
import { applicationsOf, attachmentsOf, revisionOf } from '@witan/state-machine/testing';
import fc from 'fast-check';
import { expect, it, onTestFinished, vi } from 'vitest';
import { oldestGeneration } from '@witan/state-machine';
import { ClusterRevocations } from '../src/services/trust/revocations.ts';
import { TrustWatch, watcherOf } from '../src/services/trust/trust-watch.ts';
import { cachedExcerpt, trustOf } from '../src/services/trust/trust.ts';
import { affectedWorkloads, credentialsTag } from '../src/services/trust/update-scope.ts';
import { LeaderState } from './support/state.ts';

const NEW_NAME = { w1: { dnsNames: ['new'] } };
/** Two values with one version, as after a rollback. */
const REVISIONS = ['one', 'two'].map((value) => revisionOf('w3', { secrets: { w3: [1, value] } }));

/** A chain of applications, each of which calls the next, and one workload outside the mesh. */
async function chain(count: number, hasAllLists = true, isStable = false) {
  const names = Array.from({ length: count }, (_, at) => `w${at}`);
  const each = (make: (name: string, at: number) => object) =>
    Object.fromEntries(names.map((name, at) => [name, make(name, at)]));
  const calls = (at: number) => (at + 1 < count ? [`w${at + 1}:80`] : []);
  const mesh = {
    workloads: each((_, at) => ({ namespace: 'n', address: at + 1, callsPods: calls(at) })),
  };
  const leader = new LeaderState();
  if (isStable) leader.supported = 5;
  const { machine } = leader;
  const set = (changes: object = {}, top: object = {}) => {
    const entries = each((application) => ({
      application,
      secrets: ['key'],
      importedSecrets: [application],
    }));
    return leader.must(
      'manifest-set',
      leader.set(
        { ...entries, plain: {}, ...changes },
        { mesh, renewOnUpdate: isStable ? undefined : 'changed', ...top },
        attachmentsOf(REVISIONS),
      ),
    );
  };
  await set();
  const watch = new TrustWatch(Infinity, () => Promise.resolve(hasAllLists));
  onTestFinished(() => watch.stop());
  watch.changed(machine, true);
  const wait = (name: string) =>
    watch.wait(60_000, new AbortController().signal, watcherOf(machine, name));
  const woken: string[] = [];
  for (const name of names) void wait(name).then(() => woken.push(name));
  const tags = names.map((name) => credentialsTag(machine, name));
  const outcome = async () => {
    // Every change wakes a caller that names no workload.
    await Promise.all([wait(''), Promise.resolve(watch.changed(machine, true))]);
    await setImmediate();
    return {
      woken,
      renewed: names.filter((name, at) => credentialsTag(machine, name) !== tags[at]),
    };
  };
  return { leader, machine, names, set, outcome, wait };
}

it.for([10, 100])('renews one of %d applications, and wakes only its peers', async (count) => {
  const { set, outcome, machine } = await chain(count);
  const meshCa = machine.meshCaCertificate;
  await set(NEW_NAME);
  expect(await outcome()).toEqual({ woken: ['w0', 'w1', 'w2'], renewed: ['w1'] });
  expect(machine.meshCaCertificate).not.toEqual(meshCa);
});

it('does the same under a stable CA, and wakes pods outside the mesh to revoke', async () => {
  const { leader, set, outcome, wait } = await chain(10, true, true);
  const plain = vi.fn<() => void>();
  void wait('plain').then(plain);
  await set(NEW_NAME);
  expect(await outcome()).toEqual({ woken: ['w0', 'w1', 'w2'], renewed: ['w1'] });
  expect(plain).not.toHaveBeenCalled();
  await leader.must('issued', leader.issue('w1'));
  await set();
  expect((await outcome()).woken).toEqual(['w0', 'w1', 'w2']);
  expect(plain).toHaveBeenCalledOnce();
});

it('renews only the workloads that receive an imported secret', async () => {
  const { machine, outcome } = await chain(5);
  const secrets = machine.secrets.table as unknown as { put(record: object): void };
  secrets.put({ name: 'w3', version: 1, value: utf8('value') });
  Object.assign(secrets, { revision: 7 });
  expect(await outcome()).toEqual({ woken: ['w3'], renewed: ['w3'] });
});

it('renews only the workloads whose held value an update changes', async () => {
  const { machine, set, outcome } = await chain(5);
  await set({}, { applications: applicationsOf(REVISIONS) });
  expect(await outcome()).toEqual({ woken: ['w3'], renewed: ['w3'] });
  const before = credentialsTag(machine, 'w3');
  await set({}, { applications: applicationsOf(REVISIONS.toReversed()) });
  expect(credentialsTag(machine, 'w3')).not.toBe(before);
});

it.for<[string, object]>([
  ['the owners change (I12)', { owners: [], updateThreshold: undefined, allowNoUpdates: true }],
  ['the option is removed', { renewOnUpdate: undefined }],
  ['the option is all', { renewOnUpdate: 'all' }],
])('renews all pods if %s', async ([, top]) => {
  const { set, outcome, names } = await chain(5);
  await set({}, top);
  expect(await outcome()).toEqual({ woken: names, renewed: names });
});

it('renews all pods for a rotation step, and for an update that ends a rotation', async () => {
  const { leader, machine, set, outcome, names } = await chain(5);
  leader.apply(await leader.stepCommand({ target: 'secret', name: 'key' }));
  expect(await outcome()).toEqual({ woken: names, renewed: names });
  leader.apply(await leader.stepCommand({ target: 'mesh-ca', step: 'prepare', force: false }));
  const prepared = credentialsTag(machine, 'w0');
  await set();
  expect(credentialsTag(machine, 'w0')).not.toBe(prepared);
});

it('renews all pods for the first mesh CA of a new seed', async () => {
  const { machine, set, outcome, names } = await chain(5);
  await set();
  vi.spyOn(machine.rotations, 'seedOfMeshCa').mockReturnValue(2);
  expect(await outcome()).toEqual({ woken: names, renewed: names });
});

it('wakes all pods if the replica skipped a generation (I15)', async () => {
  const { set, outcome, names } = await chain(5);
  await set(NEW_NAME);
  await set();
  expect((await outcome()).woken).toEqual(names);
});

it('wakes all pods if the holder of a volume is displaced', async () => {
  const { machine, outcome, names } = await chain(5);
  vi.spyOn(machine.volumes, 'revocations', 'get').mockReturnValue(1);
  expect(await outcome()).toEqual({ woken: names, renewed: [] });
});

it('lets no pod keep its certificate while a CA has no CRL', async () => {
  const { leader, machine, set, outcome, names } = await chain(5, false);
  await set();
  expect((await outcome()).woken).toEqual(names);
  const cluster = {
    clusterId: machine.clusterId,
    seeds: { of: () => leader.seed },
    state: { machine },
  } as never;
  const tagWithin = (bytes: number) => {
    const revocationsOf = () => new ClusterRevocations(cluster, leader.clock, bytes);
    return trustOf({ revocationsOf, trustWatch: new TrustWatch() }, cluster, 'w0', 1)
      .credentialsTag;
  };
  expect([tagWithin(10_000), tagWithin(0)]).toEqual([credentialsTag(machine, 'w0'), undefined]);
});

it('tells pods to renew long before their manifest is pruned', async () => {
  const { machine, set, outcome, names } = await chain(2);
  while ((await set().then(outcome)).woken.length === 0)
    expect(machine.generation).toBeLessThan(23);
  expect([machine.generation, oldestGeneration(machine)]).toEqual([23, 2]);
  expect((await set().then(outcome)).woken).toEqual(names);
  const largest = new Uint8Array(16 * 2 ** 20);
  expect(
    oldestGeneration({
      certificates: machine.certificates,
      generation: generation(100),
      manifestBytes: () => largest,
    }),
  ).toBe(98);
});

it('needs state version 4, is hidden from released pods, and has two values', async () => {
  const leader = new LeaderState();
  await leader.must('manifest-set', leader.set({ web: {} }, { renewOnUpdate: 'changed' }));
  const { manifest } = leader.machine;
  expect(manifest?.stateVersion).toBe(4);
  expect(Buffer.from(manifestFor(manifest as never, 'web')).toString()).not.toContain(
    'renewOnUpdate',
  );
  await expect(leader.set({ web: {} }, { renewOnUpdate: 'none' })).rejects.toMatchObject({
    code: 'MANIFEST_BAD_VALUE',
  });
});

it('builds the rules of a workload once for each manifest and format', async () => {
  for (const count of [2, 3]) {
    const { machine } = await chain(count);
    const mesh = machine.manifest?.mesh;
    for (const name of ['w0', 'w1'])
      expect(cachedExcerpt(machine, name, 1).mesh).toEqual(meshExcerpt(mesh, name));
    expect(cachedExcerpt(machine, 'w1', 1)).toBe(cachedExcerpt(machine, 'w1', 1));
    expect(cachedExcerpt(machine, 'w1', 0)).not.toBe(cachedExcerpt(machine, 'w1', 1));
  }
});

const NAMES = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'];
const some = (minLength: number, maxLength: number) => fc.subarray(NAMES, { minLength, maxLength });
/** A workload and a Service. */
const PART = fc.record({
  text: fc.constantFrom('one', 'other'),
  application: fc.constantFrom('x', 'y', 'z'),
  applicationCalls: fc.constantFrom(undefined, 'any', 'listed'),
  calls: some(0, 1),
  callsPods: some(0, 1),
  targets: some(1, 2),
  isHeadless: fc.boolean(),
});
type Part = typeof PART extends fc.Arbitrary<infer Value> ? Value : never;

function entriesOf(parts: readonly Part[]) {
  const all = parts.map((part, at) => ({ ...part, name: NAMES[at] ?? '', address: at + 1 }));
  const at80 = (names: readonly string[], suffix = '') =>
    names.map((name) => `${name}${suffix}:80`);
  const workloads = all.map(
    ({ name, address, calls, callsPods, applicationCalls }) =>
      [
        name,
        {
          namespace: 'n',
          address,
          calls: at80(calls, '-svc.n'),
          callsPods: at80(callsPods),
          applicationCalls,
        },
      ] as const,
  );
  const services = all.map(
    ({ name, address, targets, isHeadless }) =>
      [
        `${name}-svc.n`,
        {
          address: 100 + address,
          headless: isHeadless ? `${name}-svc` : undefined,
          ports: [{ port: 80, targets: at80(targets) }],
        },
      ] as const,
  );
  const mesh = readMesh(
    utf8(
      JSON.stringify({
        workloads: Object.fromEntries(workloads),
        services: Object.fromEntries(services),
      }),
    ),
  );
  for (const { name, application } of all)
    Object.assign(mesh.workloads.get(name) ?? {}, { application });
  return { mesh, workloads: new Map(all.map(({ name, text }) => [name, { text } as Workload])) };
}

it('finds every workload whose rules change or mention a changed workload (I15)', () => {
  const parts = fc.array(PART, { minLength: NAMES.length, maxLength: NAMES.length });
  let spared = 0;
  const property = fc.property(parts, fc.nat(NAMES.length - 1), PART, (first, at, other) => {
    const before = entriesOf(first);
    for (const [key, value] of Object.entries(other)) {
      const after = entriesOf(first.with(at, { ...(first[at] as Part), [key]: value }));
      const affected = finishSlices(affectedWorkloads(before, after));
      const isRevoked = key === 'text' && value !== first[at]?.text;
      for (const name of NAMES.filter((one) => !affected.has(one))) {
        const view = JSON.stringify(meshViewOf(before.mesh, name));
        expect(JSON.stringify(meshViewOf(after.mesh, name))).toBe(view);
        expect(isRevoked && view.includes(`"${NAMES[at]}"`)).toBe(false);
        if (isRevoked) spared += 1;
      }
    }
  });
  fc.assert(property, { numRuns: 200 });
  expect(spared).toBeGreaterThan(50);
});
