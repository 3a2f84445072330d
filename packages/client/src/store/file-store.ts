/**
 * Stores deployments as files, one per cluster, readable only by their owner.
 *
 * Each write goes to a temporary file that is synced and renamed, so it is atomic for readers. A
 * save compares and writes under a lock, so no process overwrites another's newer state.
 */
import { open, readFile, readdir, rename, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { CodedError, type ClusterId } from '@witan/core';
import { ClientError } from '../errors.ts';
import { withDirectoryLock } from './directory-lock.ts';
import { RECORD_BYTES_MAX, decodeRecord, encodeRecord } from './record.ts';
import { recordsToWrite, type FloorStore, type PinnedDeployment } from './store.ts';

const DIRECTORY = 'clusters';
const FILE_NAME = /^([0-9a-f]{64})\.json$/;
/** Maximum number of files read from one directory. */
const RECORDS_MAX = 1000;

/** @param directory created with its parents on the first save */
export function fileFloorStore(directory: string): FloorStore {
  const home = join(directory, DIRECTORY);
  const fileOf = (id: ClusterId): string => join(home, `${id}.json`);
  const list = async (): Promise<readonly PinnedDeployment[]> => {
    const names = await listNames(home);
    const records = await Promise.all(names.map((name) => readRecord(join(home, name))));
    return records.filter((record) => record !== undefined);
  };
  return {
    list,
    load: (id) => readRecord(fileOf(id)),
    save: (deployment) =>
      withDirectoryLock(home, async (staging) => {
        for (const record of recordsToWrite(await list(), deployment)) {
          await writeAtomically(fileOf(record.clusterId), encodeRecord(record), staging);
        }
      }).catch((cause: unknown) => {
        if (cause instanceof CodedError) throw cause;
        throw new ClientError('CLIENT_STORE_FAILED', { file: fileOf(deployment.clusterId) }, cause);
      }),
  };
}

async function listNames(home: string): Promise<readonly string[]> {
  try {
    const names = (await readdir(home)).filter((name) => FILE_NAME.test(name));
    return names.toSorted().slice(0, RECORDS_MAX);
  } catch (cause) {
    if (isMissing(cause)) return [];
    throw new ClientError('CLIENT_STORE_FAILED', { directory: home }, cause);
  }
}

async function readRecord(file: string): Promise<PinnedDeployment | undefined> {
  let bytes: Uint8Array;
  try {
    const { size } = await stat(file);
    if (size > RECORD_BYTES_MAX) {
      const fields = { file, expected: RECORD_BYTES_MAX, found: 'more' };
      throw new ClientError('CLIENT_STORE_DAMAGED', fields);
    }
    bytes = new Uint8Array(await readFile(file));
  } catch (cause) {
    if (cause instanceof ClientError) throw cause;
    if (isMissing(cause)) return undefined;
    throw new ClientError('CLIENT_STORE_FAILED', { file }, cause);
  }
  const record = decodeRecord(bytes, file);
  if (!file.endsWith(`${record.clusterId}.json`)) {
    throw new ClientError('CLIENT_STORE_DAMAGED', { file, found: record.clusterId });
  }
  return record;
}

async function writeAtomically(file: string, bytes: Uint8Array, staging: string): Promise<void> {
  const temporary = join(staging, basename(file));
  const handle = await open(temporary, 'w', 0o600);
  try {
    await handle.writeFile(bytes);
    await handle.sync();
  } finally {
    await handle.close();
  }
  await rename(temporary, file);
}

function isMissing(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'ENOENT';
}
