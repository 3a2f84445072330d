/** The policy of a pod as a host runs it, without anything of Witan's. */
import { stringify } from 'yaml';
import type { PodPolicy } from '../src/policy/document.ts';
import type { HostedPod } from './host/types.ts';
import { policiesOf } from './of-deployment.ts';

export async function plainPolicy({ name, spec, images }: HostedPod): Promise<PodPolicy> {
  const whole = { ...spec, runtimeClassName: 'kata-qemu-snp' };
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec: whole };
  const text = stringify(pod, { aliasDuplicateObjects: false });
  const [policy] = await policiesOf([{ name: 'pod.yaml', text }], JSON.stringify(images));
  if (policy === undefined) throw new Error('no pod');
  return policy;
}
