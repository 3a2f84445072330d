/**
 * Chooses the held values of a new revision. A stored value is not replaced by accident, and a
 * supplied one is not ignored, unless an option names it (I16).
 */
import { clash } from '../applications/clashes.ts';
import { CliError } from '../errors.ts';
import type { ValueRef } from '../approvals/read-values.ts';
import type { HeldSource } from './details.ts';
import type { Draft } from './revision.ts';
import type { Revisions } from './store.ts';
import type { StoredValues } from './stored-values.ts';

/** A held key in a rendering or in the user's files. */
export interface Offer extends Pick<HeldSource, 'inputs'> {
  readonly name: string;
  readonly value: Uint8Array;
  /** `kept` has no value of its own. */
  readonly origin: HeldSource['origin'] | 'kept';
  /** Why it may not be meant to replace a value of this application. */
  readonly doubt?: string | undefined;
  /** Whether it comes from an earlier command's values. */
  readonly isReused?: boolean;
}

/** Each entry is `NAMESPACE/SECRET`, or that with a key. */
export interface HeldOptions {
  readonly replaceSecret?: readonly string[];
  readonly keepSecret?: readonly string[];
}

/** The held values of a revision. */
export type HeldValues = Pick<Draft, 'secrets' | 'held'>;

/** The state of an application in the Coordinators. */
export interface Recorded {
  readonly revisions: Revisions;
  readonly stored: StoredValues;
}

interface Choice {
  readonly entry: ReturnType<Draft['secrets']['get']>;
  readonly source: HeldSource;
}

type Decision = 'keep' | 'replace' | { readonly conflict: string };

const IMPORTED: HeldSource = { origin: 'stored', inputs: [], serial: 0 };
const SET_BY_HAND = 'the stored value is from witan secret set';

/** Whether an option names a secret or its Kubernetes Secret. */
export function isNamed(name: string, option: readonly string[] = []): boolean {
  return option.includes(name) || option.includes(name.replace(/\/[^/]*$/, ''));
}

/** @throws CliError CLI_HELD_VALUE_CONFLICT, CLI_APPLICATION_CLASH; ClientError */
export async function chooseHeld(
  recorded: Recorded,
  offers: readonly Offer[],
  options: HeldOptions,
): Promise<HeldValues> {
  const { revisions, stored } = recorded;
  const earlier = [revisions.current, revisions.unfinished, revisions.proposed];
  // A discarded offer may differ in every run, which would use up one owner's guesses.
  const isDiscarded = (name: string): boolean =>
    isNamed(name, options.keepSecret) &&
    !isNamed(name, options.replaceSecret) &&
    stored.refOf(name) !== undefined;
  await stored.compare(
    offers
      .filter(({ name, origin }) => origin !== 'kept' && !isDiscarded(name))
      .flatMap(({ name, value }) =>
        [stored.refOf(name), ...earlier.map((one) => refIn(one, name))].flatMap((ref) =>
          ref === undefined ? [] : { ...ref, value },
        ),
      ),
  );
  return collect(offers, (offer) => {
    const decision = decide(recorded, offer, options);
    if (typeof decision === 'object') return decision;
    return decision === 'keep' ? kept(recorded, offer) : replaced(recorded, offer);
  });
}

/**
 * The values of a rollback: those of its target, unless `witan secret set` or `delete` has changed
 * one since (I15).
 *
 * @throws CliError CLI_HELD_VALUE_CONFLICT
 */
export function restoreHeld(
  recorded: Recorded,
  target: HeldValues,
  options: HeldOptions,
): HeldValues {
  const { revisions, stored } = recorded;
  const wanted = [...target.secrets].map(([name, entry]) => ({ name, entry }));
  return collect(wanted, ({ name, entry }) => {
    const source = target.held.get(name) ?? IMPORTED;
    const [status, now] = [stored.statuses.get(name), revisions.current?.secrets.get(name)];
    if (isNamed(name, options.keepSecret)) return { entry: now, source };
    if (entry === undefined) {
      const imported = revisions.all.flatMap(({ held }) => held.get(name)?.importedVersion ?? []);
      const isOverwritten = status?.leftOver === true && status.version !== source.importedVersion;
      const isLost =
        isOverwritten || imported.some((version) => version > (source.importedVersion ?? Infinity));
      return isLost
        ? { conflict: 'the value of that revision is no longer stored' }
        : { entry, source };
    }
    const isReplaced = isNamed(name, options.replaceSecret);
    if (entry.value === now?.value && !isReplaced) return { entry: now, source };
    if (isSetByHand(recorded, name) && !isReplaced) return { conflict: SET_BY_HAND };
    return { entry: { ...entry, version: (status?.version ?? 0) + 1 }, source };
  });
}

