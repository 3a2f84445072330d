/** The values of imported secrets: those of revisions, laid over the secret table. */
import type { Sha256Hex } from '@witan/core';
import type { RevisionRecord, Workload } from '@witan/manifest';
import { recordOf, type GivenValue, type RevisionsView } from '../tables/revision-table.ts';
import {
  sizeOf,
  type SecretRecord,
  type SecretsView,
  type StoredSecrets,
} from '../tables/secret-table.ts';
import type { StateView } from '../view.ts';

/** A secret, and where its value comes from. */
export interface CurrentSecret extends SecretRecord {
  /** Set if the value is a revision's. */
  readonly given?: GivenValue;
  /** True if a revision has left the value, and no current one defines the secret. */
  readonly leftOver?: boolean;
}

/**
 * The current values. `size` and `bytes` count those of revisions as if they were in the table
 * already, so that there is always room for them when their application is removed.
 */
export class CurrentSecrets implements SecretsView {
  readonly table: StoredSecrets;
  readonly #revisions: RevisionsView;

  constructor(table: StoredSecrets, revisions: RevisionsView) {
    this.table = table;
    this.#revisions = revisions;
  }

  get revision(): number {
    return this.table.revision;
  }

  get size(): number {
    const names = [...this.#revisions.definitions.keys()];
    return this.table.size + names.filter((name) => this.table.get(name).version === 0).length;
  }

  get bytes(): number {
    const given = this.#givenNames().map((name) => this.get(name));
    return given.reduce((sum, one) => sum + (one.given ? sizeOf(one) : 0), this.table.bytes);
  }

  /** @param record gives the value under this revision instead */
  get(name: string, record?: RevisionRecord): CurrentSecret {
    const stored = this.table.get(name);
    const definition = this.#revisions.definitions.get(name);
    let given = definition?.given;
    if (record?.secrets.has(name) === true) {
      const { application } = record;
      const own = record.secrets.get(name);
      if (own !== undefined) given = { ...own, application, timeMs: stored.timeMs };
      else if (given?.application === application) given = undefined;
    }
    const held = given && this.#revisions.get(given.value)?.content;
    if (given && given.version > stored.version && held && 'salt' in held) {
      return { name, version: given.version, value: held.value, timeMs: given.timeMs, given };
    }
    const isLeft = definition?.count === 0 && definition.leftVersion === stored.version;
    return isLeft && stored.value ? { ...stored, leftOver: true } : stored;
  }

  /** The order changes only with the manifest or the `forgottenVersion`. */
  records(): readonly CurrentSecret[] {
    const stored = [...this.table.records()].map(({ name }) => name);
    return [...new Set([...this.#givenNames(), ...stored])].map((name) => this.get(name));
  }

  #givenNames(): readonly string[] {
    const definitions = [...this.#revisions.definitions.values()];
    return definitions.filter(({ given }) => given !== undefined).map(({ name }) => name);
  }
}

/** The revisions that a workload's pods may belong to; none if all get the current values. */
export function revisionsInUse(
  { manifest }: Pick<StateView, 'manifest'>,
  { application = '', importedSecrets }: Workload,
): readonly Sha256Hex[] {
  const entry = manifest?.applications.get(application);
  if (entry === undefined || entry.accepted.length === 0 || importedSecrets.length === 0) return [];
  return [entry.current, ...entry.accepted];
}

/**
 * The imported secrets of one pod. During a rollout the manifest grants those of all revisions, and
 * a pod gets only the names and values of its own. A pod that no record lists, such as a hook that
 * runs before an upgrade, gets the current values, and those that only an accepted revision has.
 *
 * @param initdata the digest of the pod's initdata
 */
export function secretsOfPod(
  view: Pick<StateView, 'manifest' | 'secrets' | 'revisions'>,
  workloadName: string,
  initdata: string = '',
): readonly CurrentSecret[] {
  const workload = view.manifest?.workloads.get(workloadName);
  if (workload === undefined) return [];
  const { application = '', importedSecrets: granted } = workload;
  let unlisted = granted.map((name) => view.secrets.get(name));
  for (const digest of revisionsInUse(view, workload)) {
    const record = recordOf(view.revisions, application, digest);
    const used = record?.pods.get(initdata);
    unlisted = unlisted.map((one) => (one.value ? one : view.secrets.get(one.name, record)));
    if (used === undefined) continue;
    return granted
      .filter((name) => used.includes(name))
      .map((name) => view.secrets.get(name, record));
  }
  return unlisted;
}
