/**
 * The initdata behind a manifest's digests. The documents are files that `witan generate` writes
 * beside the manifest. Each is found by its own digest, so their names and origin need no trust.
 * Launch records travel with them, as documents that have only settings.
 */
import { createHash } from 'node:crypto';
import { readdir, readFile, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { CodedError, fieldsOf, fromUtf8, LruMap } from '@witan/core';
import { rulesOf, type Rules } from '@witan/kubernetes';
import {
  AGENT_POLICY_ENTRY,
  INITDATA_BYTES_MAX,
  POLICY_ENTRY,
  readInitdata,
  SETTINGS_ENTRY,
} from '@witan/manifest';
import { bindingInSettings, type Binding } from './binding.ts';
import { CliError } from '../errors.ts';
import { exists, writeOutput } from '../files.ts';

type Fields = Readonly<Record<string, unknown>>;

/** One initdata document, parsed. */
export interface Initdata {
  readonly bytes: Uint8Array;
  /** Its entries by name. */
  readonly texts: ReadonlyMap<string, string>;
  /** Undefined where it has no `policy.rego`. */
  readonly rules: Rules | undefined;
  /** `witan.json`. */
  readonly settings: Fields;
  /** Undefined where the settings are not valid. */
  readonly binding: Binding | undefined;
  /** The pod specification in `policy.json`, which nothing enforces. */
  readonly spec: Fields;
}

/** Documents by the SHA-256 of their bytes, in hex. */
export type Documents = ReadonlyMap<string, Initdata>;

/** Where a command looks for initdata. */
export interface DocumentOptions {
  readonly manifest?: string | undefined;
  /** Further directories. */
  readonly initdata?: readonly string[] | undefined;
}

/** Beside a manifest or reference values; each file is named by its digest. */
const OF_COORDINATORS = 'coordinator-initdata';
const SUBDIRECTORIES: readonly string[] = ['initdata', OF_COORDINATORS];
/** Levels of nesting in the JSON of a document. */
const DEPTH_MAX = 32;
const FILE_NAME = /\.toml$|^[0-9a-f]{64}$/;

/** @throws CliError CLI_FILE_UNREADABLE for a directory of `--initdata` that does not exist */
export async function readDocuments(options: DocumentOptions): Promise<Documents> {
  const { manifest, initdata = [] } = options;
  for (const path of initdata) {
    if (await exists(path)) continue;
    const fields = { what: 'directory with initdata', path };
    throw new CliError('CLI_FILE_UNREADABLE', 'the directory does not exist', { fields });
  }
  const roots = [...(manifest === undefined ? [] : [dirname(manifest)]), ...initdata];
  const below = roots.flatMap((root) => SUBDIRECTORIES.map((name) => join(root, name)));
  const files: Uint8Array[] = [];
  for (const directory of new Set([...below, ...initdata])) {
    for (const name of await readdir(directory).catch(() => [])) {
      const bytes = FILE_NAME.test(name) ? await readSmall(join(directory, name)) : undefined;
      if (bytes !== undefined) files.push(bytes);
    }
  }
  return documentsOf(files);
}

/** A file that cannot be read leaves its digest unknown, which the list reports. */
async function readSmall(path: string): Promise<Uint8Array | undefined> {
  const status = await stat(path).catch(() => undefined);
  if (status?.isFile() !== true || status.size > INITDATA_BYTES_MAX) return undefined;
  return await readFile(path).catch(() => undefined);
}

/** Each step of a rollout reads the same documents again. */
const known = new LruMap<string, Initdata>(32 * 1024 * 1024, ({ bytes }) => bytes.length);

/** Leaves out what is not valid initdata. */
export function documentsOf(files: readonly Uint8Array[]): Documents {
  return new Map(
    files.flatMap((bytes) => {
      const digest = digestOf(bytes);
      const parsed = known.get(digest) ?? parse(bytes);
      if (parsed === undefined) return [];
      known.set(digest, parsed);
      return [[digest, parsed] as const];
    }),
  );
}

function parse(bytes: Uint8Array): Initdata | undefined {
  try {
    // The Coordinators of a development cluster measure their settings alone.
    const isJson = bytes[0] === '{'.charCodeAt(0);
    const texts = isJson ? new Map([[SETTINGS_ENTRY, fromUtf8(bytes)]]) : readInitdata(bytes);
    const rego = texts.get(AGENT_POLICY_ENTRY);
    const objectIn = (name: string): Fields => fieldsOf(JSON.parse(texts.get(name) ?? '{}'));
    const parsed = {
      bytes,
      texts,
      rules: rego === undefined ? undefined : rulesOf(rego),
      settings: objectIn(SETTINGS_ENTRY),
      spec: fieldsOf(objectIn(POLICY_ENTRY)['pod']),
    };
    if (!isPlain([parsed.rules?.pod, parsed.settings, parsed.spec])) return undefined;
    return { ...parsed, binding: bindingInSettings(parsed.settings) };
  } catch (error) {
    // RangeError: JSON that is nested too deeply.
    const isMalformed = [CodedError, SyntaxError, RangeError].some((one) => error instanceof one);
    if (isMalformed) return undefined;
    throw error;
  }
}

/** Whether JSON is safe to walk and to print: a member `toString` makes conversions throw. */
function isPlain(value: unknown, depth = 0): boolean {
  if (typeof value !== 'object' || value === null) return true;
  if (depth > DEPTH_MAX || Object.hasOwn(value, 'toString')) return false;
  return Object.values(value).every((one) => isPlain(one, depth + 1));
}

function digestOf(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex');
}

export { configurationOf } from '@witan/manifest';

/** Stores Coordinators' initdata where `readDocuments` finds it for the file `beside`. */
export async function writeCoordinatorInitdata(beside: string, content: Uint8Array): Promise<void> {
  await writeOutput({ path: join(dirname(beside), OF_COORDINATORS, digestOf(content)), content });
}
