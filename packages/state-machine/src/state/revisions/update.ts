/**
 * What a new manifest does to the revisions and secrets. Content is reference-counted, so only the
 * records of applications whose entries change are decoded.
 */
import type { Sha256Hex, UnixMillis } from '@witan/core';
import {
  checkAttachments,
  decodeRevision,
  IMPORTED_NAMES_MAX,
  ManifestError,
  valuesName,
  type Attachments,
  type Content,
  type RevisionRecord,
  type ValidatedManifest,
} from '@witan/manifest';
import { DELETED_KEPT_MAX, REVISIONS_BYTES_MAX, REVISIONS_RESERVE_BYTES } from '../../limits.ts';
import { refuseFull, refuseLargeWorkload } from './secret-limits.ts';
import type { DecideContext, MutableState } from '../command-type.ts';
import { refused, type Refused } from '../refusals.ts';
import { recordOf, REVISIONS, storedSize } from '../tables/revision-table.ts';
import type { Definition, Item, RevisionsView } from '../tables/revision-table.ts';
import { forgetSecrets, forgettableSecrets } from '../tables/deleted-secrets.ts';
import { SecretTable, type SecretRecord, type StoredSecrets } from '../tables/secret-table.ts';
import { findContent } from './content.ts';
import { CurrentSecrets } from './secrets.ts';

/** An accepted update. */
export interface RevisionsUpdate {
  /** The content that the active manifest does not refer to yet. */
  readonly added: Attachments | undefined;
  /** The state after the update. */
  readonly after: Readonly<{
    manifest: ValidatedManifest;
    revisions: RevisionsView;
    secrets: CurrentSecrets;
  }>;
  apply(state: MutableState): void;
}

/** The next revisions, as changes to the active ones. */
class Draft implements RevisionsView {
  readonly items = new Map<Sha256Hex, Item>();
  readonly definitions: Map<string, Definition>;
  bytes: number;
  readonly #active: RevisionsView;
  readonly find: (digest: Sha256Hex) => Content | undefined;

  constructor(active: RevisionsView, find: Draft['find']) {
    this.#active = active;
    this.find = find;
    this.bytes = active.bytes;
    this.definitions = new Map(active.definitions);
  }

  get(digest: Sha256Hex): Item | undefined {
    return this.items.get(digest) ?? this.#active.get(digest);
  }

