/** The revisions that the Coordinators keep for an application, and those that a command adds. */
import { randomBytes } from 'node:crypto';
import type { Sha256Hex } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { decodeRevision, heldValueDigest, SECRET_SALT_BYTES } from '@witan/manifest';
import type { Attachments, HeldValue, ValidatedManifest } from '@witan/manifest';
import { contentsOf, type RevisionList } from '../applications/parts.ts';
import { CliError } from '../errors.ts';
import { parseStored } from '../manifests/manifest-file.ts';
import { documentsOf, type Documents } from '../protections/documents.ts';
import { fetchDocuments, type Reader } from '../approvals/read-values.ts';
import { hasSameContent, openRevision, packFiles, sealRevision, unpack } from './revision.ts';
import type { Chunks, Draft, Revision } from './revision.ts';

/** The contents of a new revision. */
export type NewRevision = Omit<Draft, 'application' | 'salt' | 'base'>;

/** Starts the names of the files with initdata and launch records, before their digests. */
export const INITDATA_FILE = 'initdata/';
/** A chart's objects, as JSON with one line for each of theirs. */
export const RENDERING_FILE = 'rendering';
const SUCCESSFUL_KEPT = 10;
/** A failed revision may have generated a password that is in use. */
const FAILED_KEPT = 5;

export class Revisions {
  readonly application: string;
  /** Undefined before the cluster's first manifest. */
  readonly reader: Reader | undefined;
  /** In the order of the manifest's list. */
  all: readonly Revision[] = [];
  current: Revision | undefined;
  accepted: readonly Revision[] = [];
  /** The revision of a pending proposal that one of the reader's keys has approved. */
  proposed: Revision | undefined;
  /** The current revision, if the manifest still lists it as unfinished. */
  promoted: Revision | undefined;
  #salt = randomBytes(16).toString('hex');
  readonly #chunks: Chunks = new Map();
  readonly #added: Revision[] = [];
  readonly #values = new Map<Sha256Hex, HeldValue>();

  constructor(application: string, reader: Reader | undefined) {
    this.application = application;
    this.reader = reader;
  }

