/** Pod fields and Service names that Kubernetes enables after 1.34. */
import { readInitdata } from '@witan/manifest';
import { expect, it } from 'vitest';
import { object, warningsOf, workload } from '../support/advice.ts';
import { advising, BOUND, IMAGE, pod, transform } from '../support/deployments.ts';

const MESH = { mesh: true };
const streamOf = (...objects: readonly object[]): string =>
  objects.map((one) => JSON.stringify(one)).join('\n---\n');
const probed = (http: string, grpc: string): string =>
  pod(`    readinessProbe: {httpGet: {port: 80, ${http}}}
    livenessProbe: {grpc: {port: 81, ${grpc}}}\n`);

function settingsOf(yaml: string): unknown {
  const initdata = transform(yaml, MESH).workloads[0]?.initdata ?? new Uint8Array();
  return JSON.parse(readInitdata(initdata).get('witan.json') ?? '');
}

it("measures a probe's protocol and mode, unless they are the defaults", () => {
  const yaml = probed('protocol: HTTP2', 'mode: TLS');
  const mesh = { probes: [{ protocol: 'HTTP2' }, { mode: 'TLS' }] };
  expect(settingsOf(yaml)).toMatchObject({ mesh });
  expect(settingsOf(transform(yaml, MESH).yaml)).toMatchObject({ mesh });
  expect(settingsOf(probed('protocol: HTTP1', 'mode: Plaintext'))).toEqual(
    settingsOf(probed('', '')),
  );
});

it.each([
  ['HTTP1 or HTTP2', probed('protocol: HTTP3', '')],
  ['requires for HTTP2', probed('protocol: HTTP2, scheme: HTTPS', '')],
  ['Plaintext or TLS', probed('', 'mode: tls')],
  ['without dots', pod('  hostnameOverride: a.example.com\n')],
])('refuses a pod in the mesh with the advice "%s"', (advice, yaml) => {
  expect(() => transform(yaml, MESH)).toThrow(advising(advice));
});

it.each([{ 'witan.dev/mesh': 'true' }, { 'witan.dev/encrypted-volumes': 'data' }])(
  'refuses a hostnameOverride that would give all replicas one ordinal: %j',
  (annotations) => {
    const volumeMounts = [{ name: 'data', mountPath: '/data' }];
    const isEncrypted = 'witan.dev/encrypted-volumes' in annotations;
    const containers = [{ name: 'app', image: IMAGE, ...(isEncrypted && { volumeMounts }) }];
    const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
    const spec = {
      serviceName: 'db',
      volumeClaimTemplates: isEncrypted ? [{ metadata: { name: 'data' }, spec: claim }] : [],
      template: {
        metadata: { annotations },
        spec: { runtimeClassName: 'kata-qemu-snp', hostnameOverride: 'db-0', containers },
      },
    };
    const yaml = streamOf(object('StatefulSet.apps', 'db', { spec }));
    expect(() => transform(yaml, BOUND)).toThrow(advising('no hostnameOverride'));
  },
);

it('warns of a stop signal that the policy refuses', () => {
  const warnings = (stopSignal: string): readonly string[] =>
    warningsOf([workload('web', {}, { lifecycle: { stopSignal } })], {});
  expect(warnings('SIGUSR1')).toEqual([expect.stringContaining('refuses the stopSignal SIGUSR1')]);
  expect(warnings('SIGRTMIN+3')).toEqual([]);
});

it.each([
  [{ defaultUser: 70 }, true],
  [{ items: [{ key: 'a', path: 'a', user: 70 }] }, true],
  [{ defaultUser: 1000 }, false],
  [{}, false],
])('warns if verified copies get another owner than that of %j: %s', (more, isWarned) => {
  const spec = {
    securityContext: { runAsUser: 1000, runAsNonRoot: true },
    volumes: [{ name: 'conf', configMap: { name: 'conf', ...more } }],
  };
  const web = workload('web', {}, { volumeMounts: [{ name: 'conf', mountPath: '/conf' }] }, spec);
  const { workloads } = transform(streamOf(web, object('ConfigMap', 'conf', { data: { a: 'b' } })));
  expect(workloads[0]?.warnings.join().includes('belong to user 1000')).toBe(isWarned);
});

it('finds the callers of a Service whose name starts with a digit', () => {
  const spec = { selector: { app: 'auth' }, ports: [{ port: 8080 }] };
  const server = [workload('auth'), object('Service', '2fa', { spec })];
  const inside = workload('web', {}, { args: ['$(2FA_SERVICE_HOST)'] });
  expect(transform(streamOf(...server, inside), MESH).yaml).toContain('2FA_SERVICE_PORT');
  const outside = workload('web', {}, { args: ['http://2fa:8080'] }, { runtimeClassName: 'runc' });
  expect(warningsOf([...server, outside]).join()).toContain('cannot call the Service 2fa');
});
