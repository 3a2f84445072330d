/**
 * The `create-transit-key` command. A transit key is derived from the seed that is active at its
 * first use, and stored here, so that it outlives that seed. Only `purge` deletes it: the
 * Vault that it unseals may have been stopped for any length of time.
 */
import { field, Secret, type Sha256Hex, type UnixMillis } from '@witan/core';
import type { CommandType, MutableState } from '../command-type.ts';
import { refused } from '../refusals.ts';
import type { Section } from '../../encoding/sections.ts';
import type { StateView } from '../view.ts';

interface TransitKey {
  readonly workload: string;
  readonly name: string;
  readonly key: Secret;
}

export interface CreateTransitKeyCommand extends TransitKey {
  readonly kind: 'create-transit-key';
  /** The leader's clock. Unused. */
  readonly timeMs: UnixMillis;
  /** The `transitSaltOf` with which the key was derived. */
  readonly salt?: Sha256Hex | undefined;
}

/** The key exists. It may be one from an earlier command. */
export interface TransitKeyStored {
  readonly kind: 'transit-key-stored';
}

export type TransitKeyCode =
  /** The manifest does not give the workload this transit key. */
  | 'TRANSIT_KEY_NOT_LISTED'
  /** The key was derived before a deletion, so it may be the deleted one. */
  | 'TRANSIT_KEY_STALE'
  /** The cluster has reached its limit of transit keys. */
  | 'TRANSIT_KEYS_FULL';

const KEYS_MAX = 4096;
const KEY_BYTES = 32;

const fields: field.Fields<TransitKey> = {
  workload: field.text(63),
  name: field.text(63),
  key: {
    write: (writer, key) => writer.fixed(key.expose()),
    read: (reader) => new Secret(reader.fixed(KEY_BYTES)),
  },
};

const KEYS: Section<readonly TransitKey[]> = {
  tag: 20,
  codec: field.list(KEYS_MAX, field.struct(fields)),
};

/** Keeps a name from deriving a deleted key again. A salt is the transition of a deletion. */
interface TransitSalts {
  readonly deleted: readonly { readonly name: string; readonly salt: Sha256Hex }[];
  /** For all other names. It replaces a full list. */
  readonly others: Sha256Hex | undefined;
}

export const TRANSIT_SALTS: Section<TransitSalts> = {
  tag: 36,
  codec: field.struct<TransitSalts>({
    deleted: field.list(KEYS_MAX, field.struct({ name: field.text(127), salt: field.digest })),
    others: field.optional(field.digest),
  }),
};

const textOf = ({ workload, name }: Omit<TransitKey, 'key'>): string => `${workload}/${name}`;

/** The salt from which a new key must derive, if any. */
export function transitSaltOf(
  { sections }: Pick<StateView, 'sections'>,
  workload: string,
  name: string,
): Sha256Hex | undefined {
  const [salts, text] = [sections.get(TRANSIT_SALTS), textOf({ workload, name })];
  return salts?.deleted.findLast((one) => one.name === text)?.salt ?? salts?.others;
}

export function transitKeyUsage({ sections }: StateView): readonly [used: number, limit: number] {
  return [sections.get(KEYS)?.length ?? 0, KEYS_MAX];
}

/** The stored keys that the manifest does not list, as `WORKLOAD/KEY`. */
export function unusedTransitKeys({ sections, manifest }: StateView): readonly string[] {
  return (sections.get(KEYS) ?? [])
    .filter((one) => manifest?.workloads.get(one.workload)?.transitKeys.includes(one.name) !== true)
    .map(textOf);
}

/** @param names some of `unusedTransitKeys`, so none was created under the active transition */
export function deleteTransitKeys(
  { sections, ledger: { head: salt } }: MutableState,
  names: ReadonlySet<string>,
): void {
  if (names.size === 0) return;
  sections.set(KEYS, sections.get(KEYS)?.filter((one) => !names.has(textOf(one))) ?? []);
  const { deleted: earlier = [], others } = sections.get(TRANSIT_SALTS) ?? {};
  const deleted = [...earlier, ...[...names].map((name) => ({ name, salt }))];
  const isFull = deleted.length > KEYS_MAX;
  sections.set(TRANSIT_SALTS, isFull ? { deleted: [], others: salt } : { deleted, others });
}

/** Returns a workload's transit key, or undefined before its first use. */
export function transitKeyOf(
  { sections }: Pick<StateView, 'sections'>,
  workload: string,
  name: string,
): Secret | undefined {
  return sections.get(KEYS)?.find((one) => one.workload === workload && one.name === name)?.key;
}

export const CREATE_TRANSIT_KEY: CommandType<CreateTransitKeyCommand, TransitKeyStored> = {
  tag: 20,
  since: () => 3,
  codec: field.variant<CreateTransitKeyCommand>('create-transit-key', {
    ...fields,
    timeMs: field.time,
    salt: field.trailing(field.digest),
  }),
  result: { codec: field.variant<TransitKeyStored>('transit-key-stored', {}) },
  section: KEYS,

  decide({ workload, name, key, salt }, { view }) {
    const listed = view.manifest?.workloads.get(workload)?.transitKeys ?? [];
    if (!listed.includes(name)) {
      return refused('TRANSIT_KEY_NOT_LISTED', workload, listed.join(', '), name);
    }
    const result = { kind: 'transit-key-stored' } as const;
    if (transitKeyOf(view, workload, name) !== undefined) return { result };
    const expected = transitSaltOf(view, workload, name);
    if (salt !== expected) return refused('TRANSIT_KEY_STALE', workload, expected, salt);
    const keys = [...(view.sections.get(KEYS) ?? []), { workload, name, key }];
    if (keys.length > KEYS_MAX)
      return refused('TRANSIT_KEYS_FULL', workload, KEYS_MAX, keys.length);
    return { result, apply: ({ sections }) => sections.set(KEYS, keys) };
  },
};
