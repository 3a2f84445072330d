/**
 * Builds a workload's trust bundle: the additional CAs during a rotation, the links between roots,
 * and the CRLs. All of it is derived from the state, so every replica returns the same (I5).
 */
import { createHash, hash } from 'node:crypto';
import type { MessageInitShape } from '@bufbuild/protobuf';
import { MESH_VERSION, meshExcerpt } from '@witan/manifest';
import type { KnownTrust, RootLinkSchema, TrustSchema } from '@witan/protocol';
import type { Cluster } from '@witan/replica';
import { hasStableCa, oldestGeneration, type StateView } from '@witan/state-machine';
import { fromUtf8 } from '@witan/core';
import type { ServiceContext } from '../context.ts';
import { trustVersion } from './revocations.ts';
import { tokenKeysOf } from './token-keys.ts';
import { trustTag } from './trust-watch.ts';
import { credentialsTag, renewsOnlyChanged } from './update-scope.ts';

/** Total size of the cached excerpts (I10). */
const EXCERPTS_BYTES_MAX = 16 * 1024 * 1024;

/** A workload's mesh rules, and the first valid generation of each workload in them. */
interface Excerpt {
  readonly mesh: Uint8Array;
  readonly validFrom: Record<string, bigint>;
  readonly meshTag: string;
}

const excerpts = { head: '', bytes: 0, known: new Map<string, Excerpt>() };

/** Every response needs an excerpt, and building one takes a pass over the whole mesh. */
export function cachedExcerpt(view: StateView, workload: string, version: number): Excerpt {
  const { head, manifest, certificates } = view;
  if (head !== excerpts.head) Object.assign(excerpts, { head, bytes: 0, known: new Map() });
  const key = `${Math.min(version, MESH_VERSION)} ${workload}`;
  const known = excerpts.known.get(key);
  if (known !== undefined) return known;
  const mesh = meshExcerpt(manifest?.mesh, workload, version);
  const { workloads = {} } = JSON.parse(fromUtf8(mesh) || '{}') as { workloads?: object };
  const rules = Object.keys(workloads)
    .map((name) => [name, BigInt(certificates.validFrom.get(name) ?? 0)] as const)
    .filter(([, generation]) => generation > 0n);
  const meshTag = createHash('sha256').update(mesh).update(rules.join()).digest('base64url');
  const excerpt = { mesh, validFrom: Object.fromEntries(rules), meshTag };
  excerpts.bytes += 2 * mesh.byteLength + key.length;
  if (excerpts.bytes <= EXCERPTS_BYTES_MAX) excerpts.known.set(key, excerpt);
  return excerpt;
}

/** What else is known of the pod that asks. */
export interface Asker {
  /** The parts of the bundle that it has. Pods before 0.4.0 name none, and get everything. */
  readonly known?: KnownTrust | undefined;
  /** The workloads that its evidence matches. */
  readonly matching?: readonly string[];
}

/**
 * Pods before 0.3.0 know no credentials tag, and renew whenever the version differs. Under a stable
 * CA, they get one that changes only with their tags.
 */
function versionFor(view: StateView, meshVersion: number, { matching }: Asker): bigint {
  if (meshVersion > 0 || !hasStableCa(view) || matching === undefined) {
    return BigInt(trustVersion(view));
  }
  const tags = matching.toSorted().map((name) => credentialsTag(view, name));
  return BigInt(`0x${hash('sha256', tags.join()).slice(0, 12)}`);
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
  asker: Asker = {},
): MessageInitShape<typeof TrustSchema> {
  const view = cluster.state.machine;
  const { rotations } = view;
  const { root, meshCa, rootLinks } = rotations;
  const newest = root.phase === 'activated' ? rootLinks[root.active - 1] : undefined;
  const { listsFor, listsLeftOut } = context.revocationsOf(cluster).current();
  // Peers reject the certificates of a CA without a CRL, so no pod may keep one.
  const mayLackList = listsLeftOut > 0 && !hasStableCa(view) && renewsOnlyChanged(view);
  const tag = mayLackList ? '' : credentialsTag(view, workload);
  const { known } = asker;
  const excerpt = cachedExcerpt(view, workload, meshVersion);
  const hasRoot =
    known && hash('sha256', view.rootCertificate ?? '', 'buffer').equals(known.rootSha256);
  return {
    otherRoots: root.beside === undefined ? [] : [root.beside],
    otherMeshCas: meshCa.beside === undefined ? [] : [meshCa.beside],
    rootLinks: hasRoot === true ? [] : rootLinksOf(view),
    chain: newest === undefined ? [] : [newest.cross],
    ...listsFor(known?.listsTag).fields,
    version: versionFor(view, meshVersion, asker),
    tag: trustTag(view),
    watched: context.trustWatch.hasRoom,
    tokenKeys: [...tokenKeysOf(cluster).publicKeys],
    ...(excerpt.meshTag === known?.meshTag ? { meshTag: excerpt.meshTag } : excerpt),
    ...(tag !== '' && { credentialsTag: tag, oldestGeneration: BigInt(oldestGeneration(view)) }),
  };
}
