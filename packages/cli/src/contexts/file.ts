/**
 * The user's named clusters, stored in one file next to the pinned clusters. A context grants no
 * trust: it only holds a cluster's endpoints and refers to its pinned record.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { JsonField } from '@witan/core';
import { CliError } from '../errors.ts';
import { decodeText, writeOutput } from '../files.ts';
import { withLock } from './lock.ts';

/** One named cluster. */
export interface NamedCluster {
  readonly name: string;
  /** As `--endpoint` takes them. */
  readonly endpoints: readonly string[];
  /** Its id, once it is known. */
  readonly cluster?: string;
  /** The kubeconfig context in which `kubernetes:` endpoints are resolved. */
  readonly kubeContext?: string;
}

/** Everything in the file. */
export interface Contexts {
  /** Name of the default context. */
  readonly current?: string;
  readonly all: readonly NamedCluster[];
}

const API_VERSION = 'witan.dev/v1';
const CONTEXTS_MAX = 1_000;
const ENDPOINTS_MAX = 64;

/** @param directory of the user's settings */
export function contextsFile(directory: string): string {
  return join(directory, 'contexts.json');
}

/** @throws CliError CLI_FILE_UNREADABLE */
export async function readContexts(directory: string): Promise<Contexts> {
  const path = contextsFile(directory);
  let bytes: Uint8Array;
  try {
    bytes = new Uint8Array(await readFile(path));
  } catch (cause) {
    if (cause instanceof Error && 'code' in cause && cause.code === 'ENOENT') return { all: [] };
    throw unreadable(path, {}, cause);
  }
  return decode(bytes, path);
}

function decode(bytes: Uint8Array, path: string): Contexts {
  const refuse = ({ path: place, expected }: { path: string; expected: string }): CliError =>
    unreadable(path, { place, expected });
  let parsed: unknown;
  try {
    parsed = JSON.parse(decodeText(bytes, path, 'contexts'));
  } catch (cause) {
    throw unreadable(path, { expected: 'JSON' }, cause);
  }
  const record = new JsonField(parsed, '', refuse).object();
  const version = record.field('apiVersion');
  if (version.value !== API_VERSION) throw version.invalid(API_VERSION);
  const current = record.optional('current')?.string();
  const all = record
    .field('contexts')
    .list(0, CONTEXTS_MAX)
    .map((item): NamedCluster => {
      const fields = item.object();
      const cluster = fields.optional('cluster')?.string();
      const kubeContext = fields.optional('kubeContext')?.string();
      return {
        name: fields.field('name').string(),
        endpoints: fields
          .field('endpoints')
          .list(1, ENDPOINTS_MAX)
          .map((one) => one.string()),
        ...(cluster === undefined ? {} : { cluster }),
        ...(kubeContext === undefined ? {} : { kubeContext }),
      };
    });
  return { ...(current === undefined ? {} : { current }), all };
}

/**
 * Changes the file under a lock, so that concurrent commands do not lose each other's changes.
 *
 * @returns the new contents
 * @throws CliError CLI_FILE_UNREADABLE, CLI_FILE_NOT_WRITTEN
 */
export async function updateContexts(
  directory: string,
  change: (before: Contexts) => Contexts,
): Promise<Contexts> {
  // Most commands change nothing, and should not need write access.
  const seen = await readContexts(directory);
  if (serialize(change(seen)) === serialize(seen)) return seen;
  return await withLock(contextsFile(directory), async () => {
    const after = change(await readContexts(directory));
    await writeOutput({ path: contextsFile(directory), content: serialize(after), mode: 0o600 });
    return after;
  });
}

function serialize({ current, all }: Contexts): string {
  const contexts = all.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const record = { apiVersion: API_VERSION, kind: 'Contexts', current, contexts };
  return `${JSON.stringify(record, null, 2)}\n`;
}

function unreadable(
  path: string,
  fields: { readonly place?: string; readonly expected?: string },
  cause?: unknown,
): CliError {
  const options = { fields: { what: 'contexts', path, ...fields }, cause };
  return new CliError('CLI_FILE_UNREADABLE', 'the list of contexts cannot be read', options);
}

/** `kubernetes:shop` is short for `kubernetes:shop/witan`. */
export function fullEndpoint(endpoint: string): string {
  return /^kubernetes:(?!\d+$)[a-z0-9-]+$/.test(endpoint) ? `${endpoint}/witan` : endpoint;
}