/** The names whose values `witan secret set` has put in place of the revision's own. */
export function overriddenIn(recorded: Recorded, { secrets }: HeldValues): readonly string[] {
  const versionOf = (name: string): number => recorded.stored.statuses.get(name)?.version ?? 0;
  return [...secrets]
    .filter(
      ([name, entry]) => isSetByHand(recorded, name) && (entry?.version ?? 0) <= versionOf(name),
    )
    .map(([name]) => name);
}

/** The names without a current value for which a revision has one that no user has supplied. */
export function onlyInRevisions({ revisions, stored }: Recorded): readonly string[] {
  const names = revisions.all
    .flatMap(({ held }) => [...held])
    .filter(([, { origin }]) => origin === 'generated' || origin === 'adopted')
    .map(([name]) => name);
  return [...new Set(names)].filter((name) => !stored.statuses.has(name));
}

function collect<Item extends { readonly name: string }>(
  items: readonly Item[],
  choose: (item: Item) => Choice | { readonly conflict: string },
): HeldValues {
  const values = {
    secrets: new Map<string, Choice['entry']>(),
    held: new Map<string, HeldSource>(),
  };
  const conflicts: string[] = [];
  for (const item of items) {
    const choice = choose(item);
    if ('conflict' in choice) {
      conflicts.push(`${item.name} (${choice.conflict})`);
      continue;
    }
    values.secrets.set(item.name, choice.entry);
    values.held.set(item.name, choice.source);
  }
  if (conflicts.length === 0) return values;
  throw new CliError('CLI_HELD_VALUE_CONFLICT', { fields: { secrets: conflicts.join(', ') } });
}

function decide(recorded: Recorded, offer: Offer, options: HeldOptions): Decision {
  const { revisions, stored } = recorded;
  const { name, value, origin } = offer;
  const [ref, status] = [stored.refOf(name), stored.statuses.get(name)];
  const holder = status?.application ?? revisions.application;
  if (holder !== revisions.application)
    throw clash(`imported secret ${name}`, holder, 'refer to that Secret instead of defining it');
  if (origin === 'kept' || stored.is(ref, value)) return 'keep';
  if (isNamed(name, options.replaceSecret)) return 'replace';
  const isAsBefore = stored.is(refIn(revisions.current, name), value);
  if (ref === undefined) return isAsBefore ? { conflict: 'it was deleted' } : 'replace';
  if (isNamed(name, options.keepSecret)) return 'keep';
  if (isSetByHand(recorded, name)) {
    const isSupplied = origin === 'supplied' && value.length > 0 && offer.isReused !== true;
    return isSupplied ? { conflict: SET_BY_HAND } : 'keep';
  }
  if (status?.leftOver === true && !revisions.all.some(({ secrets }) => secrets.has(name)))
    return { conflict: 'the stored value is the only copy from an earlier installation' };
  if (offer.doubt !== undefined) return { conflict: offer.doubt };
  const before = revisions.current?.held.get(name)?.origin;
  const isReset = origin === 'default' && before !== 'default';
  return isReset ? { conflict: 'the new value is the chart’s default' } : 'replace';
}

function isSetByHand({ revisions, stored }: Recorded, name: string): boolean {
  const status = stored.statuses.get(name);
  if (status === undefined || status.application !== undefined || status.leftOver === true)
    return false;
  return status.deleted || status.version !== revisions.current?.held.get(name)?.importedVersion;
}

function kept({ revisions, stored }: Recorded, { name, value, origin, inputs }: Offer): Choice {
  const status = stored.statuses.get(name);
  const holder = status ? revisions.current : revisions.all.find((one) => refIn(one, name));
  const choice = { entry: holder?.secrets.get(name), source: holder?.held.get(name) ?? IMPORTED };
  const importedVersion = status?.application === undefined ? status?.version : undefined;
  if (origin !== 'kept' && stored.is(stored.refOf(name), value))
    return { ...choice, source: { ...choice.source, origin, inputs, importedVersion } };
  return status?.leftOver ? { ...choice, source: { ...choice.source, importedVersion } } : choice;
}

function replaced({ revisions, stored }: Recorded, { name, value, origin, inputs }: Offer): Choice {
  const version = (stored.statuses.get(name)?.version ?? 0) + 1;
  // A repeated command arrives at the same pods.
  const same = [revisions.unfinished, revisions.proposed].find((one) =>
    stored.is(refIn(one, name), value),
  );
  const serials = revisions.all.map(({ held }) => held.get(name)?.serial ?? 0);
  const serial = same?.held.get(name)?.serial ?? Math.max(version - 1, ...serials) + 1;
  return {
    entry: { version, value: refIn(same, name)?.digest ?? revisions.addValue(name, value) },
    source: { origin: origin === 'kept' ? 'stored' : origin, inputs, serial },
  };
}

function refIn(revision: HeldValues | undefined, name: string): ValueRef | undefined {
  const digest = revision?.secrets.get(name)?.value;
  return digest && { name, digest };
}
