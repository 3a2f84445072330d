/**
 * Shortens the diff of a manifest for the terminal. It leaves out only repetitions, defaults, and
 * what the list of protections shows below it: initdata, calls and mesh exceptions.
 */
import { isObject, keyPath } from '@witan/core';
import type { ManifestChange } from '@witan/manifest';

type Entry = Exclude<ManifestChange, { readonly kind: 'changed' }>;
type Value = (Entry & { readonly kind: 'added' })['after'];

/** This many added or removed mesh entries are printed as they are. */
const MESH_ENTRIES_MAX = 4;
const MESH_ENTRY = /^(mesh\.(?:workloads|services))(?:\.([^.[]+)|\["([^"]+)"\])$/;
/** An entry with any other field, such as `callers`, keeps its own line. */
const ROUTINE_FIELDS: ReadonlySet<string> = new Set(
  [
    ['application', 'address', 'headless', 'publishNotReady', 'ordinal', 'ports', 'members'],
    ['namespace', 'calls', 'callsPods', 'applicationCalls', 'ingress', 'egress'],
  ].flat(),
);

export function withoutRepeats(changes: readonly ManifestChange[]): readonly ManifestChange[] {
  const firstWith = new Map<string, string>();
  /** Reference values that differ from earlier ones only in the initdata. */
  const shortValues = (values: Value, { kind, path }: Entry): Value => {
    const platform = JSON.stringify([kind, values], (key, value: unknown) =>
      key === 'hostData' || key === 'mrConfigId' || key === 'initData' ? undefined : value,
    );
    const first = firstWith.get(platform);
    firstWith.set(platform, first ?? path);
    return first === undefined ? values : `as in ${first}, with its own initdata`;
  };
  return foldedMesh(changes.flatMap(meshEntriesOf)).map((change) => {
    if (change.kind === 'changed') return change;
    const value = valueOf(change);
    if (/^workloads\.[^.]+\.referenceValues\[\d+\]$/.test(change.path))
      return withValue(change, shortValues(value, change));
    if (!/^workloads\.[^.]+$/.test(change.path) || !isObject(value)) return change;
    const fields = Object.entries(value as Readonly<Record<string, Value>>)
      .filter(([, one]) => !isDefault(one))
      .map(([key, one]) => [key, key === 'referenceValues' ? shortValues(one, change) : one]);
    return withValue(change, withFoldedNames(Object.fromEntries(fields) as Value));
  });
}

function isDefault(value: Value): boolean {
  return Array.isArray(value) && value.length === 0;
}

function valueOf(change: Entry): Value {
  return change.kind === 'added' ? change.after : change.before;
}

function withValue({ kind, path }: Pick<Entry, 'kind' | 'path'>, value: Value): Entry {
  return kind === 'added' ? { kind, path, after: value } : { kind, path, before: value };
}

/** Splits a whole `mesh` section into its workloads and Services. */
function meshEntriesOf(change: ManifestChange): readonly ManifestChange[] {
  if (change.kind === 'changed' || !/^mesh(\.workloads|\.services)?$/.test(change.path))
    return [change];
  return Object.entries(valueOf(change) as Readonly<Record<string, Value>>).flatMap(([key, one]) =>
    meshEntriesOf(withValue({ kind: change.kind, path: keyPath(change.path, key) }, one)),
  );
}

/** One line names the routine workloads, and one the Services with the workloads behind them. */
function foldedMesh(changes: readonly ManifestChange[]): readonly ManifestChange[] {
  const routine = changes.flatMap((change) => {
    const [, path, label, quoted] = MESH_ENTRY.exec(change.path) ?? [];
    if (change.kind === 'changed' || path === undefined) return [];
    const value = valueOf(change) as { readonly ports?: readonly { targets: string[] }[] };
    if (!Object.keys(value).every((key) => ROUTINE_FIELDS.has(key))) return [];
    const targets = (value.ports ?? []).flatMap((port) => port.targets);
    const behind = [...new Set(targets.map((one) => one.replace(/:.*/, '')))].join(', ');
    const text = `${label ?? quoted}${behind === '' ? '' : ` (${behind})`}`;
    return [{ change, path, text }];
  });
  if (routine.length <= MESH_ENTRIES_MAX) return changes;
  const folded = new Set<ManifestChange>(routine.map(({ change }) => change));
  const groups = Map.groupBy(routine, ({ change, path }) => `${change.kind} ${path}`);
  const lines = [...groups.values()].flatMap((same) => {
    const texts = same.map(({ text }) => text);
    return same.slice(0, 1).map(({ change, path }) => withValue({ ...change, path }, texts));
  });
  return [...changes.filter((change) => !folded.has(change)), ...lines];
}

function withFoldedNames(workload: Value): Value {
  const fold = (key: string, value: unknown): unknown =>
    key === 'dnsNames' && Array.isArray(value) ? foldedNames(value.map(String)) : value;
  return JSON.parse(JSON.stringify(workload, fold)) as Value;
}

/** Writes the four names of a Service as one. */
function foldedNames(names: readonly string[]): readonly string[] {
  const folded = new Set(names);
  for (const name of names) {
    const [, service = '', namespace] = /^(.+)\.([^.]+)\.svc\.cluster\.local$/.exec(name) ?? [];
    const forms = [service, `${service}.${namespace}`, `${service}.${namespace}.svc`, name];
    if (!forms.every((form) => folded.has(form))) continue;
    for (const form of forms) folded.delete(form);
    folded.add(`${service}[.${namespace}[.svc[.cluster.local]]]`);
  }
  return [...folded];
}
