/** Reads the pipes that `--values` and `--set-file` name, so that every run of Helm gets them. */
import { stat } from 'node:fs/promises';
import { readInput } from '../../files.ts';
import { requireUnusedInput } from '../../stdio/streams.ts';
import type { Flag } from './arguments.ts';
import type { PrivateFiles } from './private-files.ts';

/** A part of a flag's value, and the file that it names, if any. */
interface Part {
  readonly text: string;
  readonly path?: string;
}

/** @throws CliError CLI_FILE_UNREADABLE, CLI_USAGE */
export async function withPipesRead(
  flags: readonly Flag[],
  files: PrivateFiles,
): Promise<readonly Flag[]> {
  const result: Flag[] = [];
  for (const flag of flags) {
    const { name, value } = flag;
    let replaced = '';
    for (const { text, path } of partsOf(name, value ?? '')) {
      const content = path === undefined ? undefined : await pipeContent(name, path);
      replaced += content === undefined ? text : await files.add(content);
    }
    result.push(value === undefined ? flag : { name, value: replaced });
  }
  return result;
}

function partsOf(name: string, value: string): readonly Part[] {
  if (name === '--values') return partsOfList(value);
  return name === '--set-file' ? partsOfAssignments(value) : [{ text: value }];
}

/** A line of CSV. */
function partsOfList(value: string): readonly Part[] {
  return [...value.matchAll(/"((?:[^"]|"")*)"|[^,]+|,/g)].map(([text, quoted]) =>
    text === ',' ? { text } : { text, path: quoted?.replaceAll('""', '"') ?? text },
  );
}

function partsOfAssignments(value: string): readonly Part[] {
  return assignmentsIn(value).flatMap(({ key, value: paths, end }) => {
    const isList = paths.startsWith('{') && paths.endsWith('}');
    const items = isList ? (paths.match(/^\{|(?:\\.?|[^\\,}])+|[,}]/gs) ?? []) : [paths];
    const parts = items.map((text) =>
      /^[{,}]?$/.test(text) ? { text } : { text, path: text.replaceAll(/\\(.)/gs, '$1') },
    );
    return [{ text: key }, ...parts, { text: end }];
  });
}

/**
 * Splits `a=x,b={y,z}`, in which a backslash escapes the next character. Nothing is left out: a key
 * has its equals sign, and `end` is the comma.
 */
export function assignmentsIn(
  text: string,
): readonly { readonly key: string; readonly value: string; readonly end: string }[] {
  const assignment = /((?:\\.?|[^\\=,])*=?)(\{(?:\\.?|[^\\}])*\}?|(?:\\.?|[^\\,])*)(,?)/gs;
  return [...text.matchAll(assignment)].flatMap(([all, key = '', value = '', end = '']) =>
    all === '' ? [] : { key, value, end },
  );
}

async function pipeContent(option: string, path: string): Promise<Uint8Array | undefined> {
  if (path.trim() === '-' || path === '/dev/stdin') {
    requireUnusedInput(option);
    return await readInput('-', 'values');
  }
  const status = await stat(path).catch(() => undefined);
  // Helm inherits neither standard input nor other descriptors.
  const isShared = status === undefined || (status.isFile() && !/^\/(?:dev|proc)\//.test(path));
  return isShared ? undefined : await readInput(path, 'values');
}
