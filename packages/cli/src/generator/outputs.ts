/**
 * Writes the files of `witan generate`, and removes the stale ones of an earlier run. A record in
 * the output directory lists the files with their digests, so only an unmodified file that
 * `generate` wrote is ever removed.
 */
import { createHash } from 'node:crypto';
import { lstat, readFile, realpath, rm, rmdir } from 'node:fs/promises';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { utf8 } from '@witan/core';
import { CliError } from '../errors.ts';
import { writeOutput, writeUnsynced } from '../files.ts';
import { keepFormer } from '../manifests/former-manifest.ts';

/** A file that a run produces. */
export interface OutputFile {
  readonly path: string;
  readonly bytes: Uint8Array;
  readonly mode?: number;
}

/** The files of a run, except the manifest. */
export interface Outputs {
  /** The output directory. */
  readonly out: string;
  readonly initdata: readonly OutputFile[];
  readonly deployments: readonly OutputFile[];
  readonly lock: readonly OutputFile[];
  /** Real paths of the input files, which are never removed. */
  readonly inputs: ReadonlySet<string | undefined>;
  /** False if the directory is not Witan's own, or the deployment goes to standard output. */
  readonly isRecorded: boolean;
}

/** A file of an earlier run that this run does not produce. */
export interface StaleFile {
  readonly path: string;
  readonly isModified: boolean;
}

/** In the format of `sha256sum`. kubectl ignores it, because of its extension. */
const RECORD = '.witan-generated';
const RECORD_LINE = /^([0-9a-f]{64}) {2}(.+?)\r?$/gm;

/** @returns a note for each stale file @throws CliError CLI_FILE_NOT_WRITTEN */
export async function writeOutputs(outputs: Outputs): Promise<readonly string[]> {
  const { out, initdata, deployments, lock } = outputs;
  const write = ({ bytes, ...file }: OutputFile): Promise<void> =>
    writeOutput({ ...file, content: bytes });
  const stale = await staleFiles(outputs);
  const notes: string[] = [];
  // First, because a new file may differ from a stale one only in case.
  for (const { path, isModified } of stale) {
    if (isModified)
      notes.push(`${path} is no longer generated, but was edited; remove it yourself`);
    else if (await removeStale(out, path))
      notes.push(`removed ${path}, which is no longer generated`);
  }
  for (const { bytes, ...file } of initdata) {
    await keepFormer(file.path, bytes);
    await writeUnsynced({ ...file, content: bytes });
  }
  for (const file of [...deployments, ...lock]) await write(file);
  if (outputs.isRecorded) await write({ path: join(out, RECORD), bytes: await recordOf(outputs) });
  return notes;
}

/** The recorded files that still exist and are not among the outputs or inputs. */
export async function staleFiles(outputs: Outputs): Promise<readonly StaleFile[]> {
  const { out, inputs } = outputs;
  const record = outputs.isRecorded
    ? await readFile(join(out, RECORD), 'utf8').catch(() => '')
    : '';
  const current = new Set([...outputs.deployments, ...outputs.initdata].map((one) => one.path));
  const stale: StaleFile[] = [];
  for (const [, digest, name = ''] of record.matchAll(RECORD_LINE)) {
    const path = join(out, name);
    if (current.has(path) || !(await lstat(path).catch(() => undefined))?.isFile()) continue;
    const real = await realpath(path);
    if (inputs.has(real) || !real.startsWith(`${await realpath(out)}${sep}`)) continue;
    stale.push({ path, isModified: digestOf(await readFile(path)) !== digest });
  }
  return stale;
}

/** An input that was overwritten in place stays the user's file. */
async function recordOf({ out, deployments, initdata, inputs }: Outputs): Promise<Uint8Array> {
  const lines: string[] = [];
  for (const file of deployments) {
    if (!inputs.has(await realpath(file.path))) lines.push(lineOf(out, file));
  }
  return utf8([...lines, ...initdata.map((file) => lineOf(out, file))].join(''));
}

function lineOf(out: string, { path, bytes }: OutputFile): string {
  return `${digestOf(bytes)}  ${relative(out, path).replaceAll(sep, '/')}\n`;
}

/** Initdata is archived instead, for the owners' review. @returns whether the file was deleted */
async function removeStale(out: string, path: string): Promise<boolean> {
  try {
    if (dirname(path) === join(out, 'initdata')) {
      await keepFormer(path, new Uint8Array());
      return false;
    }
    await rm(path);
  } catch (cause) {
    throw new CliError('CLI_FILE_NOT_WRITTEN', { fields: { path }, cause });
  }
  // Fails for the first directory that is not empty.
  for (let at = dirname(path); resolve(at) !== resolve(out); at = dirname(at)) {
    if (await rmdir(at).catch(() => true)) break;
  }
  return true;
}

function digestOf(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex');
}

/** The deployment files as one stream for kubectl or Helm. */
export function streamOf(texts: readonly string[]): string {
  const ended = texts.map((text) => (text.endsWith('\n') ? text : `${text}\n`));
  // kubectl reads a stream that starts with a brace as JSON throughout.
  return ended.map((text) => (texts.length > 1 ? `---\n${text}` : text)).join('');
}
