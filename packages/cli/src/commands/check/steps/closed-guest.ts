/** The step `closed-guest`: the agent must refuse an exec, and a pod without initdata. */
import { NO_POLICY, type ProbePod, type Probes } from '../probes.ts';
import { Failure } from '../report.ts';
import { hasSandbox } from './start.ts';

const BLOCKED = /blocked by policy/;
const FIX =
  'do not use this class: install Kata’s confidential image, whose agent enforces policies';

export async function checkClosedGuest(probes: Probes, guests: readonly ProbePod[]): Promise<void> {
  const { steps, namespace, report } = probes;
  for (const { name, node } of guests) {
    const exec = ['exec', name, '--namespace', namespace, '--', '/usr/local/bin/node', '--version'];
    const { ok, errors } = await steps.query(exec);
    if (ok) throw new Failure(node.name, 'the guest allowed kubectl exec', FIX);
    if (!errors.some((line) => BLOCKED.test(line))) {
      const text = `kubectl exec did not reach the guest policy: ${errors.join('; ')}`;
      throw new Failure(node.name, text, 'get the permission to create pods/exec in the namespace');
    }
  }
  const bare = guests.map(({ node }) => {
    const { spec } = probes.confidential(node, { kind: 'script', args: ['--version'] });
    return probes.pod('bare', node, { annotations: {}, spec });
  });
  await probes.start(bare);
  await probes.wait('the refusal of a pod without initdata', bare, ({ node }, seen) => {
    if (hasSandbox(seen))
      throw new Failure(node.name, 'the guest started a pod without initdata', FIX);
    const isRefused = seen.events.some(
      ({ message: text = '' }) => NO_POLICY.test(text) || BLOCKED.test(text),
    );
    if (isRefused)
      report.pass(node.name, 'the guest refuses kubectl exec, and a pod without initdata');
    return isRefused;
  });
  await probes.delete(bare);
}
