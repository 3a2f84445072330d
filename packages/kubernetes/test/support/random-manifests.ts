/** Manifests as people write them: random pods in random layouts, from one seed. */
import { IMAGE } from './deployments.ts';

type Pick = (count: number) => number;

/** Numbers below `count`, the same for the same seed (mulberry32). */
export function pickFrom(seed: number): Pick {
  let state = seed;
  return (count) => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) % count;
  };
}

/** Written as they stand: some mean another thing than they seem to. */
const SCALARS = [
  'plain',
  '"in: quotes"',
  "'22:30'",
  '22:30',
  '0400',
  'on',
  '~',
  '1_000',
  '2024-05-01',
];

/** Lines that stand for themselves, an item or a field each, with what is below them. */
interface Part {
  readonly head: string;
  readonly below?: readonly Part[];
  readonly isList?: boolean;
}

function field(name: string, value: string): Part {
  return { head: `${name}: ${value}` };
}

function some(pick: Pick, parts: readonly Part[]): readonly Part[] {
  return parts.filter(() => pick(2) === 0);
}

function shuffled(pick: Pick, parts: readonly Part[]): readonly Part[] {
  return parts
    .map((part) => ({ part, order: pick(1000) }))
    .toSorted((left, right) => left.order - right.order)
    .map(({ part }) => part);
}

function container(pick: Pick, name: string): readonly Part[] {
  const scalar = (): string => SCALARS[pick(SCALARS.length)] ?? '';
  return shuffled(pick, [
    field('name', name),
    field('image', IMAGE),
    ...some(pick, [
      { head: 'args:', isList: true, below: [{ head: scalar() }, { head: scalar() }] },
      { head: 'command: [sh, -c, "a: # b"]' },
      { head: 'env:', isList: true, below: [{ head: `{name: A, value: ${scalar()}}` }] },
      { head: 'workingDir: |', below: [{ head: '/a' }, { head: '/b' }] },
      pick(2) === 0
        ? { head: 'volumeMounts: [{name: data, mountPath: /data}]' }
        : { head: 'volumeMounts:', isList: true, below: [{ head: 'name: data' }] },
      { head: 'resources:', below: [{ head: 'limits: {cpu: 1}' }] },
    ]),
  ]);
}

function podParts(pick: Pick): readonly Part[] {
  const containers = (prefix: string): readonly Part[] =>
    Array.from({ length: 1 + pick(2) }, (_, index) => {
      const [first, ...rest] = container(pick, `${prefix}${index}`);
      return { head: first?.head ?? '', below: [...(first?.below ?? []), ...rest] };
    }).filter(({ head }) => !head.endsWith(':') && !head.endsWith('|'));
  const apps = containers('app');
  const fallback: Part = { head: 'name: app', below: [field('image', IMAGE)] };
  return shuffled(pick, [
    field('runtimeClassName', 'kata-qemu-snp'),
    { head: 'containers:', isList: true, below: apps.length > 0 ? apps : [fallback] },
    ...some(pick, [
      { head: 'initContainers:', isList: true, below: [{ ...fallback, head: 'name: first' }] },
      pick(2) === 0
        ? { head: 'volumes: []' }
        : { head: 'volumes:', isList: true, below: [field('name', 'data')] },
      { head: 'securityContext:', below: [field('runAsUser', '1000')] },
      { head: 'nodeSelector: {}' },
    ]),
  ]);
}

function objectParts(pick: Pick, name: string): readonly Part[] {
  const scalar = SCALARS[pick(SCALARS.length)] ?? '';
  const metadata = some(pick, [
    { head: 'labels:', below: [field('app', 'web')] },
    { head: 'labels2: {a: b}' },
    pick(2) === 0
      ? { head: 'annotations:', below: [field('example.com/a', scalar)] }
      : { head: 'annotations: {}' },
  ]);
  const template = shuffled(pick, [
    { head: 'spec:', below: podParts(pick) },
    ...(metadata.length === 0 ? [] : [{ head: 'metadata:', below: metadata }]),
  ]);
  return shuffled(pick, [
    field('apiVersion', 'apps/v1'),
    field('kind', 'Deployment'),
    { head: 'metadata:', below: [field('name', name)] },
    {
      head: 'spec:',
      below: [...some(pick, [field('replicas', '1')]), { head: 'template:', below: template }],
    },
  ]);
}

/** One text with some documents, comments, blank lines, and either kind of newline. */
export function randomManifest(seed: number): string {
  const pick = pickFrom(seed);
  const step = pick(3) === 0 ? 4 : 2;
  const isCompact = pick(2) === 0;
  const lines: string[] = [];
  let comments = 0;
  const noise = (indent: number): void => {
    if (pick(6) === 0) lines.push('');
    if (pick(4) !== 0) return;
    comments += 1;
    lines.push(`${' '.repeat(pick(indent + 5))}# c${comments}`);
  };
  const write = (parts: readonly Part[], indent: number, isList: boolean, isText = false): void => {
    for (const { head, below = [], isList: hasItems = false } of parts) {
      if (!isText) noise(indent);
      const isPlain = !isText && !head.endsWith('|');
      const tail = isPlain && pick(8) === 0 ? ` # t${(comments += 1)}` : '';
      lines.push(`${' '.repeat(indent)}${isList ? '- ' : ''}${head}${tail}`);
      // What belongs to an item of a list stands below its first field.
      if (isList) write(below, indent + 2, false);
      else write(below, indent + (hasItems && isCompact ? 0 : step), hasItems, head.endsWith('|'));
    }
  };
  for (const name of ['one', 'two', 'three'].slice(0, 1 + pick(3))) {
    if (lines.length > 0) lines.push('---');
    write(objectParts(pick, name), 0, false);
    noise(0);
    if (pick(6) === 0) lines.push('...');
  }
  const newline = pick(4) === 0 ? '\r\n' : '\n';
  return lines.join(newline) + (pick(3) === 0 ? '' : newline);
}
