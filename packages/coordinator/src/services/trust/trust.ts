/**
 * Builds a workload's trust bundle: the additional CAs during a rotation, the links between roots,
 * and the CRLs. All of it is derived from the state, so every replica returns the same (I5).
 */
import type { MessageInitShape } from '@bufbuild/protobuf';
import { MESH_VERSION, meshExcerpt, type Mesh } from '@witan/manifest';
import type { RootLinkSchema, TrustSchema } from '@witan/protocol';
import type { Cluster } from '@witan/replica';
import type { StateView } from '@witan/state-machine';
import type { ServiceContext } from '../context.ts';
import { trustVersion } from './revocations.ts';
import { tokenKeysOf } from './token-keys.ts';
import { trustTag } from './trust-watch.ts';
import { credentialsTag, oldestGeneration } from './update-scope.ts';

/** Total size of the cached excerpts (I10). */
const EXCERPTS_BYTES_MAX = 16 * 1024 * 1024;
const excerpts = {
  mesh: undefined as Mesh | undefined,
  bytes: 0,
  known: new Map<string, Uint8Array>(),
};

/** Every response has an excerpt, and building one takes a pass over the whole mesh. */
export function cachedExcerpt(
  mesh: Mesh | undefined,
  workload: string,
  version: number,
): Uint8Array {
  if (mesh !== excerpts.mesh) Object.assign(excerpts, { mesh, bytes: 0, known: new Map() });
  const key = `${Math.min(version, MESH_VERSION)} ${workload}`;
  const known = excerpts.known.get(key);
  if (known !== undefined) return known;
  const excerpt = meshExcerpt(mesh, workload, version);
  excerpts.bytes += excerpt.byteLength + key.length;
  if (excerpts.bytes <= EXCERPTS_BYTES_MAX) excerpts.known.set(key, excerpt);
  return excerpt;
}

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
  const { lists, listsLeftOut } = context.revocationsOf(cluster).current();
  // Peers reject the certificates of a CA without a CRL, so no pod may keep one.
  const tag = listsLeftOut === 0 ? credentialsTag(view, workload) : '';
  return {
    otherRoots: root.beside === undefined ? [] : [root.beside],
    otherMeshCas: meshCa.beside === undefined ? [] : [meshCa.beside],
    rootLinks: rootLinksOf(view),
    chain: newest === undefined ? [] : [newest.cross],
    revocationLists: [...lists],
    version: BigInt(trustVersion(view)),
    tag: trustTag(view),
    watched: context.trustWatch.hasRoom,
    tokenKeys: [...tokenKeysOf(cluster).publicKeys],
    mesh: cachedExcerpt(view.manifest?.mesh, workload, meshVersion),
    ...(tag !== '' && { credentialsTag: tag, oldestGeneration: BigInt(oldestGeneration(view)) }),
  };
}
