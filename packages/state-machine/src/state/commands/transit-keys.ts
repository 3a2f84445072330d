/**
 * The `create-transit-key` command. A transit key is derived from the seed that is active at its
 * first use, and stored here, so that it outlives that seed. It is never changed or deleted: the
 * Vault that it unseals may have been stopped for any length of time.
 */
import { field, Secret, type UnixMillis } from '@witan/core';
import type { CommandType } from './command-type.ts';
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
}

/** The key exists. It may be one from an earlier command. */
export interface TransitKeyStored {
  readonly kind: 'transit-key-stored';
}

export type TransitKeyCode =
  /** The manifest does not give the workload this transit key. */
  | 'TRANSIT_KEY_NOT_LISTED'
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
  }),
  result: { codec: field.variant<TransitKeyStored>('transit-key-stored', {}) },
  section: KEYS,

  decide({ workload, name, key }, { view }) {
    const listed = view.manifest?.workloads.get(workload)?.transitKeys ?? [];
    if (!listed.includes(name)) {
      return refused('TRANSIT_KEY_NOT_LISTED', workload, listed.join(', '), name);
    }
    const result = { kind: 'transit-key-stored' } as const;
    if (transitKeyOf(view, workload, name) !== undefined) return { result };
    const keys = [...(view.sections.get(KEYS) ?? []), { workload, name, key }];
    if (keys.length > KEYS_MAX)
      return refused('TRANSIT_KEYS_FULL', workload, KEYS_MAX, keys.length);
    return { result, apply: ({ sections }) => sections.set(KEYS, keys) };
  },
};
