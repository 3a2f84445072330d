/** Leaves of the audit log in words, for `verify`, `receipt` and `audit`. */
import type { FetchedLeaves, NumberedLeaf } from '@witan/client';
import { toHex } from '@witan/core';
import { LEAF_KINDS, type LogLeaf, type SecretVersion, type TreeHead } from '@witan/manifest';
import type { Output } from './printer.ts';

/** How many leaves there are of each kind. */
export function countKinds(leaves: readonly NumberedLeaf[]): Readonly<Record<string, number>> {
  const counts = LEAF_KINDS.map((kind): [string, number] => [
    kind,
    leaves.filter(({ leaf }) => leaf.kind === kind).length,
  ]);
  return Object.fromEntries(counts.filter(([, count]) => count > 0));
}

export function describeCounts(leaves: readonly NumberedLeaf[]): string {
  const counts = Object.entries(countKinds(leaves)).map(([kind, count]) => `${kind} ${count}`);
  return counts.length === 0 ? 'nothing' : counts.join(', ');
}

export function leafToJson(number: number, leaf: LogLeaf): Output['Leaf'] {
  return { number, ...leaf, time: timeOf(leaf) };
}

/** One table row: number, time, kind and summary. */
export function rowOfLeaf({ number, leaf }: NumberedLeaf): readonly string[] {
  return [String(number), timeOf(leaf), leaf.kind, describeLeaf(leaf)];
}

export function timeOf({ timeMs }: LogLeaf): string {
  return timeMs === 0 ? 'no time' : new Date(timeMs).toISOString();
}

export function describeLeaf(leaf: LogLeaf): string {
  switch (leaf.kind) {
    case 'approval':
      return `${leaf.action} by ${short(leaf.owner)}`;
    case 'update':
      return `generation ${leaf.generation}, manifest ${short(leaf.manifestDigest)}`;
    case 'issuance':
      return `certificate ${leaf.serial} for ${leaf.workload}, through ${leaf.servedBy}`;
    case 'release':
      return `${describeVersions(leaf.secrets)} to ${leaf.workload}, certificate ${leaf.serial}`;
    case 'membership': {
      const came = leaf.added.map(({ slot }) => `+${slot}`);
      const left = leaf.removed.map(({ slot }) => `-${slot}`);
      return `${[...came, ...left].join(' ')} voters ${leaf.voters.join(' ')}`.trim();
    }
    case 'slots':
      return `change ${leaf.number}: ${leaf.slots.join(' ')}`;
    case 'rotation':
      return `step ${leaf.number}: ${leaf.step}`;
    case 'recovery':
      return `epoch ${leaf.epoch}, by ${leaf.owners.length} owners, key from ${leaf.key}`;
    case 'revocation':
      return `earlier certificates of ${leaf.workloads.join(', ')}`;
    case 'withdrawal':
      return `proposal ${short(leaf.proposal)} by ${short(leaf.owner)}`;
    case 'volume':
      return `${leaf.action} ${leaf.volume}, id ${leaf.id || 'none'}, counter ${leaf.counter}`;
    case 'secret':
      return `${leaf.action} ${describeVersions(leaf.secrets)}`;
    default:
      return leaf satisfies never;
  }
}

export function describeVersions(secrets: readonly SecretVersion[]): string {
  return secrets.map(({ name, version }) => `${name} v${version}`).join(', ');
}

export function headToJson({ size, root }: TreeHead): Output['LogHead'] {
  return { size, root: toHex(root) };
}

/** Describes which part of the log was examined and what that proves. */
export function describeReach(
  fetched: Pick<FetchedLeaves, 'from' | 'to' | 'head' | 'isPruned'>,
): string {
  const { from, to, head, isPruned } = fetched;
  const root = `the signed root ${short(toHex(head.root))}`;
  const part = `Every entry from ${from} to ${to - 1} of ${head.size}`;
  const checked =
    from === to
      ? `None of the ${isPruned ? 'latest' : head.size} entries was read.`
      : `${part} was checked against ${root}, so none is missing.`;
  const before = isPruned
    ? ` Entries before ${from} have been pruned. Any that are shown were proved one by one.`
    : from > 0
      ? ` Entries before ${from} were not read.`
      : '';
  const after = to < head.size ? ` Entries from ${to} on were not read.` : '';
  return `${checked}${before}${after}\n`;
}

/** The same as JSON. */
export function reachToJson({
  from,
  to,
  head,
}: Pick<FetchedLeaves, 'from' | 'to' | 'head'>): Output['LogReach'] {
  return { ...headToJson(head), from, to, complete: from === 0 && to === head.size };
}

const short = (hex: string): string => `${hex.slice(0, 16)}…`;
