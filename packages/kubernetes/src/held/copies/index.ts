/** Finds copies of held values in the files that the host receives. */
import { isObject } from '@witan/core';
import { loadAll } from 'js-yaml';
import { VALUE_SCHEMA } from '../../yaml/schema.ts';
import { readSources, type DeploymentFile } from '../../yaml/source.ts';
import { decodingsOf } from './decodings.ts';
import { needlesOf } from './needles.ts';
import { searchFor } from './search.ts';

/** A held value, or a hash of it, in a file. */
export interface Copy {
  /** `NAMESPACE/SECRET/KEY`. */
  readonly secret: string;
  /** The name of the file. */
  readonly path: string;
}

const NAME_FIELDS: ReadonlySet<string> = new Set(['name', 'namespace', 'image']);

/**
 * Sees through base64, base32, hex, gzip and escapes, also nested. Skips values that are not
 * secret, such as user names, hosts and certificates.
 *
 * @param files generated files, in which the held keys are empty
 * @throws KubernetesError KUBERNETES_TOO_LARGE
 */
export function findCopies(
  files: readonly DeploymentFile[],
  values: ReadonlyMap<string, Uint8Array>,
): readonly Copy[] {
  if (files.length === 0 || [...values.values()].every(({ length }) => length === 0)) return [];
  const names = new Set<string>();
  const parsed = files.map((file) => ({ path: file.name, texts: textsOf(file, names) }));
  const search = searchFor(needlesOf(values, names));
  return parsed.flatMap(({ path, texts }) => {
    const found = new Set<string>();
    for (const text of decodingsOf(texts, path)) search(text, found);
    return [...found].toSorted().map((secret) => ({ secret, path }));
  });
}

/** The keys, scalars and comments of a file. Adds those that are names to `names`. */
function textsOf(file: DeploymentFile, names: Set<string>): readonly string[] {
  const texts = new Set([(file.text.match(/#.*/g) ?? []).map((one) => one.slice(1)).join('\n')]);
  const visit = (value: unknown, key: string): void => {
    if (isObject(value) || Array.isArray(value)) {
      for (const [inner, item] of Object.entries(value)) {
        texts.add(inner);
        names.add(inner);
        visit(item, inner);
      }
    } else if (typeof value === 'string') {
      texts.add(value);
      if (NAME_FIELDS.has(key)) names.add(value);
    }
  };
  visit(documentsOf(file), '');
  // Parsing a number can change its digits.
  return [...texts, ...new Set(file.text.match(/(?<=[\s:,[])[\d+-][\w.]{5}[\w.]*/g))];
}

/** The complete parser is several times slower, so it reads only what the other one refuses. */
function documentsOf(file: DeploymentFile): readonly unknown[] {
  try {
    return loadAll(file.text, { schema: VALUE_SCHEMA });
  } catch {
    const sources = readSources([file], () => undefined);
    return [
      file.text,
      ...sources.flatMap(({ documents }) => documents.map(({ fields }) => fields)),
    ];
  }
}
