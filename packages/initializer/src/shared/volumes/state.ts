/**
 * What the sidecar records in guest memory for its own restarts, and for the initializer and the
 * renewer. Only Witan's containers mount this directory, and it never holds a key.
 */
import { randomBytes } from 'node:crypto';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ioFailed } from '../../errors.ts';

/** This pod as the holder of its volumes. */
export interface Holder {
  readonly ordinal: number;
  /** Random. The Coordinators issue credentials only to the pod that opened the volumes with it. */
  readonly token: Uint8Array;
}

/** A volume that this pod has opened. Device numbers are `MAJOR:MINOR`. */
export interface AttachedVolume {
  readonly disk: string;
  readonly decrypted: string;
  readonly sizeBytes: number;
}

const HOLDER_FILE = 'holder.json';

/** @returns undefined until the sidecar has started */
export async function readHolder(directory: string): Promise<Holder | undefined> {
  const holder = await readJson<{ ordinal: number; token: string }>(join(directory, HOLDER_FILE));
  return holder && { ordinal: holder.ordinal, token: Buffer.from(holder.token, 'hex') };
}

/** Creates the pod's token. */
export async function createHolder(directory: string, ordinal: number): Promise<Holder> {
  const token = randomBytes(32);
  await writeJson(join(directory, HOLDER_FILE), { ordinal, token: token.toString('hex') });
  return { ordinal, token };
}

/** @returns undefined until the volume is open */
export async function readAttached(
  directory: string,
  claim: string,
): Promise<AttachedVolume | undefined> {
  return await readJson<AttachedVolume>(join(directory, `${claim}.volume.json`));
}

/** From now on, this pod never opens the volume again. */
export async function writeAttached(
  directory: string,
  claim: string,
  volume: AttachedVolume,
): Promise<void> {
  await writeJson(join(directory, `${claim}.volume.json`), volume);
}

/** Creates the file that the sidecar's startup probe looks for. */
export async function writeReady(directory: string): Promise<void> {
  await writeJson(join(directory, 'ready'), true);
}

/** Reads a file that only `writeJson` can have written. */
export async function readJson<Value>(path: string): Promise<Value | undefined> {
  try {
    return JSON.parse(await readFile(path, 'utf8')) as Value;
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw ioFailed(path, cause);
  }
}

/** Replaces a file atomically. */
export async function writeJson(path: string, value: unknown): Promise<void> {
  try {
    await writeFile(`${path}.new`, JSON.stringify(value), { mode: 0o644, flush: true });
    await rename(`${path}.new`, path);
  } catch (cause) {
    throw ioFailed(path, cause);
  }
}
