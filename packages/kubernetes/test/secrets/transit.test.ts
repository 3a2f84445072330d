import { expect, it } from 'vitest';
import { parse } from 'yaml';
import type { PodSpec } from '../../src/objects/api-types.ts';
import { advising, pod, transform } from '../support/deployments.ts';

const vault = (annotations: string): string => pod('', `  annotations: {${annotations}}\n`);
const KEYS = 'witan.dev/transit-keys: unseal';

it('starts the transit API before the application, and warns about plain storage', () => {
  const { yaml, workloads } = transform(vault(KEYS));
  expect((parse(yaml) as { spec: PodSpec }).spec.initContainers?.[0]).toMatchObject({
    name: 'witan-renewer',
    restartPolicy: 'Always',
    env: expect.arrayContaining([{ name: 'WITAN_TRANSIT_PORT', value: '8209' }]) as unknown,
  });
  const warnings = [expect.stringContaining('no encrypted volume')];
  expect(workloads).toMatchObject([{ transitKeys: ['unseal'], warnings }]);
  expect(transform(yaml).yaml).toBe(yaml);
  expect(transform(pod()).yaml).not.toContain('TRANSIT');
});

it.each([
  [KEYS, 28, 'native sidecars'],
  [`${KEYS}, witan.dev/renewer: "false"`, 34, 'witan.dev/renewer'],
  ['witan.dev/transit-keys: a/b', 34, 'key names'],
  ['witan.dev/transit-keys: "a,b,c,d,e,f,g,h,i"', 34, 'at most 8 keys'],
])('rejects %s on Kubernetes 1.%i', (annotations, kubernetesMinor, advice) => {
  expect(() => transform(vault(annotations), { kubernetesMinor })).toThrow(advising(advice));
});
