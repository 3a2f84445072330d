/** What `generate` does for nodes with CRI-O. */
import { readInitdata } from '@witan/manifest';
import { expect, it } from 'vitest';
import { describePolicy, rulesOf, unmetConditions, type PodPolicy } from '../src/index.ts';
import { ownImage } from '../src/policy/own-images.ts';
import { advising, BOUND, IMAGE, pod, transform } from './support/deployments.ts';

const images = new Map([[IMAGE, { ...ownImage('coordinator'), volumes: ['/data'] }]]);
const MESH = { mesh: true, kubernetesMinor: 34 };

function policyOf(yaml: string, more: object = {}): PodPolicy {
  const settings = { ...BOUND, images, containerRuntime: 'cri-o', ...more } as const;
  const texts = readInitdata(transform(yaml, settings).workloads[0]?.initdata ?? new Uint8Array());
  const { state, pod: policy } = rulesOf(texts.get('policy.rego') ?? '');
  if (state !== 'current' || policy === undefined) throw new Error(`the rules are ${state}`);
  return policy;
}

it("measures the runtime with CRI-O's defaults, and nothing for containerd", () => {
  const policy = policyOf(pod());
  expect(describePolicy(policy)).toContain('It accepts the requests of CRI-O only.');
  const { capabilities, environment, mounts } = policy.containers['app'] ?? {};
  expect(capabilities?.join(' ')).toBe(
    'CHOWN DAC_OVERRIDE FOWNER FSETID KILL NET_BIND_SERVICE SETGID SETPCAP SETUID',
  );
  expect(environment).toContain('TERM=xterm');
  expect(mounts?.['/data']?.copied).toBeUndefined();
  expect(unmetConditions({ pod: policy, settings: {}, spec: {} }).ownContainers).toEqual([]);
  const usual = policyOf(pod(), { containerRuntime: 'containerd' });
  expect(usual).toEqual(policyOf(pod(), { containerRuntime: undefined }));
  expect(JSON.stringify(usual)).not.toMatch(/containerRuntime|containerenv|TERM/);
});

it('runs the initializer as a user of its image', () => {
  const yaml = pod('  securityContext: {runAsUser: 1000, runAsNonRoot: true}\n');
  expect(policyOf(yaml).containers['witan-initializer']?.uid).toBe(65_532);
});

it('refuses a privileged container', () => {
  const yaml = pod('    securityContext: {privileged: true}\n');
  expect(() => policyOf(yaml)).toThrow(advising('with CRI-O'));
});

it("keeps a meshed container from the sandbox's writable /proc/sys", () => {
  const yaml = pod('  shareProcessNamespace: true\n');
  expect(() => policyOf(yaml, MESH)).toThrow(advising('with CRI-O'));
  const unmet = (policy: PodPolicy) =>
    unmetConditions({ pod: policy, settings: { mesh: {} }, spec: {} }).mesh;
  const meshed = policyOf(pod(), MESH);
  expect(unmet(meshed)).toEqual([]);
  expect(unmet({ ...meshed, sharesProcesses: true })).toEqual([expect.stringContaining('sandbox')]);
});
