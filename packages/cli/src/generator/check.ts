/** `witan generate --check`: fails if a run would change a file. */
import { readFile } from 'node:fs/promises';
import { gunzipSync } from 'node:zlib';
import { bytesEqual, fieldsOf } from '@witan/core';
import { INITDATA_BYTES_MAX } from '@witan/manifest';
import { CliError } from '../errors.ts';
import { Problems } from '../problems.ts';
import { documentsOf } from '../protections/documents.ts';
import { staleFiles, type OutputFile, type Outputs } from './outputs.ts';

/** Base64-encoded gzip, as in the initdata annotation. */
const PACKED = /H4sI[\w+/=]+/g;

/** @throws ProblemsError with CLI_OUTPUT_OUTDATED for each file that differs */
export async function checkOutputs(outputs: Outputs, manifest: OutputFile): Promise<void> {
  const problems = new Problems();
  const report = (path: string, found: string, line = 1): void => {
    const error = new CliError('CLI_OUTPUT_OUTDATED', { fields: { path, found } });
    problems.report(error, { file: path, line });
  };
  for (const file of [manifest, ...outputs.initdata, ...outputs.deployments, ...outputs.lock]) {
    const before = await readFile(file.path).catch(() => undefined);
    const line = before === undefined ? undefined : firstDifference(before, file.bytes);
    if (before === undefined) report(file.path, 'no such file');
    else if (line !== undefined) report(file.path, describeChange(before, file.bytes), line);
  }
  for (const { path } of await staleFiles(outputs))
    report(path, 'a file that is no longer generated');
  problems.throwIfAny();
}

/** Compares annotations unpacked, because gzip's output differs between Node versions. */
function firstDifference(before: Uint8Array, after: Uint8Array): number | undefined {
  if (bytesEqual(before, after)) return undefined;
  const [old, now] = [linesOf(before), linesOf(after)];
  const isSame = (line: string, other = ''): boolean =>
    line === other || line.replaceAll(PACKED, unpack) === other.replaceAll(PACKED, unpack);
  const index = old.findIndex((line, at) => at >= now.length || !isSame(line, now[at]));
  if (index !== -1) return index + 1;
  return old.length === now.length ? undefined : old.length;
}

function linesOf(bytes: Uint8Array): readonly string[] {
  return Buffer.from(bytes).toString('latin1').split('\n');
}

function unpack(text: string): string {
  try {
    const limit = { maxOutputLength: INITDATA_BYTES_MAX };
    return gunzipSync(Buffer.from(text, 'base64'), limit).toString('base64');
  } catch {
    return text;
  }
}

/** Names the measured files that differ, but never quotes content, which may be a Secret. */
function describeChange(before: Uint8Array, after: Uint8Array): string {
  const [old, now] = [measuredFiles(before), measuredFiles(after)];
  const changed = [...now].filter(([name, digest]) => old.has(name) && old.get(name) !== digest);
  if (changed.length === 0) return 'different content';
  const names = changed.map(([name]) => name).slice(0, 10);
  return `different content in the measured volume files ${names.join(', ')}`;
}

/** Digests by `volume/path`; empty for a file that is not initdata. */
function measuredFiles(bytes: Uint8Array): ReadonlyMap<string, unknown> {
  const [initdata] = documentsOf([bytes]).values();
  return new Map(
    Object.entries(fieldsOf(initdata?.settings['contents'])).flatMap(([volume, files]) =>
      Object.entries(fieldsOf(files)).map(([path, digest]) => [`${volume}/${path}`, digest]),
    ),
  );
}
