/** The comparison of a pod with what admission has made of it. */
import { INITDATA_ANNOTATION } from '@witan/manifest';
import { expect, it } from 'vitest';
import type { KubeObject } from '../../src/kubernetes/objects.ts';
import { admissionWarnings, samplePod } from '../../src/rollout/sample-pods.ts';

const APP = { name: 'app', image: 'app', resources: { limits: { cpu: 1 } } };

function warningsFor(changed: object, annotation: string = INITDATA_ANNOTATION): readonly string[] {
  const metadata = { name: 'web', namespace: 'shop', annotations: { [annotation]: 'a' } };
  const spec: object = { template: { metadata, spec: { containers: [APP] } } };
  const job: KubeObject = { apiVersion: 'batch/v1', kind: 'Job', metadata, spec };
  const answer = { ...samplePod(job)[0], spec: { containers: [APP], ...changed } };
  return admissionWarnings([job], `${JSON.stringify(answer, undefined, 4)}\n{\n  "kind": "P`);
}

it.each([
  [{ initContainers: [{ name: 'proxy' }] }, 'container proxy'],
  [{ securityContext: { fsGroup: 1 } }, 'securityContext'],
  [{ containers: [{ ...APP, image: 'mirror/app' }] }, 'image of app'],
  [{ containers: [{ ...APP, env: [{ name: 'A', valueFrom: {} }] }] }, 'variable A of app'],
  [{ containers: [{ ...APP, volumeMounts: [{ name: 'a', mountPath: '/a' }] }] }, 'mount /a of app'],
  [{ containers: [{ ...APP, resources: { limits: { cpu: '2' } } }] }, 'limits.cpu of app'],
])('names change %#, but only in a confidential pod', (changed, text) => {
  expect(warningsFor(changed)).toEqual([expect.stringContaining(`Job shop/web: ${text}. `)]);
  expect(warningsFor(changed, 'other')).toEqual([]);
});

it('accepts that the webhook of peer pods removes limits', () => {
  expect(warningsFor({ containers: [{ ...APP, resources: {} }] })).toEqual([]);
});
