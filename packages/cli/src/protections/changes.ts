/** What changes behind the digests of a manifest. Nothing is cut off: signers need it all. */
import { isDeepStrictEqual } from 'node:util';
import { CONFIG_FIELDS, type ReferenceValues } from '@witan/attestation';
import { fieldsOf, isObject, printable } from '@witan/core';
import { diffPolicies, SANDBOX } from '@witan/kubernetes';
import { GUEST_ENTRIES } from '@witan/manifest';
import { configurationOf, type Documents, type Initdata } from './documents.ts';
import { summaryOfGpus } from './gpu-items.ts';
import { labelOf, subjectsOf, type Guests } from './subjects.ts';

/** One difference between a newly accepted guest and the most similar one accepted before. */
export interface GuestChange {
  /** `unknown`: what changed cannot be shown, and `value` says why. */
  readonly kind: 'added' | 'removed' | 'unknown';
  readonly path: string;
  readonly value: string;
}

/** The same differences for one or more subjects. */
export interface ChangeSet {
  readonly subjects: readonly string[];
  readonly changes: readonly GuestChange[];
}

/** Compares every entry that `after` adds. @param before undefined for a first manifest */
export function changesOf(
  before: Guests | undefined,
  after: Guests,
  documents: Documents,
): readonly ChangeSet[] {
  const formers = subjectsOf(before);
  const found = [...subjectsOf(after)].flatMap(([subject, entries]) => {
    const old = formers.get(subject) ?? [];
    const added = entries.filter((one) => !old.some((other) => isDeepStrictEqual(one, other)));
    const isSeveral = new Set(added.map(configurationOf)).size > 1;
    return added.map((values) => ({
      label: isSeveral ? labelOf(subject, values) : subject,
      changes: old.length === 0 ? summaryOf(values, documents) : nearest(old, values, documents),
    }));
  });
  const sets = Map.groupBy(found, ({ changes }) => JSON.stringify(changes));
  return [...sets.values()]
    .map((same) => ({
      subjects: [...new Set(same.map(({ label }) => label))],
      changes: same[0]?.changes ?? [],
    }))
    .filter(({ changes }) => changes.length > 0);
}

/** Prefers an entry whose initdata is known; among equals the first, which is the newest. */
function nearest(
  old: readonly ReferenceValues[],
  values: ReferenceValues,
  documents: Documents,
): readonly GuestChange[] {
  const isBlind = (list: readonly GuestChange[]): number =>
    Number(list.some(({ kind }) => kind === 'unknown'));
  const [best = []] = old
    .map((former) => [
      ...diffPolicies(platformOf(former), platformOf(values)),
      ...initdataChanges(former, values, documents),
    ])
    .toSorted((one, other) => isBlind(one) - isBlind(other) || one.length - other.length);
  return best;
}

function platformOf(values: ReferenceValues): object {
  const { [CONFIG_FIELDS[values.tee]]: _digest, ...referenceValues } = fieldsOf(values);
  const gpus = values.gpus && { gpus: summaryOfGpus(values.gpus) };
  return { referenceValues: { ...referenceValues, ...gpus } };
}

function initdataChanges(
  former: ReferenceValues,
  values: ReferenceValues,
  documents: Documents,
): readonly GuestChange[] {
  const [from, to] = [configurationOf(former), configurationOf(values)];
  if (from === to) return [];
  const [before, after] = [documents.get(from), documents.get(to)];
  if (after === undefined) return [unknown(`new initdata ${to} was not found`)];
  if (before === undefined) {
    const why = `previous initdata ${from} was not found, so its policy cannot be compared`;
    return [unknown(why), ...summaryOf(values, documents)];
  }
  const [oldPod, newPod] = [before.rules?.pod, after.rules?.pod];
  const enforced = oldPod && newPod ? diffPolicies(oldPod, newPod) : [];
  const isCovered = enforced.length > 0 && after.rules?.state === 'current';
  const changes = [
    ...diffPolicies(entriesOf(before), entriesOf(after)),
    ...enforced,
    ...(isCovered ? [] : diffPolicies({ pod: keyed(before.spec) }, { pod: keyed(after.spec) })),
  ];
  return changes.length > 0 ? changes : [unknown('only order, spacing or names differ')];
}

