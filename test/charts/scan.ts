/** Searches what the host stores for secret values. */
import { lstatSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { constants, inflateRawSync } from 'node:zlib';

const GZIP_HEADER_BYTES = 10;

/** A secret value in a file. */
export interface Finding {
  readonly secret: string;
  readonly path: string;
  /** `gzip` is compressed and then encoded in base64, like Helm's releases and Kata's initdata. */
  readonly form: 'plain' | 'base64' | 'gzip';
}

/** What to search. */
export interface Scope {
  readonly directories: readonly string[];
  readonly except: readonly RegExp[];
  /** Files that are older than the secrets, such as those of images, are not read. */
  readonly sinceMs: number;
}

/** The characters that base64 has for a value at each of its three offsets in a longer text. */
function base64Forms(value: string): readonly string[] {
  return [0, 1, 2].map((offset) => {
    const bytes = Buffer.from(value).subarray(offset);
    return bytes.subarray(0, bytes.length - (bytes.length % 3)).toString('base64');
  });
}

/** A record of etcd can be followed by any byte, and an old page can end in the middle of one. */
function* inflated(content: Buffer): Generator<Buffer> {
  for (const [text] of content.toString('latin1').matchAll(/H4sI[\w+/]+/g)) {
    const packed = Buffer.from(text, 'base64');
    try {
      yield inflateRawSync(packed.subarray(GZIP_HEADER_BYTES), {
        finishFlush: constants.Z_SYNC_FLUSH,
      });
    } catch {
      // Not gzip after all, or partly overwritten.
    }
  }
}

/** The secrets in one file's content. */
export function findIn(
  content: Buffer,
  secrets: ReadonlyMap<string, string>,
): readonly Omit<Finding, 'path'>[] {
  const unpacked = content.includes('H4sI') ? [...inflated(content)] : [];
  return [...secrets].flatMap(([secret, value]) => {
    const encoded = base64Forms(value);
    const forms = {
      plain: content.includes(value),
      base64: encoded.some((text) => content.includes(text)),
      gzip: unpacked.some((bytes) => [value, ...encoded].some((text) => bytes.includes(text))),
    };
    return (['plain', 'base64', 'gzip'] as const)
      .filter((form) => forms[form])
      .map((form) => ({ secret, form }));
  });
}

/** Pods come and go during a scan. */
function unlessGone<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

function* filesIn(path: string, scope: Scope): Generator<string> {
  if (scope.except.some((pattern) => pattern.test(path))) return;
  const status = unlessGone(() => lstatSync(path));
  if (status?.isFile() === true && status.mtimeMs >= scope.sinceMs) yield path;
  if (status?.isDirectory() !== true) return;
  for (const name of unlessGone(() => readdirSync(path)) ?? []) {
    yield* filesIn(join(path, name), scope);
  }
}

/** @param secrets values by name */
export function scan(scope: Scope, secrets: ReadonlyMap<string, string>): readonly Finding[] {
  return scope.directories
    .flatMap((directory) => [...filesIn(directory, scope)])
    .flatMap((path) => {
      const content = unlessGone(() => readFileSync(path)) ?? Buffer.alloc(0);
      return findIn(content, secrets).map((found) => ({ ...found, path }));
    });
}
