/** The admission policy on a real API server, with real kubectl and Helm. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, assert, beforeAll, describe, expect, it, vi } from 'vitest';
import { parse } from 'yaml';
import { skipUnless } from '@witan/testkit/needs';
import { admissionPolicy, INITDATA_ANNOTATION } from '../src/index.ts';
import { ApiServer, isInstalled } from './support/api-server.ts';
import { IMAGE, transform } from './support/deployments.ts';

const REFUSAL = 'This update would remove Witan from';
const KINDS = ['Deployment', 'StatefulSet', 'DaemonSet', 'ReplicaSet', 'CronJob'];

/** A workload as a chart renders it, with a runtime class if one is given. */
function workload(kind: string, name: string, runtimeClassName?: string): object {
  const labels = { app: name };
  const containers = [{ name: 'app', image: IMAGE }];
  const isJob = kind === 'CronJob';
  const pod = { runtimeClassName, containers, restartPolicy: isJob ? 'Never' : 'Always' };
  const template = { metadata: { labels }, spec: pod };
  const spec = isJob
    ? { schedule: '@daily', jobTemplate: { spec: { template } } }
    : { selector: { matchLabels: labels }, template };
  return { apiVersion: isJob ? 'batch/v1' : 'apps/v1', kind, metadata: { name }, spec };
}

function injected(kind: string, name: string): object {
  return parse(transform(JSON.stringify(workload(kind, name, 'kata-qemu-snp'))).yaml) as object;
}

it('has no objects for a cluster without the API', () => {
  expect(admissionPolicy(29)).toEqual([]);
  expect(admissionPolicy(30)).toHaveLength(2);
});

const absent = ['kube-apiserver', 'etcd', 'kubectl', 'helm'].filter((one) => !isInstalled(one));
const needed = skipUnless(absent.length === 0, `not installed: ${absent.join(', ')}`);

describe('the admission policy', needed, () => {
  let server: ApiServer;
  const kubectl = (...argv: string[]) => server.run('kubectl', argv);
  /** @returns the errors; empty if all objects were admitted */
  const send = (verb: string, items: readonly object[], ...flags: string[]): string => {
    const list = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
    const argv = [verb, '--validate=false', '--filename', '-', ...flags];
    const { status, stderr } = server.run('kubectl', argv, list);
    return status === 0 ? '' : stderr;
  };

  beforeAll(async () => {
    server = new ApiServer();
    await server.start();
    const policy = admissionPolicy(30).map(({ object }) => object);
    assert.equal(send('create', [...policy, ...KINDS.map((kind) => injected(kind, 'web'))]), '');
    await vi.waitFor(
      () => {
        const plain = [workload('Deployment', 'web')];
        assert.include(send('replace', plain, '--dry-run=server'), REFUSAL);
      },
      { timeout: 60_000, interval: 500 },
    );
  }, 240_000);
  afterAll(() => server.stop());

  it('refuses the plain form of every kind of workload', () => {
    const plain = KINDS.map((kind) => workload(kind, 'web'));
    const errors = send('replace', plain);
    for (const kind of KINDS) expect(errors).toContain(`${REFUSAL} ${kind} web.`);
  });

  it.each([
    'spec/initContainers',
    'spec/runtimeClassName',
    `metadata/annotations/${INITDATA_ANNOTATION}`,
  ])('refuses an update that removes only %s', (path) => {
    const patch = JSON.stringify([{ op: 'remove', path: `/spec/template/${path}` }]);
    expect(kubectl('patch', 'deployment/web', '--type=json', '-p', patch).stderr).toContain(
      REFUSAL,
    );
  });

  it('admits updates that keep Witan, add it or never had it, scaling and deletion', () => {
    expect(send('create', [workload('Deployment', 'other')])).toBe('');
    const updates = [workload('Deployment', 'other', 'gvisor'), injected('Deployment', 'other')];
    expect(send('replace', [...updates, injected('CronJob', 'web')])).toBe('');
    expect(kubectl('scale', 'deployment/other', '--replicas=2').status).toBe(0);
    expect(kubectl('delete', 'deployment/other').status).toBe(0);
  });

  it('refuses kubectl apply of the original file, but not of the generated one', () => {
    const secret = (password: string, held?: string): object => ({
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: 'shop', ...(held && { annotations: { 'witan.dev/held': held } }) },
      stringData: { password, user: held === 'true' ? '' : 'admin' },
    });
    const generated = injected('Deployment', 'shop');
    expect(send('apply', [generated, secret('', 'true')], '--server-side')).toBe('');
    const errors = send('apply', [workload('Deployment', 'shop'), secret('hunter2')]);
    for (const kind of ['Deployment', 'Secret'])
      expect(errors).toContain(`${REFUSAL} ${kind} shop.`);
    expect(send('apply', [generated, secret('', 'true'), secret('', 'password')])).toBe('');
    expect(send('apply', [secret('hunter2', 'password')])).toContain(REFUSAL);
    expect(send('apply', [secret('hunter2', 'false'), secret('another')])).toBe('');
  }, 120_000);

  it('fails a plain helm upgrade until the command in its message has run', () => {
    const upgrade = (object: object) => {
      const chart = join(server.directory, 'shop');
      mkdirSync(join(chart, 'templates'), { recursive: true });
      writeFileSync(join(chart, 'Chart.yaml'), 'apiVersion: v2\nname: shop\nversion: 1.0.0\n');
      writeFileSync(join(chart, 'templates/all.yaml'), JSON.stringify(object));
      return server.run('helm', ['upgrade', '--install', 'shop', chart]);
    };
    const runtimeClass = (): string =>
      kubectl('get', 'statefulset/db', '-o', 'jsonpath={..runtimeClassName}').stdout;
    expect(upgrade(injected('StatefulSet', 'db')).status).toBe(0);
    const refused = upgrade(workload('StatefulSet', 'db'));
    expect(refused.status).toBe(1);
    expect(runtimeClass()).toBe('kata-qemu-snp');
    const [, command = ''] = /first run: kubectl (annotate .*=true)/.exec(refused.stderr) ?? [];
    expect(kubectl(...command.split(' ')).status).toBe(0);
    expect(upgrade(workload('StatefulSet', 'db')).status).toBe(0);
    expect(runtimeClass()).toBe('');
  }, 120_000);
});
