/** The revisions that the Coordinators keep for an application, and those that a command adds. */
import { randomBytes } from 'node:crypto';
import type { Sha256Hex } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import {
  decodeRevision,
  deployerOf,
  exclusiveSecrets,
  heldValueDigest,
  SECRET_SALT_BYTES,
} from '@witan/manifest';
import type { Attachments, HeldValue, ValidatedManifest } from '@witan/manifest';
import { withRevisions } from '../applications/merge.ts';
import { overlapOf } from '../applications/overlap.ts';
import { contentsOf, initdataIn, partOf, type RevisionList } from '../applications/parts.ts';
import { CliError } from '../errors.ts';
import { parseStored } from '../manifests/manifest-file.ts';
import type { Binding } from '../protections/binding.ts';
import { documentsOf, type Documents } from '../protections/documents.ts';
import { fetchDocuments, type Reader } from '../approvals/read-values.ts';
import {
  hasSameContent,
  ignoredRevision,
  openRevision,
  packFiles,
  sealRevision,
  unpack,
} from './revision.ts';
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
/** Any number of a record's files can name the same compressed chunk. */
const FILES_BYTES_MAX = 256 * 1024 * 1024;

/** The application whose deploy key is among the signers. */
export function deployedBy(
  manifest: ValidatedManifest,
  signers: Reader['signers'],
): string | undefined {
  return signers.flatMap((one) => deployerOf(manifest, one.fingerprint) ?? [])[0]?.application;
}

