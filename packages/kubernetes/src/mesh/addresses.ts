/**
 * Assigns the IDs of virtual addresses. Programs cache addresses, so a name keeps the ID that it
 * has in the active manifest. A new name gets one from its hash.
 */
import { createHash } from 'node:crypto';
import { MESH_ADDRESS_MAX, type AddressId, type Mesh } from '@witan/manifest';
import { KubernetesError } from '../errors.ts';

/** Returns the ID of a workload, or of a Service or member by its name with the namespace. */
export type AddressOf = (name: string) => AddressId;

/** The IDs of the former mesh are not reused, even if their names have gone. */
export function addressAllocator(former: Mesh | undefined): AddressOf {
  const known = new Map<string, AddressId>();
  for (const { name, address } of former?.workloads.values() ?? []) known.set(name, address);
  for (const { name, address, members } of former?.services.values() ?? []) {
    known.set(name, address);
    for (const member of members) known.set(`${member.name}.${name}`, member.address);
  }
  const taken = new Set(known.values());
  return (name) => {
    const kept = known.get(name);
    if (kept !== undefined) return kept;
    if (taken.size === MESH_ADDRESS_MAX) {
      const fields = { path: 'mesh', expected: `at most ${MESH_ADDRESS_MAX} names`, found: 'more' };
      throw new KubernetesError('KUBERNETES_TOO_LARGE', fields);
    }
    let address =
      (createHash('sha256').update(name).digest().readUInt32BE() % MESH_ADDRESS_MAX) + 1;
    while (taken.has(address)) address = (address % MESH_ADDRESS_MAX) + 1;
    taken.add(address);
    return address;
  };
}
