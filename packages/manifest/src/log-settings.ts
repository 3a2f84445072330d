/** The member `logs` of a pod's measured settings. */
import type { JsonField } from '@witan/core';
import { isLabel } from './document/names.ts';

/** Each reader adds an encrypted key to a record that the pod repeats. */
export const LOG_READERS_MAX = 16;
const CONTAINERS_MAX = 256;

/** Whose output the pod encrypts, and to whom. */
export interface LogSettings {
  /** Public keys, as DER SubjectPublicKeyInfo in base64. */
  readonly readers: readonly string[];
  readonly containers: readonly string[];
}

/** @throws the field's error */
export function readLogSettings(field: JsonField): LogSettings {
  const settings = field.object(['readers', 'containers']);
  const readers = settings.field('readers').list(1, LOG_READERS_MAX);
  const containers = settings.field('containers').list(1, CONTAINERS_MAX);
  const invalid = containers.find((name) => !isLabel(name.string()));
  if (invalid !== undefined) throw invalid.invalid('the name of a container');
  return {
    readers: readers.map((key) => key.string()),
    containers: containers.map((name) => name.string()),
  };
}
