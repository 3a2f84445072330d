/**
 * Keeps a pod with one cluster for its whole life, at or above the newest state that it has seen
 * (I6, I12). The measured initdata decides which cluster can be the first. After that, every client
 * in every container of the pod starts from what the earlier ones verified.
 */
import { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  ApprovedBuilds,
  ClientError,
  fileFloorStore,
  type ClientOptions,
  type Expectations,
  type FloorStore,
  type PinnedDeployment,
} from '@witan/client';
import type { ClusterId } from '@witan/core';
import {
  compareToFloor,
  decodeFloor,
  encodeFloor,
  type ClusterBinding,
  type Floor,
} from '@witan/manifest';
import { InitializerError } from '../errors.ts';
import { writeOutput } from './files/files.ts';
import { withOutputLock } from './files/output-lock.ts';
import type { Settings } from '../settings.ts';

/** Below the output directory, which is guest memory and read-only for the application. */
const FLOOR_DIRECTORY = '.cluster';
/** The state from which the pod's files were written. Tokens raise the floor, but not this. */
const WRITTEN_FILE = `${FLOOR_DIRECTORY}/written`;

type Trusted = Pick<ClientOptions, 'expected' | 'firstOwners' | 'store' | 'approvedBuilds'>;

/** One process's expectations of the pod's cluster. */
export class OwnCluster {
  readonly #binding: ClusterBinding;
  readonly #settings: Pick<Settings, 'floorDirectory' | 'outputDirectory'>;
  readonly #builds: ApprovedBuilds | undefined;
  /** Verified by this process. It does not depend on any file. */
  #verified: Expectations | undefined;

  constructor(
    binding: ClusterBinding,
    settings: Pick<Settings, 'floorDirectory' | 'outputDirectory'>,
  ) {
    this.#binding = binding;
    this.#settings = settings;
    this.#builds = binding.approvers && new ApprovedBuilds(binding);
  }

  /** The newest state that this process has verified. */
  get floor(): Floor | undefined {
    return this.#verified?.floor;
  }

  /** Options for the next client. @throws ClientError CLIENT_STORE_FAILED, CLIENT_STORE_DAMAGED */
  async clientOptions(): Promise<Trusted> {
    const { floorDirectory, outputDirectory } = this.#settings;
    const store = floorDirectory === '' ? storeIn(outputDirectory) : fileFloorStore(floorDirectory);
    const always = { store, ...(this.#builds && { approvedBuilds: this.#builds }) };
    if (this.#verified !== undefined) {
      return { ...always, expected: await this.#newest(this.#verified) };
    }
    // A directory named by --floor may be the host's: it adds conditions and never replaces one.
    const { clusterId, firstOwners, rootCertificatePem } = this.#binding;
    const root = rootCertificatePem ?? (await writtenRoots(outputDirectory));
    const record = await recorded(store, clusterId);
    if (record && floorDirectory === '') this.#builds?.learn(record.floor, record.manifest);
    const expected = {
      ...(record && expectationsOf(record)),
      ...(clusterId && { clusterId }),
      ...(root !== undefined && { rootCertificate: new Uint8Array(new X509Certificate(root).raw) }),
    };
    return { ...always, expected, ...(firstOwners && { firstOwners }) };
  }

  /**
   * Writes the files of the last response. The host can rerun the initializer beside the renewer,
   * and delay or pause either. Neither may replace newer files of the other (I15).
   *
   * @throws ClientError CLIENT_BELOW_FLOOR if the files are from a newer state
   */
  async writeIfNewest(write: () => Promise<void>): Promise<void> {
    const { floor } = this;
    const { floorDirectory, outputDirectory: directory } = this.#settings;
    await withOutputLock(directory, async () => {
      if (floor !== undefined && floorDirectory === '') {
        const written = await readFile(join(directory, WRITTEN_FILE)).catch(() => undefined);
        const before = written && decodeFloor(written);
        // A later epoch has passed the store, even if owners gave up newer state for it.
        if (before !== undefined && before.epoch >= floor.epoch) refuseOlder(floor, before);
        const file = { name: WRITTEN_FILE, content: encodeFloor(floor), mode: 0o400 } as const;
        await writeOutput({ directory, group: undefined }, [file]);
      }
      await write();
    });
  }

  /** @throws ClientError CLIENT_BELOW_FLOOR if another container has recorded a newer state */
  async requireNewest({ floor }: Expectations): Promise<void> {
    if (floor === undefined) return;
    const record = await this.#ownRecord(floor);
    if (record !== undefined) refuseOlder(floor, record.floor);
  }

  /** @param known of a client that was made with `clientOptions` and got a verified answer */
  remember(known: Expectations): void {
    this.#verified = known;
  }

  /**
   * Another container may have recorded a later state. A client that starts below it would not
   * notice that owners have given it up, and could never save its own floor again.
   */
  async #newest(verified: Expectations): Promise<Expectations> {
    const { floor } = verified;
    const record = floor && (await this.#ownRecord(floor));
    if (floor === undefined || record === undefined) return verified;
    const isCurrent = compareToFloor(record.floor, floor).kind === 'ok';
    return isCurrent ? { ...verified, ...expectationsOf(record) } : verified;
  }

  /** Undefined with --floor, because other pods or the host may write that directory. */
  async #ownRecord({ clusterId }: Floor): Promise<PinnedDeployment | undefined> {
    const { floorDirectory, outputDirectory } = this.#settings;
    return floorDirectory === '' ? await storeIn(outputDirectory).load(clusterId) : undefined;
  }
}

function refuseOlder(floor: Floor, newest: Floor): void {
  const verdict = compareToFloor(floor, newest);
  if (verdict.kind === 'ok') return;
  const { kind: check, expected, found } = verdict;
  throw new ClientError('CLIENT_BELOW_FLOOR', { check, expected, found });
}

/** The bundle that an earlier container of this pod wrote; the root in use is its first. */
async function writtenRoots(directory: string): Promise<string | undefined> {
  return await readFile(join(directory, 'ca.pem'), 'utf8').catch(() => undefined);
}

/** The record of the pinned cluster, or without a pin the only record. */
async function recorded(
  store: FloorStore,
  pinned: ClusterId | undefined,
): Promise<PinnedDeployment | undefined> {
  const records = await store.list();
  const [record, ...others] = records.filter((one) => one.clusterId === (pinned ?? one.clusterId));
  return others.length > 0 ? undefined : record;
}

function expectationsOf(record: PinnedDeployment): Expectations {
  const { clusterId, rootCertificate, historyPublicKey, formerHistoryKeys = [], floor } = record;
  const recovery = record.recovery && { recovery: record.recovery };
  return { clusterId, rootCertificate, historyPublicKey, formerHistoryKeys, floor, ...recovery };
}

/** A store in the output directory, which fails as any other write there does. */
function storeIn(directory: string): FloorStore {
  const store = fileFloorStore(join(directory, FLOOR_DIRECTORY));
  const fail = (cause: unknown): never => {
    if (!(cause instanceof ClientError) || cause.code !== 'CLIENT_STORE_FAILED') throw cause;
    const message = "the pod's cluster cannot be recorded; check the output directory";
    const options = { fields: { directory }, cause };
    throw new InitializerError('INITIALIZER_OUTPUT_FAILED', message, options);
  };
  return {
    list: () => store.list().catch(fail),
    load: (id) => store.load(id).catch(fail),
    save: (record) => store.save(record).catch(fail),
  };
}
