/** Saves the requests of a native guest together with its pod, so that tests can replay them. */
import type { Owner } from '@witan/suite';
import { clusterOf } from './cluster.ts';
import { POLICY_LOG } from './recording.ts';
import type { Rig } from './rig.ts';

/** Does nothing without `--record`. */
export async function recordPod(rig: Rig, owner: Owner, pod: string, name: string): Promise<void> {
  if (rig.record === undefined) return;
  const { hypervisor, registry } = await clusterOf(rig);
  const { guest, recording } = hypervisor.guestOf(pod);
  const object = await owner.cluster.json<object>('get', 'pod', pod);
  await recording.save(name, { object, images: registry.configurations }, () =>
    guest.shell(`cat ${POLICY_LOG}`),
  );
}
