/** Runtime classes whose pods could never be attested are refused before anything is made. */
import { expect, it } from 'vitest';
import { readSources, transformDeployment } from '../../src/index.ts';
import { SETTINGS } from '../support/deployments.ts';

function sourcesOf(runtimeClassName: string): ReturnType<typeof readSources> {
  const containers = [{ name: 'app', image: `registry.example.com/app@sha256:${'1'.repeat(64)}` }];
  const spec = { runtimeClassName, containers };
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'web' }, spec };
  return readSources([{ name: 'pod.json', text: JSON.stringify(pod) }]);
}

it.each([
  ['kata-remote-gcp', 'on GCP'],
  ['kata-remote-aws', 'on AWS'],
  ['kata-qemu-se-runtime-rs', 'IBM Secure Execution'],
  ['kata-cc-isolation', 'AKS'],
  ['kata-qemu', 'not confidential'],
  ['kata-qemu-coco-dev', 'not confidential'],
  ['kata-qemu-nvidia-gpu-runtime-rs', 'not confidential'],
  ['kata-clh', 'not confidential'],
])('%s is refused for real hardware: %s', (name, why) => {
  const error = expect.objectContaining({
    code: 'KUBERNETES_RUNTIME_CLASS_UNSUPPORTED',
    fields: expect.objectContaining({ found: expect.stringContaining(why) as string }) as object,
  }) as Error;
  expect(() => transformDeployment(sourcesOf(name), SETTINGS)).toThrow(error);
});

it.each([
  'kata-qemu-snp',
  'kata-qemu-tdx-runtime-rs',
  'kata-qemu-nvidia-gpu-snp',
  'kata-qemu-nvidia-gpu-tdx-runtime-rs',
  'kata-cc',
  'kata-remote',
])('%s passes', (name) => {
  expect(transformDeployment(sourcesOf(name), SETTINGS).workloads[0]?.runtimeClass).toBe(name);
});