  /** Includes the items that the update deletes. */
  values(): Iterable<Item> {
    return [...this.#active.values(), ...this.items.values()];
  }

  /** Adds or removes the references of one revision. */
  count(application: string, digest: Sha256Hex, change: 1 | -1): void {
    const path = `applications.${application}`;
    const use = (one: Sha256Hex, name?: string): Item => {
      const content = this.find(one);
      if (content === undefined || name !== ('salt' in content ? content.name : undefined)) {
        const expected = name === undefined ? 'a document' : `a value of ${name}`;
        throw new ManifestError('REVISION_CONTENT_MISSING', { path, expected, found: one });
      }
      const before = this.get(one) ?? { digest: one, content, uses: 0, application: undefined };
      const item = { ...before, uses: before.uses + change };
      this.bytes += storedSize(item) - storedSize(before);
      this.items.set(one, item);
      return item;
    };
    const item = use(digest);
    this.items.set(digest, { ...item, application: change > 0 ? application : undefined });
    const record = decodeRevision(item.content as Uint8Array);
    if (record.application !== application) {
      const fields = { path, expected: application, found: record.application };
      throw new ManifestError('REVISION_OF_OTHER_APPLICATION', fields);
    }
    for (const one of record.documents) use(one);
    if (record.values !== undefined) use(record.values, valuesName(application));
    for (const [name, secret] of record.secrets) if (secret) use(secret.value, name);
  }

  define(name: string, change: (before: Definition) => Partial<Definition>): void {
    const before = this.definitions.get(name) ?? {
      name,
      count: 0,
      given: undefined,
      leftVersion: 0,
    };
    const after = { ...before, ...change(before) };
    if (after.count + after.leftVersion === 0) this.definitions.delete(name);
    else this.definitions.set(name, after);
  }

  /** Only one application may give a secret a value. */
  checkSole({ application, secrets }: RevisionRecord): void {
    for (const [path, secret] of secrets) {
      const expected = this.definitions.get(path)?.given?.application ?? application;
      if (secret === undefined || expected === application) continue;
      throw new ManifestError('SECRET_OF_OTHER_APPLICATION', {
        path,
        expected,
        found: application,
      });
    }
  }
}

/** @throws ManifestError if content is missing or does not fit the manifest */
export function planRevisions(
  next: ValidatedManifest,
  { attachments, timeMs }: { attachments?: Attachments | undefined; timeMs: UnixMillis },
  context: DecideContext,
): RevisionsUpdate | Refused {
  const { view, crypto } = context;
  const draft = new Draft(view.revisions, (one) => findContent(view, one, crypto, attachments));
  const before = view.manifest?.applications;
  const changed = [...new Set([...(before?.keys() ?? []), ...next.applications.keys()])].filter(
    (name) => JSON.stringify(before?.get(name)) !== JSON.stringify(next.applications.get(name)),
  );
  for (const name of changed) countRevisions(draft, name, next, context);
  const moved = redefine(draft, changed, next, timeMs, context);
  const secrets = new CurrentSecrets(withRecords(view.secrets.table, moved), draft);
  const isCrowded =
    secrets.table.deleted.size > DELETED_KEPT_MAX || secrets.size > IMPORTED_NAMES_MAX;
  const forgotten = isCrowded ? forgettableSecrets(view, next, draft) : new Set<string>();
  const workloads = Map.groupBy(next.workloads.values(), ({ application }) => application);
  let refusal =
    refuseLargeWorkload(secrets, next.workloads.values()) ??
    refuseFull(secrets, [], forgotten.size) ??
    refuseGrowth(draft, next, context);
  for (const name of changed) {
    for (const digest of next.applications.get(name)?.accepted ?? []) {
      const record = recordOf(draft, name, digest);
      if (record !== undefined) draft.checkSole(record);
      const get = (secret: string): SecretRecord => secrets.get(secret, record);
      refusal ??= refuseLargeWorkload({ get }, workloads.get(name) ?? []);
    }
  }
  const apply = (state: MutableState): void => {
    const revisions = state.sections.table(REVISIONS);
    for (const item of draft.items.values()) revisions.put(item);
    revisions.definitions = draft.definitions;
    for (const record of moved) state.secrets.put(record);
    forgetSecrets(state, forgotten);
  };
  const after = { manifest: next, revisions: draft, secrets };
  return refusal ?? { added: addedBy(draft, view.revisions), after, apply };
}

function withRecords(stored: StoredSecrets, added: readonly SecretRecord[]): StoredSecrets {
  if (added.length === 0) return stored;
  const table = new SecretTable();
  for (const record of [...stored.records(), ...added]) table.put(record);
  return table;
}

/**
 * A manifest that owners supply with a recovery may be newer than the state, and must not block the
 * recovery. Its lost records define nothing. Later manifests may keep them, but not activate them.
 */
function countRevisions(
  draft: Draft,
  name: string,
  next: ValidatedManifest,
  { view, index }: DecideContext,
): void {
  const [before, after] = [view.manifest?.applications.get(name), next.applications.get(name)];
  // The recovery takes one index. Its manifest takes the next, or else a leader's empty entry does.
  const isRecovery = view.recoveries.at(-1)?.recovery.from.index === index - 2;
  for (const digest of new Set([...(before?.revisions ?? []), ...(after?.revisions ?? [])])) {
    const isKept = after?.revisions.includes(digest) === true;
    if (isKept === (draft.get(digest)?.application === name)) continue;
    const mayBeLost =
      digest === after?.current ? digest === before?.current : before?.revisions.includes(digest);
    if ((isRecovery || mayBeLost === true) && draft.find(digest) === undefined) continue;
    draft.count(name, digest, isKept ? 1 : -1);
  }
}

/** @returns the values that no revision gives any more, which move to the secret table (I16) */
function redefine(
  draft: Draft,
  changed: readonly string[],
  next: ValidatedManifest,
  timeMs: UnixMillis,
  { view }: DecideContext,
): readonly SecretRecord[] {
  const dropped = new Map<string, string>();
  for (const application of changed) {
    const digest = view.manifest?.applications.get(application)?.current;
    for (const [name, secret] of recordOf(view.revisions, application, digest)?.secrets ?? []) {
      draft.define(name, ({ count }) => ({
        count: count - 1,
        ...(secret && { given: undefined }),
      }));
      if (secret) dropped.set(name, application);
    }
  }
  for (const application of changed) {
    const record = recordOf(draft, application, next.applications.get(application)?.current);
    if (record !== undefined) draft.checkSole(record);
    for (const [name, secret] of record?.secrets ?? []) {
      const old = view.revisions.definitions.get(name)?.given;
      const since = old && old.value === secret?.value ? old.timeMs : timeMs;
      const given = secret && { given: { ...secret, application, timeMs: since } };
      draft.define(name, ({ count }) => ({ count: count + 1, ...given }));
      if (secret || dropped.get(name) === application) dropped.delete(name);
    }
  }
  return [...dropped.keys()].flatMap((name) => {
    const { given, ...record } = view.secrets.get(name);
    if (given === undefined) return [];
    draft.define(name, () => ({ leftVersion: record.version }));
    return [record];
  });
}

function refuseGrowth(
  { bytes }: Draft,
  next: ValidatedManifest,
  { view }: DecideContext,
): Refused | undefined {
  const isRemoval = next.workloads.size < (view.manifest?.workloads.size ?? 0);
  const bytesMax = REVISIONS_BYTES_MAX + (isRemoval ? REVISIONS_RESERVE_BYTES : 0);
  if (bytes <= Math.max(bytesMax, view.revisions.bytes)) return undefined;
  const expected = `at most ${bytesMax} bytes in total; remove applications or old revisions`;
  return refused('REVISIONS_FULL', 'applications', expected, 'more');
}

function addedBy(draft: Draft, active: RevisionsView): Attachments | undefined {
  const added = [...draft.items.values()]
    .filter(({ digest }) => active.get(digest) === undefined)
    .map(({ content }) => content);
  if (added.length === 0) return undefined;
  // Checked again, because the content may come from several proposals.
  return checkAttachments({
    documents: added.filter((one): one is Uint8Array => !('salt' in one)),
    values: added.filter((one) => 'salt' in one),
  });
}
