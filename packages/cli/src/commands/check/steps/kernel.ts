/** The step `kernel`: the mesh's firewall, a pull through it, and an encrypted volume. */
import { blockingContainer } from '../../../kubernetes/pod-status.ts';
import type { Node, Probes } from '../probes.ts';
import { Failure } from '../report.ts';
import { crashOf, requireStartable, startErrorOf } from './start.ts';

const FIREWALL = 'use the guest kernel of Kata 4.0 or later, with cgroup v2';
const VOLUME =
  'use a guest kernel with dm-crypt and dm-integrity, and a StorageClass with blank block volumes';

export async function checkKernel(
  probes: Probes,
  nodes: readonly Node[],
  storageClassName: string | undefined,
): Promise<void> {
  const { report, plan } = probes;
  // Guest policies for CRI-O allow no privileged container.
  const claimOf = ({ index, containerRuntime }: Node): string | undefined =>
    storageClassName === undefined || containerRuntime === 'cri-o'
      ? undefined
      : `${probes.name}-${index}`;
  const resources = { requests: { storage: '1Gi' } };
  const spec = { storageClassName, volumeMode: 'Block', accessModes: ['ReadWriteOnce'], resources };
  const claims = nodes.flatMap((node) => claimOf(node) ?? []);
  if (claims.length > 0)
    await probes.create(claims.map((name) => probes.object('PersistentVolumeClaim', name, spec)));
  const pods = nodes.map((node) =>
    probes.pod('kernel', node, probes.confidential(node, { kind: 'kernel', claim: claimOf(node) })),
  );
  await probes.start(pods);
  await probes.wait('the firewall and the volume', pods, async (pod, seen) => {
    const { node } = pod;
    const container = blockingContainer(seen.live);
    const error = container?.name === 'probe' ? startErrorOf(container) : undefined;
    if (error !== undefined && !/blocked by policy/.test(error)) {
      const disk =
        claimOf(node) === undefined ? '' : '; if --no-volume helps, Kata cannot attach the disk';
      throw new Failure(
        node.name,
        `no container starts after the firewall is loaded: ${error}`,
        FIREWALL + disk,
      );
    }
    await requireStartable(probes, pod, seen, plan.images.initializer);
    const crash = await crashOf(probes, pod, seen);
    if (crash)
      throw new Failure(node.name, crash.text, crash.container === 'firewall' ? FIREWALL : VOLUME);
    if (seen.live.status?.phase !== 'Succeeded') return false;
    report.pass(node.name, 'the firewall loaded, and another container started behind it');
    if (claimOf(node) === undefined)
      report.warn(node.name, 'not tested: block storage and encrypted volumes');
    else report.pass(node.name, 'an encrypted volume was formatted and mounted');
    return true;
  });
}
