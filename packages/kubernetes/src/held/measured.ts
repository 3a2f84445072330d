/** Finds the Secrets that a pod measures. The host cannot change their values, but has them. */
import { posix } from 'node:path';
import { fieldsOf } from '@witan/core';
import { objectsIn, type Fields } from '../fields.ts';
import { HOST_PREFIX } from '../objects/names.ts';

/** Each key as `SECRET/KEY`. The measured digests decide; the specification only gives names. */
export function measuredSecretKeys(settings: Fields, spec: Fields): readonly string[] {
  const keys = Object.entries(fieldsOf(settings['contents'])).flatMap(([name, files]) => {
    const volume =
      objectsIn(spec['volumes']).find((one) => one['name'] === HOST_PREFIX + name) ?? {};
    const secrets = [volume, ...objectsIn(fieldsOf(volume['projected'])['sources'])].flatMap(
      (one) => objectsIn(one['secret']),
    );
    // Only the files of Secrets have this kind of digest.
    return Object.entries(fieldsOf(files))
      .filter(([, digest]) => String(digest).startsWith('scrypt:'))
      .map(([path]) => keyAt(path, secrets) ?? `${path} (volume ${name})`);
  });
  return [...new Set(keys)].toSorted();
}

/** Undefined if the file can be from several Secrets. */
function keyAt(path: string, secrets: readonly Fields[]): string | undefined {
  const found = secrets.flatMap(({ name, secretName = name, items }) => {
    const files: readonly Fields[] =
      objectsIn(items).length > 0 ? objectsIn(items) : [{ key: path, path }];
    return files
      .filter((file) => posix.normalize(String(file['path'])) === path)
      .map(({ key }) => `${String(secretName)}/${String(key)}`);
  });
  return found.length === 1 ? found[0] : undefined;
}
