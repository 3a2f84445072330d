/** The removals that a real cluster would have recorded for a test cluster's manifests. */
import { toHex } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { removalsBy } from '@witan/manifest';
import type { MessageInitShape } from '@bufbuild/protobuf';
import type { RemovalsQuery, RemovalsSchema } from '@witan/protocol';
import { RemovalTable } from '@witan/state-machine/testing';
import type { TestCluster } from './cluster.ts';

export function removalsOf(
  { manifests }: TestCluster,
  { kind, keys }: RemovalsQuery,
): MessageInitShape<typeof RemovalsSchema> {
  const table = new RemovalTable();
  for (const [at, next] of manifests.entries())
    table.record(at + 1, [...removalsBy(manifests[at - 1] ?? next, next, nodeCrypto)], nodeCrypto);
  const found = keys.flatMap((key) => {
    const { generation, application = '' } = table.of(kind)?.entries.get(toHex(key)) ?? {};
    return generation === undefined ? [] : { key, generation: BigInt(generation), application };
  });
  return { found };
}