/** Whether a manifest has all pods and rules of a revision. */
export function isInManifest(manifest: ValidatedManifest, { application, part }: Draft): boolean {
  const list = contentsOf(manifest).applications.get(application);
  const both = overlapOf(part, partOf(manifest, application));
  return withRevisions(manifest, application, { part: both, list }) === manifest;
}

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
  /** Whether the reader has a deploy key. */
  isDeployer = false;
  /** The records that owners approved, newest first. Undefined if there never was a deployer. */
  #approved: readonly Sha256Hex[] | undefined;
  #salt = randomBytes(16).toString('hex');
  readonly #chunks: Chunks = new Map();
  readonly #added: Revision[] = [];
  readonly #values = new Map<Sha256Hex, HeldValue>();

  constructor(application: string, reader: Reader | undefined) {
    this.application = application;
    this.reader = reader;
  }

  /**
   * Reads those that a manifest lists. Commands use `readRevisions`, which also checks them.
   *
   * @throws CliError CLI_REVISION_UNREADABLE, CLI_KEY_NOT_AN_OWNER; ClientError
   */
  static async of(
    application: string,
    reader: Reader | undefined,
    manifest: ValidatedManifest | undefined = reader?.deployment.manifest,
  ): Promise<Revisions> {
    const store = new Revisions(application, reader);
    const list = manifest && contentsOf(manifest).applications.get(application);
    const own = reader && deployedBy(reader.deployment.manifest, reader.signers);
    if (own !== undefined && own !== application) {
      const message = 'the deploy key belongs to another application; check the key and the name';
      const fields = { expected: own, found: application };
      throw new CliError('CLI_KEY_NOT_AN_OWNER', message, { fields });
    }
    store.isDeployer = own !== undefined;
    const hasDeployers = manifest?.deployers.has(application) === true;
    store.#approved = list?.approved ?? (hasDeployers ? (list?.revisions ?? []) : undefined);
    // A manifest that owners supplied in a recovery can list records that were lost.
    const found = reader && (await fetchDocuments(reader, list?.revisions ?? []));
    for (const entry of found ?? []) store.#chunks.set(...entry);
    const active = reader?.deployment.manifest.applications.get(application);
    const proposed = list?.current === active?.current ? undefined : list?.current;
    store.all = await store.#read(
      list?.revisions.filter((one) => one === proposed || found?.has(one)) ?? [],
    );
    store.all = store.all.map((one) => store.#confined(one, manifest));
    store.current = store.all.find(({ digest }) => digest === list?.current);
    store.accepted = store.all.filter(({ digest }) => list?.accepted?.includes(digest));
    return store;
  }

  /** The stored revisions that owners have approved, newest first. */
  get approved(): readonly Revision[] {
    const find = (digest: Sha256Hex) => this.all.find((one) => one.digest === digest) ?? [];
    return this.#approved?.flatMap(find) ?? this.all;
  }

  /** Whether the reader is an owner, and deployers may have written records or reordered them. */
  get distrustsDeployers(): boolean {
    return !this.isDeployer && this.#approved !== undefined;
  }

  /** Whether someone who cannot sign for the reader alone may have written a record. */
  get hasSeveralSigners(): boolean {
    const manifest = this.reader?.deployment.manifest;
    const thresholds = [
      manifest?.updateThreshold,
      manifest?.deployers.get(this.application)?.threshold,
    ];
    return this.distrustsDeployers || thresholds.some((one = 1) => one > 1);
  }

  /** The revisions from which the next one inherits options, image digests and claims. */
  get inherited(): Pick<Revisions, 'all' | 'current' | 'unfinished'> {
    const { approved: all } = this;
    return this.distrustsDeployers ? { all, current: all[0], unfinished: undefined } : this;
  }

  isApproved({ digest }: Pick<Revision, 'digest'>): boolean {
    return this.#approved?.includes(digest) ?? true;
  }

  /**
   * Whether the reader builds on a revision without asking. A deployer can also make an outdated
   * record of the owners current, so owners trust their last one and the one that it replaces,
   * unless that is current without its pods and rules.
   */
  isTrusted({ digest }: Pick<Revision, 'digest'>): boolean {
    if (!this.distrustsDeployers) return true;
    const [last, previous] = this.approved;
    if (digest === last?.digest) return true;
    if (digest !== previous?.digest || digest !== last?.base) return false;
    const manifest = this.reader?.deployment.manifest;
    return (
      previous !== this.current || (manifest !== undefined && isInManifest(manifest, previous))
    );
  }

  /** Lists a revision as the owners'. The Coordinators then require their signatures. */
  approve({ digest }: Revision): void {
    this.#approved &&= [...new Set([digest, ...this.#approved])].slice(0, SUCCESSFUL_KEPT);
  }

  /** Replaces the details of a deployer's record that cannot be used. */
  ignore(revision: Revision): void {
    const ignored = ignoredRevision(revision, this.approved[0]);
    const replace = (one: Revision): Revision => (one === revision ? ignored : one);
    this.all = this.all.map(replace);
    this.accepted = this.accepted.map(replace);
    this.current &&= replace(this.current);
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
    if (reader === undefined) return;
    if (reader.deployment.manifest.updateThreshold < 2 && !this.isDeployer) return;
    for (const { id, action, approvals } of (await reader.client.getPending()).changes) {
      const hasOwner = approvals.some(
        ({ owner }) => !deployerOf(reader.deployment.manifest, owner),
      );
      if (action.kind !== 'manifest' || !(hasOwner || this.isDeployer)) continue;
      const full = (await reader.client.getPending(id)).changes.find(
        (one) => one.id === id,
      )?.action;
      if (full?.kind !== 'manifest' || full.manifest === undefined) continue;
      const [digest] =
        parseStored(full.manifest).applications.get(this.application)?.revisions ?? [];
      if (digest === undefined || this.all.some((one) => one.digest === digest)) continue;
      // One owner's malformed proposal must not block the others.
      const [revision] = await this.#read([digest]).catch(() => []);
      if (revision === undefined || revision.isIgnored) continue;
      this.#salt = revision.salt;
      if (approvals.some(({ owner }) => reader.signers.some((one) => one.fingerprint === owner)))
        this.proposed = revision;
    }
  }

  /** The files whose names have the prefix. @throws CliError CLI_REVISION_UNREADABLE */
  async files(
    { files, digest: path }: Revision,
    prefix: string,
  ): Promise<ReadonlyMap<string, Uint8Array>> {
    const wanted = [...files].filter(([name]) => name.startsWith(prefix));
    await this.#fetch(wanted.flatMap(([, digests]) => digests));
    let total = 0;
    return new Map(
      wanted.map(([name, digests]) => {
        const bytes = unpack(digests, this.#chunks);
        total += bytes.length;
        if (total <= FILES_BYTES_MAX) return [name, bytes];
        const fields = { path, expected: `files of at most ${FILES_BYTES_MAX} bytes` };
        throw new CliError('CLI_REVISION_UNREADABLE', { fields });
      }),
    );
  }

  /** Reads each record separately, so that one cannot hide another's file with the same name. */
  async initdata(revisions: readonly Revision[]): Promise<Documents> {
    const found: Documents[] = [];
    for (const one of new Set(revisions))
      found.push(documentsOf([...(await this.files(one, INITDATA_FILE)).values()]));
    return new Map(found.flatMap((one) => [...one]));
  }

  /** The binding that later pods inherit from a revision. */
  async binding(revision: Revision | undefined): Promise<Binding['json']> {
    if (revision === undefined) return {};
    const documents = await this.initdata([revision]);
    const bindings = [...revision.part.workloads.values()]
      .flatMap((one) => one.referenceValues)
      .map((one) => documents.get(initdataIn(one))?.binding);
    return bindings.find((one) => one !== undefined && one.kind !== 'none')?.json ?? {};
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

  /**
   * The next revision. It is an existing one if that has the same content.
   *
   * @param isDeployed whether the content is a deployer's, so that owners can reuse such a record
   */
  add(content: NewRevision, isDeployed: boolean = false): Revision {
    const { application, current, unfinished, proposed } = this;
    const salt = current?.salt ?? this.#salt;
    const draft = { ...content, application, salt, base: current?.digest };
    const same = [current, unfinished, proposed].find(
      (one) =>
        one && !one.isIgnored && (isDeployed || this.isReusable(one)) && hasSameContent(one, draft),
    );
    const revision = same ?? sealRevision(draft, this.#chunks);
    if (same === undefined) this.#added.push(revision);
    return revision;
  }

  /** Whether parts of a record may become those of the reader's own. */
  isReusable(revision: Revision): boolean {
    if (revision.isIgnored) return false;
    return this.isDeployer || revision === this.proposed || this.isApproved(revision);
  }

  /** Keeps a revision in the lists from now on, also if its rollout is undone. */
  include(revision: Revision): void {
    this.all = [revision, ...this.all.filter(({ digest }) => digest !== revision.digest)];
  }

  /** Records what runs already, for an application that has no current revision. */
  begin(content: NewRevision): void {
    this.current = this.add(content);
    this.include(this.current);
  }

  /** Undoes `begin`. */
  clear(): void {
    this.all = this.all.filter((one) => one !== this.current);
    this.current = undefined;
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
    const approved = this.#approved;
    const retained = digests.filter((digest) => kept.includes(digest));
    return {
      current: current.digest,
      ...(accepted.length > 0 && { accepted }),
      revisions: [...new Set([...retained, ...(approved ?? [])])],
      ...(approved && { approved }),
    };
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
    return records.map(([digest, record]) => {
      try {
        return openRevision(digest, record, this.#chunks);
      } catch (error) {
        if (this.isApproved({ digest })) throw error;
        return ignoredRevision({ ...record, digest });
      }
    });
  }

  /** An owner's command reads the values that a record names, so a deployer must not add any. */
  #confined(revision: Revision, manifest: ValidatedManifest | undefined): Revision {
    if (manifest === undefined || this.isApproved(revision)) return revision;
    const { approved } = this;
    const own = exclusiveSecrets(manifest, this.application);
    const secrets = [...revision.secrets].filter(
      ([name, entry]) =>
        entry !== undefined || own.has(name) || approved.some((one) => one.secrets.has(name)),
    );
    const confined = { ...revision, secrets: new Map(secrets) };
    return revision.isIgnored ? ignoredRevision(confined, approved[0]) : confined;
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
