/**
 * Builds a workload's trust bundle: the additional CAs during a rotation, the links between roots,
 * and the CRLs. All of it is derived from the state, so every replica returns the same (I5).
 */
import type { MessageInitShape } from '@bufbuild/protobuf';
import { meshExcerpt } from '@witan/manifest';
import type { RootLinkSchema, TrustSchema } from '@witan/protocol';
import type { Cluster } from '@witan/replica';
import type { StateView } from '@witan/state-machine';
import type { ServiceContext } from '../context.ts';
import { trustVersion } from './revocations.ts';
import { tokenKeysOf } from './token-keys.ts';
import { trustTag } from './trust-watch.ts';

/** The links from the first root to the one in use. */
export function rootLinksOf({ rotations }: StateView): MessageInitShape<typeof RootLinkSchema>[] {
  return rotations.rootLinks
    .slice(0, rotations.root.active)
    .map(({ certificate, cross }) => ({ certificate, crossCertificate: cross }));
}

/**
 * The trust bundle that a workload receives with its certificate chain.
 *
 * @param workload whose mesh rules to include; empty for none
 * @param meshVersion the newest format of those rules that the pod reads
 */
export function trustOf(
  context: Pick<ServiceContext, 'revocationsOf' | 'trustWatch'>,
  cluster: Cluster,
  workload: string,
  meshVersion: number,
): MessageInitShape<typeof TrustSchema> {
  const view = cluster.state.machine;
  const { rotations } = view;
  const { root, meshCa, rootLinks } = rotations;
  const newest = root.phase === 'activated' ? rootLinks[root.active - 1] : undefined;
  return {
    otherRoots: root.beside === undefined ? [] : [root.beside],
    otherMeshCas: meshCa.beside === undefined ? [] : [meshCa.beside],
    rootLinks: rootLinksOf(view),
    chain: newest === undefined ? [] : [newest.cross],
    revocationLists: [...context.revocationsOf(cluster).current().lists],
    version: BigInt(trustVersion(view)),
    tag: trustTag(view),
    watched: context.trustWatch.hasRoom,
    tokenKeys: [...tokenKeysOf(cluster).publicKeys],
    mesh: meshExcerpt(view.manifest?.mesh, workload, meshVersion),
  };
}
