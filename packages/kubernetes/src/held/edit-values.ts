/** Takes held values out of a deployment's files, or puts them back, without generating it. */
import { isUtf8 } from 'node:buffer';
import { heldName } from '@witan/manifest';
import { objectsOf } from '../objects/objects.ts';
import { mapIn } from '../objects/pods.ts';
import { stopAtFirst } from '../report.ts';
import { withoutEmptyFields } from '../yaml/empty-fields.ts';
import { rewrite, withDocuments } from '../yaml/rewrite.ts';
import { withChanges, type Change } from '../yaml/source-changes.ts';
import { readSources, type DeploymentFile, type Source } from '../yaml/source.ts';
import { removeValues } from './remove-values.ts';
import { secretsIn, type FoundSecret } from './secrets.ts';

/**
 * Empties the named keys, and removes the checksums that `generate` would remove for them.
 *
 * @throws KubernetesError for malformed files
 */
export function withoutHeld(
  files: readonly DeploymentFile[],
  namespace: string,
  names: ReadonlySet<string>,
): DeploymentFile[] {
  if (names.size === 0) return [...files];
  const sources = withoutEmptyFields(readSources(files));
  const held = secretsWith(sources, namespace, names);
  return removeValues(sources, namespace, held).sources.map(fileOf);
}

/**
 * Sets the keys that the files' Secrets already have.
 *
 * @throws KubernetesError for malformed files
 */
export function withSecretValues(
  files: readonly DeploymentFile[],
  namespace: string,
  values: ReadonlyMap<string, Uint8Array>,
): DeploymentFile[] {
  if (values.size === 0) return [...files];
  const sources = withoutEmptyFields(readSources(files));
  const secrets = secretsWith(sources, namespace, new Set(values.keys()));
  return withChanges(
    sources,
    secrets.flatMap((one) => filled(one, values)),
  ).map(fileOf);
}

function secretsWith(
  sources: readonly Source[],
  namespace: string,
  names: ReadonlySet<string>,
): readonly FoundSecret[] {
  return secretsIn(objectsOf(sources), namespace, stopAtFirst).flatMap((secret) => {
    const held = [...secret.contents.keys()]
      .map((key) => [key, heldName(secret.namespace, secret.name, key)] as const)
      .filter(([, name]) => names.has(name));
    return held.length === 0 ? [] : [{ ...secret, held: new Map(held) }];
  });
}

function filled(
  { object: { document, at, top }, held }: FoundSecret,
  values: ReadonlyMap<string, Uint8Array>,
): readonly Change[] {
  const texts = new Map(Object.entries(mapIn(top, 'stringData').value));
  const hasTexts = texts.size > 0;
  const changes: Change[] = [];
  for (const [key, name] of held) {
    const bytes = Buffer.from(values.get(name) ?? []);
    // Other values go into `data`, where no YAML parser can change them.
    const isText = isUtf8(bytes) && !/[^\P{C}\n]|[\u2028\u2029]/u.test(bytes.toString());
    if (texts.has(key) && isText) texts.set(key, bytes.toString());
    else {
      texts.delete(key);
      changes.push({ document, path: [...at, 'data', key], value: bytes.toString('base64') });
    }
  }
  const rest = { document, path: [...at, 'stringData'], value: Object.fromEntries(texts) };
  return hasTexts ? [...changes, rest] : changes;
}

function fileOf(source: Source): DeploymentFile {
  return { ...source.file, text: withDocuments(source, (one) => rewrite(one, one.fields)) };
}
