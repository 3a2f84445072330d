/**
 * The host answers a chart's `lookup`, and could add anything to the pods that the owner signs. A
 * rendering may differ from one without the cluster only where the chart generates a value.
 */
import { clip, fieldsOf, isObject } from '@witan/core';
import { objectsOf, readSources, type DeploymentFile } from '@witan/kubernetes';
import type { OfflineRenderer } from './render.ts';

/** What a rendering is compared with. */
export interface Comparison {
  readonly offline: OfflineRenderer;
  readonly namespace: string;
  /** The names of the held keys, whose rendered values are not used. */
  readonly held: readonly string[];
  /** `.Release.Revision`, which is always 1 without the cluster. */
  readonly revision: number;
}

/** A scalar, or an empty list or map. */
interface Leaf {
  readonly text: string;
  readonly isSecret: boolean;
  /** For messages. */
  readonly place: string;
}

/** By file, position in the file and path, because names can be random. */
type Leaves = ReadonlyMap<string, Leaf>;

/** Besides pods and annotated objects, only these affect the manifest. */
const SIGNED_KINDS = ['Secret', 'ConfigMap', 'Service'];
const SIGNED_FIELDS = /"containers":|witan\.dev\//;
/** Other annotations, such as checksums, are neither measured nor read. */
const SIGNED_ANNOTATION = /^(?:witan|io\.katacontainers|helm\.sh\/hook$)/;
/** The characters of generated names, passwords and base64. */
const GENERATED = /[\w+/=.-]/;
const PEM_BODY = /(?<=^-----BEGIN [A-Z ]+-----\n)[\w+/=\n]+(?=\n-----END )/gm;
const BINARY = /\uFFFD/;

/** @returns the fields that only the cluster's answers explain */
export async function chosenByHost(
  files: readonly DeploymentFile[],
  comparison: Comparison,
): Promise<readonly string[]> {
  const { offline, revision } = comparison;
  const found = leavesOf(files, comparison);
  let open: ReadonlyMap<string, Leaf> | undefined;
  for (const isUpgrade of revision === 1 ? [false] : [false, true]) {
    const first = await offline.first(isUpgrade);
    if (first === undefined) continue;
    const one = leavesOf(first.files, comparison);
    const differing = [...(open ?? new Map([...one, ...found]))].filter(
      ([key]) => !isSame(found.get(key), one.get(key), revision),
    );
    if (differing.length === 0) return [];
    const other = leavesOf((await offline.second(isUpgrade))?.files ?? [], comparison);
    open = new Map(
      differing.filter(([key]) => !isGenerated(found.get(key), one.get(key), other.get(key))),
    );
    if (open.size === 0) return [];
  }
  if (open === undefined) return ['all objects, because the chart does not render without lookup'];
  return [...new Set([...open.values()].map(({ place }) => clip(place)))];
}

function leavesOf(files: readonly DeploymentFile[], { namespace, held }: Comparison): Leaves {
  const ignore = (): undefined => undefined;
  const leaves = new Map<string, Leaf>();
  for (const source of readSources(files, ignore)) {
    const signed = objectsOf([source], ignore).filter(
      ({ kind, top }) =>
        SIGNED_KINDS.includes(kind) || SIGNED_FIELDS.test(JSON.stringify(top.value)),
    );
    for (const [index, { kind, top }] of signed.entries()) {
      const metadata = fieldsOf(top.value['metadata']);
      const name = String(metadata['name']);
      const own = metadata['namespace'];
      const prefix = `${typeof own === 'string' && own !== '' ? own : namespace}/${name}/`;
      for (const [path, value] of scalarsIn(top.value, [])) {
        const [map = '', key] = path;
        const isSecret = kind === 'Secret' && ['data', 'stringData'].includes(map);
        if (isSecret && held.includes(`${prefix}${key}`)) continue;
        const plain = typeof value === 'string' ? value : JSON.stringify(value);
        const text = isSecret && map === 'data' ? Buffer.from(plain, 'base64').toString() : plain;
        const place = `${kind} ${name}: ${path.join('.')}`;
        leaves.set(JSON.stringify([source.file.name, index, path]), { text, isSecret, place });
      }
    }
  }
  return leaves;
}

function scalarsIn(
  value: unknown,
  path: readonly string[],
): readonly (readonly [path: readonly string[], value: unknown])[] {
  const entries = isObject(value) || Array.isArray(value) ? Object.entries(value) : [];
  if (path.at(-1) === 'annotations' && path.at(-2) === 'metadata')
    return entries.flatMap(([key, one]) =>
      SIGNED_ANNOTATION.test(key) ? scalarsIn(one, [...path, key]) : [],
    );
  if (entries.length === 0) return [[path, value]];
  return entries.flatMap(([key, one]) => scalarsIn(one, [...path, key]));
}

function isSame(found: Leaf | undefined, offline: Leaf | undefined, revision: number): boolean {
  if (found === undefined || offline === undefined) return found === offline;
  const [words, expected] = [found.text.split(/(\d+)/), offline.text.split(/(\d+)/)];
  return (
    words.length === expected.length &&
    words.every(
      (word, at) => word === expected[at] || (word === `${revision}` && expected[at] === '1'),
    )
  );
}

/** Whether the text differs from two renderings only where those differ from each other. */
function isGenerated(...leaves: readonly (Leaf | undefined)[]): boolean {
  const [found, one, other] = leaves;
  if (found === undefined || one === undefined || other === undefined) return false;
  if (one.text === other.text) return false;
  if (found.isSecret && BINARY.test(one.text + other.text)) return true;
  const linesOf = ({ text }: Leaf): readonly string[] =>
    text.replaceAll(PEM_BODY, (body) => body.replaceAll('\n', '')).split('\n');
  const [lines, left, right] = [linesOf(found), linesOf(one), linesOf(other)];
  // A password may have any characters.
  if (found.isSecret && left.length === 1 && fixedEnds(one.text, other.text).join('') === '')
    return lines.length === 1;
  return (
    lines.length === left.length &&
    lines.every((line, at) => fitsLine(line, left[at] ?? '', right[at] ?? ''))
  );
}

function fitsLine(line: string, one: string, other: string): boolean {
  if (one === other) return line === one;
  const [start, end] = fixedEnds(one, other);
  if (!line.startsWith(start) || !line.slice(start.length).endsWith(end)) return false;
  const middleOf = (text: string): string => text.slice(start.length, text.length - end.length);
  const seen = middleOf(one) + middleOf(other);
  return middleOf(line)
    .split('')
    .every((character) => GENERATED.test(character) || seen.includes(character));
}

/** The start and the end that two texts share, without characters that agree by chance. */
function fixedEnds(one: string, other: string): readonly [start: string, end: string] {
  const shortest = Math.min(one.length, other.length);
  let [start, end] = [0, 0];
  while (start < shortest && one[start] === other[start]) start += 1;
  while (start + end < shortest && one.at(-1 - end) === other.at(-1 - end)) end += 1;
  while (start > 0 && /[\w+/.-]/.test(one[start - 1] ?? '')) start -= 1;
  while (end > 0 && GENERATED.test(one.at(-end) ?? '')) end -= 1;
  return [one.slice(0, start), one.slice(one.length - end)];
}