  /** Reads those that a manifest lists. @throws CliError CLI_REVISION_UNREADABLE; ClientError */
  static async of(
    application: string,
    reader: Reader | undefined,
    manifest: ValidatedManifest | undefined = reader?.deployment.manifest,
  ): Promise<Revisions> {
    const store = new Revisions(application, reader);
    const list = manifest && contentsOf(manifest).applications.get(application);
    // A manifest that owners supplied in a recovery can list records that were lost.
    const found = reader && (await fetchDocuments(reader, list?.revisions ?? []));
    for (const entry of found ?? []) store.#chunks.set(...entry);
    store.all = await store.#read(
      list?.revisions.filter((one) => one === list.current || found?.has(one)) ?? [],
    );
    store.current = store.all.find(({ digest }) => digest === list?.current);
    store.accepted = store.all.filter(({ digest }) => list?.accepted?.includes(digest));
    return store;
  }

  /** The latest revision, if its rollout has failed or has not finished. */
  get unfinished(): Revision | undefined {
    return this.accepted.find((one) => one === this.all[0]);
  }

  /** The current revision and its predecessors, newest first. */
  get successful(): readonly Revision[] {
    return this.#lineOf(this.current);
  }

  /** Builds on the unfinished revision, whose objects Kubernetes has. */
  promote(): void {
    const { unfinished, current } = this;
    if (unfinished === undefined || current === undefined) return;
    this.accepted = this.accepted.map((one) => (one === unfinished ? current : one));
    this.current = unfinished;
    this.promoted = unfinished;
  }

  /** Lets a repeated command, or that of another owner, arrive at the proposal that is pending. */
  async readProposals(): Promise<void> {
    const { reader } = this;
    if (reader === undefined || reader.deployment.manifest.updateThreshold < 2) return;
    for (const { id, action, approvals } of (await reader.client.getPending()).changes) {
      if (action.kind !== 'manifest') continue;
      const full = (await reader.client.getPending(id)).changes.find(
        (one) => one.id === id,
      )?.action;
      if (full?.kind !== 'manifest' || full.manifest === undefined) continue;
      const [digest] =
        parseStored(full.manifest).applications.get(this.application)?.revisions ?? [];
      if (digest === undefined || this.all.some((one) => one.digest === digest)) continue;
      // One owner's malformed proposal must not block the others.
      const [revision] = await this.#read([digest]).catch(() => []);
      this.#salt = revision?.salt ?? this.#salt;
      if (approvals.some(({ owner }) => reader.signers.some((one) => one.fingerprint === owner)))
        this.proposed = revision;
    }
  }

  /** The files of these revisions whose names have the prefix. */
  async files(
    revisions: readonly Revision[],
    prefix: string,
  ): Promise<ReadonlyMap<string, Uint8Array>> {
    const wanted = new Map(
      revisions.flatMap(({ files }) => [...files].filter(([name]) => name.startsWith(prefix))),
    );
    await this.#fetch([...wanted.values()].flat());
    return new Map([...wanted].map(([name, digests]) => [name, unpack(digests, this.#chunks)]));
  }

  async initdata(revisions: readonly Revision[]): Promise<Documents> {
    return documentsOf([...(await this.files(revisions, INITDATA_FILE)).values()]);
  }

  addFiles(files: ReadonlyMap<string, Uint8Array>): Draft['files'] {
    return packFiles(files, this.#chunks);
  }

  addValue(name: string, value: Uint8Array): Sha256Hex {
    const salted = { name, value, salt: randomBytes(SECRET_SALT_BYTES) };
    const digest = heldValueDigest(salted, nodeCrypto);
    this.#values.set(digest, salted);
    return digest;
  }

  /** A value that this command has added. */
  addedValue(digest: Sha256Hex): Uint8Array | undefined {
    return this.#values.get(digest)?.value;
  }

  /** The next revision. It is an existing one if that has the same content. */
  add(content: NewRevision): Revision {
    const { application, current, unfinished, proposed } = this;
    const salt = current?.salt ?? this.#salt;
    const draft = { ...content, application, salt, base: current?.digest };
    const same = [current, unfinished, proposed].find((one) => one && hasSameContent(one, draft));
    const revision = same ?? sealRevision(draft, this.#chunks);
    if (same === undefined) this.#added.push(revision);
    return revision;
  }

  /** Keeps a revision in the lists from now on, also if its rollout is undone. */
  include(revision: Revision): void {
    this.all = [revision, ...this.all.filter(({ digest }) => digest !== revision.digest)];
  }

  /** Records what runs already, for an application that has no revisions yet. */
  begin(content: NewRevision): void {
    this.current = this.add(content);
    this.all = [this.current];
  }

  /** Undoes `begin`. */
  clear(): void {
    this.current = undefined;
    this.all = [];
  }

  /**
   * The manifest's list, without the revisions that are too old.
   *
   * @param latest the revision that is rolled out
   */
  listWith(latest: Revision, current: Revision, running: readonly Revision[]): RevisionList {
    const all = [...new Map([latest, ...this.all].map((one) => [one.digest, one])).values()];
    const line = this.#lineOf(current).map(({ digest }) => digest);
    const digests = all.map(({ digest }) => digest);
    const accepted = digests.filter(
      (digest) => digest !== current.digest && running.some((one) => one.digest === digest),
    );
    const failed = digests.slice(0, SUCCESSFUL_KEPT).filter((digest) => !line.includes(digest));
    const kept = [...line.slice(0, SUCCESSFUL_KEPT), ...failed.slice(0, FAILED_KEPT), ...accepted];
    const revisions = digests.filter((digest) => kept.includes(digest));
    return { current: current.digest, ...(accepted.length > 0 && { accepted }), revisions };
  }

  /** What the Coordinators lack of a list. */
  attachmentsFor(list: RevisionList): Attachments {
    const stored = this.all.filter((one) => !this.#added.includes(one));
    const known = new Set(stored.flatMap(({ documents }) => documents));
    const added = this.#added.filter(({ digest }) => list.revisions.includes(digest));
    const documents = new Set(added.flatMap((one) => [one.digest, ...one.documents]));
    const values = new Set(
      added.flatMap((one) => [one.values, ...[...one.secrets.values()].map((own) => own?.value)]),
    );
    return {
      documents: [...this.#chunks]
        .filter(([key]) => documents.has(key) && !known.has(key))
        .map(([, bytes]) => bytes),
      values: [...this.#values].filter(([key]) => values.has(key)).map(([, value]) => value),
    };
  }

  #lineOf(revision: Revision | undefined): readonly Revision[] {
    if (revision === undefined) return [];
    return [revision, ...this.#lineOf(this.all.find(({ digest }) => digest === revision.base))];
  }

  async #read(digests: readonly Sha256Hex[]): Promise<readonly Revision[]> {
    await this.#fetch(digests);
    const records = digests.map(
      (digest) => [digest, decodeRevision(this.#chunks.get(digest) ?? new Uint8Array())] as const,
    );
    await this.#fetch(records.flatMap(([, { documents }]) => documents.slice(0, 1)));
    return records.map(([digest, record]) => openRevision(digest, record, this.#chunks));
  }

  async #fetch(digests: readonly Sha256Hex[]): Promise<void> {
    const wanted = [...new Set(digests)].filter((one) => !this.#chunks.has(one));
    if (wanted.length === 0 || this.reader === undefined) return;
    const fetched = await fetchDocuments(this.reader, wanted);
    for (const digest of wanted) {
      const bytes = fetched.get(digest);
      const fields = { application: this.application, expected: digest, found: 'nothing' };
      if (bytes === undefined) throw new CliError('CLI_REVISION_UNREADABLE', { fields });
      this.#chunks.set(digest, bytes);
    }
  }
}
