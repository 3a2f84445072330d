/** Custom resources, misspelled kinds, and settings for objects other than pods. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { deployment, GenerateFixture } from '../support/generate-fixture.ts';

const WEB = deployment('web');
const ALL = ['--all', '--runtime-class', 'kata-qemu-snp'];
let fixture: GenerateFixture;

beforeAll(async () => {
  fixture = await GenerateFixture.open();
});
afterAll(() => fixture.desk.close());

const object = (apiVersion: string, kind: string, rest: string = 'spec: {}'): string =>
  `---\napiVersion: ${apiVersion}\nkind: ${kind}\nmetadata: { name: db }\n${rest}\n`;
const withTemplate = (apiVersion: string, kind: string): string =>
  deployment('db').replace('apps/v1', apiVersion).replace('Deployment', kind);
const config = async (kind: string, setting: string): Promise<readonly string[]> => [
  '--config',
  await fixture.write('c.yaml', `workloads: [{ match: { kind: ${kind} }, ${setting} }]`),
];

it.each([
  ['postgresql.cnpg.io/v1', 'Cluster'],
  ['kafka.strimzi.io/v1beta2', 'Kafka'],
  ['monitoring.coreos.com/v1', 'Prometheus'],
  ['serving.kserve.io/v1beta1', 'InferenceService'],
  ['argoproj.io/v1alpha1', 'Workflow'],
  ['sparkoperator.k8s.io/v1beta2', 'SparkApplication'],
])('refuses to select %s %s, and names it once it is excluded', async (version, kind) => {
  const text = WEB + object(version, kind);
  expect(await fixture.generate(text, ...ALL)).toMatchObject({
    code: 2,
    error: { code: 'KUBERNETES_OPERATOR_PODS' },
  });
  const excluded = await config(kind, 'confidential: false');
  const { warnings } = await fixture.generate(text, ...ALL, '--strict', ...excluded);
  expect(warnings.join()).toContain(`the pods of ${kind} default/db cannot be confidential`);
});

it('refuses a template that its operator changes', async () => {
  const { error } = await fixture.generate(withTemplate('ray.io/v1', 'RayCluster'), '--strict');
  expect(error?.description).toContain('KubeRay changes');
});

it.each([
  ['they are not confidential', false, object('example.com/v1', 'Cluster')],
  ['must not change the pod template', true, withTemplate('example.com/v1', 'Cluster')],
])('says "%s" of an unknown kind, which --strict needs a rule for', async (line, value, text) => {
  expect((await fixture.generate(WEB + text, ...ALL)).warnings.join()).toContain(line);
  const { error } = await fixture.generate(WEB + text, ...ALL, '--strict');
  expect(error?.description).toContain(`confidential: ${value}`);
  const decided = await config('Cluster', `confidential: ${value}`);
  expect((await fixture.generate(WEB + text, '--strict', ...decided)).code).toBe(0);
});

it('says nothing of kinds without pods, or with an unchanged template', async () => {
  const text = [
    withTemplate('argoproj.io/v1alpha1', 'Rollout'),
    object('monitoring.coreos.com/v1', 'ServiceMonitor'),
    object('gateway.networking.k8s.io/v1', 'HTTPRoute'),
    object('autoscaling/v1', 'HorizontalPodAutoscaler'),
  ].join('');
  const { warnings } = await fixture.generate(deployment('db'));
  expect((await fixture.generate(text, ...ALL, '--strict')).warnings).toHaveLength(warnings.length);
});

it.each([
  ['Secret', object('v1', 'Secert', 'stringData: { password: hunter2 }')],
  ['Secret', object('v1', 'secret', 'data: { password: hunter2= }')],
  ['v1', object('core.io/v1', 'Secret', 'stringData: { password: hunter2 }')],
  ['StatefulSet', withTemplate('apps/v1', 'Statefulset')],
])('stops for a misspelled %s', async (meant, text) => {
  const { error, stdout, stderr } = await fixture.generate(WEB + text, '--hold-secrets');
  expect(error?.description).toContain(`${meant}; otherwise Witan cannot protect`);
  expect(stdout + stderr).not.toContain('hunter2');
});

it.each([
  ['ConfigMap', object('v1', 'Configmap', 'data: { a: b }')],
  ['apps/v1', withTemplate('app/v1', 'Deployment')],
])('names a misspelled %s that costs no protection', async (meant, text) => {
  const { warnings } = await fixture.generate(WEB + text, '--hold-secrets');
  expect(warnings.join()).toContain(`did you mean ${meant}?`);
});

it.each([true, false])("warns of Reloader's annotation: %s", async (isOn) => {
  const annotations = { 'reloader.stakater.com/auto': String(isOn) };
  const { warnings } = await fixture.generate(deployment('web', {}, { object: { annotations } }));
  expect(warnings.join().includes('--reload-strategy=annotations')).toBe(isOn);
});

it("takes a Service's callers from the configuration file", async () => {
  const text =
    WEB + object('v1', 'Service', 'spec: { selector: { app: web }, ports: [{ port: 80 }] }');
  const run = async (kind: string) => {
    const callers = await config(kind, 'annotations: { witan.dev/callers: [blog, wiki] }');
    return await fixture.generate(text, '--mesh', '--application', 'shop', ...callers);
  };
  expect((await run('Service')).error).toBeUndefined();
  expect(JSON.parse(await fixture.desk.read('made/manifest.json'))).toMatchObject({
    mesh: { services: { 'db.default': { callers: ['blog', 'wiki'] } } },
  });
  expect((await run('Deployment')).error?.description).toContain('at least one Service');
});
