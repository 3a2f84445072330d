/** Writes initdata for a pod. `initdata.ts` describes the format and reads it. */
import { utf8 } from '@witan/core';
import { HEAD, malformed, readInitdata } from './initdata.ts';

/** Annotation from which the Kata runtime takes initdata. */
export const INITDATA_ANNOTATION: string = 'io.katacontainers.config.hypervisor.cc_init_data';

/**
 * Serializes a document.
 *
 * @throws ManifestError INITDATA_MALFORMED if an entry cannot be represented
 */
export function writeInitdata(texts: Readonly<Record<string, string>>): Uint8Array {
  const entries = Object.entries(texts).map(([name, text]) => `"${name}" = '''\n${text}'''\n`);
  const document = utf8(HEAD + entries.join(''));
  const read = readInitdata(document);
  const lost = Object.entries(texts).find(([name, text]) => read.get(name) !== text);
  if (lost !== undefined) throw malformed(lost[0], 'text without three apostrophes', 'another');
  return document;
}

/** Escapes apostrophes and DEL in JSON, so that it is valid inside a TOML literal string. */
export function literalJson(json: string): string {
  return json.replaceAll("'", '\\u0027').replaceAll('\u007f', '\\u007f');
}
