/** What `generate` does with a pod of the class kata-remote. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readInitdata } from '@witan/manifest';
import { expect, it } from 'vitest';
import { rulesOf, unmetConditions, type PodPolicy } from '../src/index.ts';
import { ownImage } from '../src/policy/own-images.ts';
import { advising, BOUND, IMAGE, pod, transform } from './support/deployments.ts';

const SETTINGS = { ...BOUND, images: new Map([[IMAGE, ownImage('coordinator')]]) };
const SCRATCH = `    volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, emptyDir: {}}]
`;

const peerPod = (more = '', annotations = ''): string =>
  pod(more, `  annotations: {${annotations}}\n`).replace('kata-qemu-snp', 'kata-remote');

function textsOf(yaml: string): ReadonlyMap<string, string> {
  return readInitdata(transform(yaml, SETTINGS).workloads[0]?.initdata ?? new Uint8Array());
}

function policyOf(yaml: string): PodPolicy {
  const { pod: policy } = rulesOf(textsOf(yaml).get('policy.rego') ?? '');
  if (policy === undefined) throw new Error('no policy');
  return policy;
}

it('always measures aa.toml and cdh.toml (I13)', () => {
  expect([...textsOf(peerPod()).keys()]).toEqual(expect.arrayContaining(['aa.toml', 'cdh.toml']));
  const proxied = textsOf(peerPod('', 'witan.dev/registry-proxy: "http://proxy:3128"'));
  expect(proxied.get('cdh.toml')).toContain('proxy:3128');
  expect(proxied.has('aa.toml')).toBe(true);
  expect(textsOf(pod()).has('aa.toml')).toBe(false);
});

it('moves an emptyDir into memory, leaves configfs out, and is idempotent', () => {
  const { yaml, workloads } = transform(peerPod(SCRATCH), SETTINGS);
  expect(workloads[0]?.warnings.join()).toContain('emptyDir data in memory');
  expect(policyOf(yaml).containers['app']?.mounts['/data']?.memory).toBe('data');
  expect(yaml).not.toContain('configfs');
  expect(transform(yaml, SETTINGS).yaml).toBe(yaml);
});

it("does not accept bare metal's gate, which the forwarder can open, or its evidence", () => {
  const unmet = (policy: PodPolicy) => unmetConditions({ pod: policy, settings: {}, spec: {} });
  expect(unmet(policyOf(peerPod()))).toMatchObject({ startGate: [], ownContainers: [] });
  const { startGate, ownContainers } = unmet({ ...policyOf(pod()), peerPod: true });
  expect(startGate).toEqual(['container app has no mount at /witan/.started']);
  expect(ownContainers.join()).toContain('WITAN_PLATFORM');
});

it.each([
  [
    'no encrypted volumes',
    SCRATCH.replace('emptyDir: {}', 'persistentVolumeClaim: {claimName: a}'),
    'witan.dev/encrypted-volumes: data',
  ],
  ['no block devices', '    volumeDevices: [{name: data, devicePath: /dev/data}]\n', ''],
  ['no GPUs', '    resources: {limits: {nvidia.com/pgpu: 1}}\n', ''],
  ['no key broker', '', 'witan.dev/registry-credentials: default/registry/login'],
])('allows %s', (advice, more, annotations) => {
  expect(() => transform(peerPod(more, annotations), SETTINGS)).toThrow(advising(advice));
});

it("refuses initdata that does not fit into Azure's user data", () => {
  const noise = createHash('shake256', { outputLength: 15_000 }).digest('hex');
  const large = `    args: [x${noise}]\n`;
  expect(() => transform(peerPod(large), SETTINGS)).toThrow(advising('user data'));
  expect(transform(pod(large), SETTINGS).workloads).toHaveLength(1);
});

it('closes the evidence port, unless the owner opens it', () => {
  const isBlocked = (yaml: string) =>
    policyOf(yaml).containers['witan-initializer']?.arguments.includes('--block-evidence-port');
  const key = 'witan.dev/block-evidence-port';
  const pods = [
    peerPod(),
    pod('', `  annotations: {${key}: "true"}\n`),
    peerPod('', `${key}: "false"`),
    pod(),
  ];
  expect(pods.map(isBlocked)).toEqual([true, true, false, false]);
  const nonRoot = peerPod('    securityContext: {runAsNonRoot: true, runAsUser: 7}\n');
  expect(policyOf(nonRoot).containers).toMatchObject({
    'witan-initializer': { uid: 0, gids: [15006], capabilities: ['NET_ADMIN'] },
    'witan-renewer': { gids: [15006], capabilities: [] },
  });
  expect(() => textsOf(peerPod('    env: [{name: WITAN_RENEW, value: "true"}]\n'))).toThrow(
    advising(key),
  );
  const inGroup = '    securityContext: {runAsUser: 7, runAsGroup: 15006}\n';
  expect(() => textsOf(peerPod(inGroup))).toThrow(advising('15006'));
  const open = policyOf(peerPod(inGroup, `${key}: "false"`));
  const initializer = policyOf(peerPod()).containers['witan-initializer'];
  assert(initializer !== undefined);
  const edited = { ...open, containers: { ...open.containers, 'witan-initializer': initializer } };
  const unmet = [open, edited].map((one) => unmetConditions({ pod: one, settings: {}, spec: {} }));
  expect(unmet.map(({ evidencePort }) => evidencePort.length)).toEqual([0, 1]);
});