function unknown(value: string): GuestChange {
  return { kind: 'unknown', path: 'initdata', value };
}

/** Everything but the pod. Lines are numbered, because their order has a meaning in TOML. */
function entriesOf({ rules, settings, texts }: Initdata): object {
  return {
    policy: rules === undefined ? 'none' : `${rules.state} rules sha256:${rules.digest}`,
    settings,
    ...Object.fromEntries(
      GUEST_ENTRIES.map((name) => [name, keyed(texts.get(name)?.split('\n') ?? [])]),
    ),
  };
}

/** Turns lists into maps: by name where all items have one, else by position. */
function keyed(value: unknown): unknown {
  if (Array.isArray(value)) {
    const names = value.map((item) => fieldsOf(item)['name']);
    const isNamed = !names.includes(undefined) && new Set(names).size === names.length;
    return Object.fromEntries(value.map((item, at) => [isNamed ? names[at] : at, keyed(item)]));
  }
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, keyed(item)]));
}

/** Images and commands of a guest that has nothing to be compared with. */
function summaryOf(values: ReferenceValues, documents: Documents): readonly GuestChange[] {
  const digest = configurationOf(values);
  const document = documents.get(digest);
  if (document === undefined) return [unknown(`new initdata ${digest} was not found`)];
  return diffPolicies({}, { containers: Object.fromEntries(containersOf(document)) });
}

/** A guest's containers by name, from its enforced policy or else from its pod specification. */
export function containersOf({
  rules,
  spec,
}: Initdata): readonly (readonly [string, { readonly image: unknown }])[] {
  if (rules?.pod !== undefined) {
    return Object.entries(rules.pod.containers)
      .filter(([name]) => name !== SANDBOX)
      .map(([name, one]) => [name, { image: one.image, arguments: one.arguments }] as const);
  }
  const listed = [spec['initContainers'], spec['containers']].flat().filter(isObject);
  return listed.map(({ name, image, command, args }) => {
    const whole = [command ?? [], args ?? []].flat();
    return [String(name), { image, ...(whole.length > 0 && { arguments: whole }) }] as const;
  });
}

/** The same changes, each listed once with all subjects that have it. */
export function regrouped(sets: readonly ChangeSet[]): readonly ChangeSet[] {
  const pairs = sets.flatMap(({ subjects, changes }) =>
    changes.map((change) => ({ subjects, change })),
  );
  const single = [...Map.groupBy(pairs, ({ change }) => JSON.stringify(change)).values()].map(
    (same) => ({
      subjects: [...new Set(same.flatMap(({ subjects }) => subjects))],
      changes: same.slice(0, 1).map(({ change }) => change),
    }),
  );
  return [...Map.groupBy(single, ({ subjects }) => subjects.join()).values()].map((same) => ({
    subjects: same[0]?.subjects ?? [],
    changes: same.flatMap(({ changes }) => changes),
  }));
}

/** For people; empty where nothing changes. Names are the proposer's, and cannot forge a line. */
export function describeChangeSets(sets: readonly ChangeSet[]): string {
  const signs = { added: '+', removed: '-', unknown: '?' } as const;
  const lines = sets.flatMap(({ subjects, changes }) => {
    const [only = ''] = subjects;
    const lead = subjects.length === 1 ? `  ${only} ` : '    ';
    return [
      ...(subjects.length === 1 ? [] : [`  ${subjects.join(', ')}`]),
      ...changes.map(({ kind, path, value }) =>
        printable(`${lead}${signs[kind]} ${path} ${value}`),
      ),
    ];
  });
  return lines.length === 0 ? '' : `Changes to what guests allow:\n${lines.join('\n')}\n`;
}
