/** Short deployments for tests. */
import { expect } from 'vitest';
import {
  readSources,
  transformDeployment,
  type TransformSettings,
  type TransformedDeployment,
} from '../../src/index.ts';

export const IMAGE: string = `registry.example.com/app@sha256:${'1'.repeat(64)}`;

export const SETTINGS: TransformSettings = {
  coordinator: { endpoints: ['witan.witan:7070'], referenceValues: [{ tee: 'snp' }] },
  initializerImage: `registry.example.com/initializer@sha256:${'a'.repeat(64)}`,
  namespace: 'default',
};

/** Settings under which pods accept only one cluster. */
export const BOUND: Pick<TransformSettings, 'coordinator'> = {
  coordinator: { ...SETTINGS.coordinator, clusterId: 'c'.repeat(64), rootCertificatePem: 'root' },
};

/** A pod with room for more of its specification, which is indented by two spaces. */
export function pod(more = '', metadata = ''): string {
  return `apiVersion: v1
kind: Pod
metadata:
  name: web
${metadata}spec:
  runtimeClassName: kata-qemu-snp
  containers:
  - name: app
    image: ${IMAGE}
${more}`;
}

/** Of one file, whose text is beside the rest of the result. */
export function transform(
  text: string,
  settings: Partial<TransformSettings> = {},
): TransformedDeployment & { readonly yaml: string } {
  const result = transformDeployment(readSources([{ name: 'a.yaml', text }]), {
    ...SETTINGS,
    ...settings,
  });
  return { ...result, yaml: result.files[0]?.text ?? '' };
}

/** Matches an error whose field `expected` contains this advice. */
export function advising(advice: string): Error {
  const fields = expect.objectContaining({
    expected: expect.stringContaining(advice) as string,
  }) as object;
  return expect.objectContaining({ fields }) as Error;
}
