/**
 * Parses image JSON as Go does, to match the host's containerd: member names are case-insensitive,
 * the last duplicate wins, and null equals absent.
 */
import { isObject } from '@witan/core';
import { ImageError } from './errors.ts';

/** A JSON object with a description for errors. */
export interface Json {
  readonly what: string;
  readonly members: Readonly<Record<string, unknown>>;
}

/** @throws ImageError IMAGE_MALFORMED */
export function parseJson(what: string, bytes: Uint8Array): Json {
  let value: unknown;
  try {
    value = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  } catch {
    // Without the cause: newer versions of Node quote the text, which may be a credential.
    throw malformed(what, 'a JSON object', 'no JSON in UTF-8');
  }
  return objectOf(what, value);
}

/** @throws ImageError IMAGE_MALFORMED */
export function objectOf(what: string, value: unknown): Json {
  if (!isObject(value)) throw malformed(what, 'a JSON object', kindOf(value));
  return { what, members: value };
}

/** A member by its name; undefined for null. */
export function memberOf({ members }: Json, name: string): unknown {
  const wanted = name.toLowerCase();
  const found = Object.keys(members).findLast((key) => key.toLowerCase() === wanted);
  return found === undefined ? undefined : (members[found] ?? undefined);
}

/** A string; empty if absent. */
export function textOf(json: Json, name: string): string {
  const value = memberOf(json, name) ?? '';
  if (typeof value !== 'string') throw wrong(json, name, 'a text', value);
  return value;
}

/** A list; empty where absent. */
export function listOf(json: Json, name: string): readonly unknown[] {
  const value = memberOf(json, name) ?? [];
  if (!Array.isArray(value)) throw wrong(json, name, 'a list', value);
  return value as readonly unknown[];
}

/** A list of strings; empty if absent. */
export function textsOf(json: Json, name: string): readonly string[] {
  return listOf(json, name).map((value) => {
    if (typeof value !== 'string') throw wrong(json, name, 'texts', value);
    return value;
  });
}

/** An object; empty where absent. */
export function memberObjectOf(json: Json, name: string): Json {
  return objectOf(`${json.what}, ${name}`, memberOf(json, name) ?? {});
}

/** The error for a malformed value. */
export function malformed(what: string, expected: string, found: string): ImageError {
  return new ImageError('IMAGE_MALFORMED', { what, expected, found });
}

function wrong({ what }: Json, name: string, expected: string, value: unknown): ImageError {
  return malformed(`${what}, ${name}`, expected, kindOf(value));
}

/** Describes the type of a value, never its content. */
function kindOf(value: unknown): string {
  if (Array.isArray(value)) return 'a list';
  return value === null ? 'null' : typeof value;
}
