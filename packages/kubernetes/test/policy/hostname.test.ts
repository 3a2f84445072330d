/** The host chooses which replica a pod is, but cannot tell its containers different ones. */
import { describe, expect, it } from 'vitest';
import { answersOf } from '../../src/policy/explain.ts';
import { lifeOf, type Asked } from '../../testing/host.ts';
import { guestsOf, refusalsOf, type Guest } from '../support/guest.ts';

const IMAGE = `registry.example.com/app@sha256:${'1'.repeat(64)}`;
const INDEX = "metadata.labels['apps.kubernetes.io/pod-index']";
const JOB_INDEX = "metadata.annotations['batch.kubernetes.io/job-completion-index']";

async function guestOf(kind: string, name: string, index = INDEX, more = {}): Promise<Guest> {
  const env = Object.entries({ POD: 'metadata.name', INDEX: index }).map(([key, fieldPath]) => {
    return { name: key, valueFrom: { fieldRef: { fieldPath } } };
  });
  const containers = [{ name: 'app', image: IMAGE, env }];
  const template = { spec: { runtimeClassName: 'kata-qemu-snp', containers, ...more } };
  const object = { apiVersion: 'v1', kind, metadata: { name: 'db' }, spec: { template } };
  const [guest] = await guestsOf(JSON.stringify(object), { [IMAGE]: { Cmd: ['/app'] } });
  if (guest === undefined) throw new Error('no pod');
  return { ...guest, hosted: { ...guest.hosted, name, values: { INDEX: '1' } } };
}

/** The pod's life, with a text replaced in the requests about one container, or in all. */
function changed(guest: Guest, from: string | RegExp, to: string, only?: string): readonly Asked[] {
  const life = lifeOf(guest.hosted).map((one) =>
    only !== undefined && one.about !== only
      ? one
      : (JSON.parse(JSON.stringify(one).replaceAll(from, to)) as Asked),
  );
  expect(life).not.toEqual(lifeOf(guest.hosted));
  return life;
}

describe('a pod of a StatefulSet', async () => {
  const guest = await guestOf('StatefulSet', 'db-1');

  it('starts, also with a fully qualified hostname', () => {
    expect(refusalsOf(guest)).toEqual([]);
    const qualified = changed(guest, /(hostname(?:":"|=)db-1)/gi, '$1.db.default.svc');
    expect(refusalsOf(guest, qualified)).toEqual([]);
  });

  it.each([
    ['HOSTNAME=db-1', 'HOSTNAME=db-0', 'environment'],
    ['"HOSTNAME=db-1",', '', 'hostname'],
    ['"Hostname":""', '"Hostname":"db-0"', 'hostname'],
    ['POD=db-1', 'POD=db-0', 'environment'],
    ['INDEX=1', 'INDEX=0', 'environment'],
    ['INDEX=1', 'INDEX=db-1', 'environment'],
  ])('refuses a container in which %s becomes %s', (from, to, condition) => {
    const [first] = refusalsOf(guest, changed(guest, from, to, 'app'));
    expect(first).toBe(`CreateContainerRequest app: ${condition}`);
  });

  it.each(['web-1', 'db-01', 'db', 'db-1-0', ''])('refuses the hostname "%s"', (hostname) => {
    const life = changed(guest, '"hostname":"db-1"', `"hostname":"${hostname}"`);
    expect(refusalsOf(guest, life)[0]).toMatch(/^CreateSandboxRequest/);
  });

  it('does not take db-1 for a prefix of db-10', () => {
    const life = changed(guest, /(hostname(?:":"|=)db-1|INDEX=1)/gi, '$10');
    expect(refusalsOf(guest, life)[0]).toBe('CreateContainerRequest app: environment');
  });

  it('is checked from a single request by witan policy check', () => {
    const answers = [lifeOf(guest.hosted), changed(guest, 'POD=db-1', 'POD=db-0')].map((life) => {
      const request = life.filter((one) => one.about === 'app').slice(0, 1);
      return answersOf(guest.policy, request)[0]?.allowed;
    });
    expect(answers).toEqual([true, false]);
  });
});

it("ties a Deployment's pod name to its hostname, unless the template sets one", async () => {
  const plain = await guestOf('Deployment', 'db-5d-x2x4z');
  expect(refusalsOf(plain)).toEqual([]);
  expect(refusalsOf(plain, changed(plain, 'POD=db-5d', 'POD=db-6d'))).not.toEqual([]);
  const named = await guestOf('Deployment', 'db-5d-x2x4z', INDEX, { hostname: 'main' });
  const life = changed(named, /(hostname(?:":"|=))db-5d-x2x4z/gi, '$1main');
  expect(refusalsOf(named, life)).toEqual([]);
});

it('ties the completion index of a Job to its hostname', async () => {
  const guest = await guestOf('Job', 'db-1', JOB_INDEX);
  expect(refusalsOf(guest, changed(guest, 'POD=db-1', 'POD=db-1-x2x4z'))).toEqual([]);
  expect(refusalsOf(guest, changed(guest, 'INDEX=1', 'INDEX=2'))).not.toEqual([]);
});

it.each([
  ['StatefulSet', 'db-1', INDEX],
  ['Deployment', 'db-5d-x2x4z', INDEX],
  ['Job', 'db-1-x2x4z', JOB_INDEX],
])('starts a pod of a %s with hostnameOverride', async (kind, name, index) => {
  const guest = await guestOf(kind, name, index, { hostnameOverride: 'main.example.com' });
  const life = changed(guest, RegExp(`(hostname(?:":"|=))${name}`, 'gi'), '$1main.example.com');
  expect(refusalsOf(guest, life)).toEqual([]);
});
