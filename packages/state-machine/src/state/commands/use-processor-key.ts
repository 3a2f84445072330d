/**
 * The `use-processor-key` command: a replica records its initdata before it wraps a seed with its
 * processor's key. That key cannot be revoked, so the record has to outlive the build (I12).
 */
import { field, type Sha256Hex, type UnixMillis } from '@witan/core';
import {
  acceptsAll,
  configurationOf,
  REFERENCE_VALUES_MAX,
  type ValidatedManifest,
} from '@witan/manifest';
import type { Section } from '../../encoding/sections.ts';
import type { StateView } from '../view.ts';
import type { CommandType } from '../command-type.ts';

export interface UseProcessorKeyCommand {
  readonly kind: 'use-processor-key';
  readonly initdata: Sha256Hex;
  readonly timeMs: UnixMillis;
}

export interface ProcessorKeyRecorded {
  readonly kind: 'processor-key-recorded';
}

interface ProcessorKeys {
  /** The initdata of the manifest's Coordinators that use the key. */
  readonly users: readonly Sha256Hex[];
  /** The last generation that removed or restricted an entry of a user; 0 if there is none. */
  readonly retiredAt: number;
}

const SINCE = 5;

export const PROCESSOR_KEYS: Section<ProcessorKeys> = {
  tag: 61,
  codec: field.struct<ProcessorKeys>({
    users: field.list(REFERENCE_VALUES_MAX, field.digest),
    retiredAt: field.u64,
  }),
};

export const USE_PROCESSOR_KEY: CommandType<UseProcessorKeyCommand, ProcessorKeyRecorded> = {
  tag: 23,
  section: PROCESSOR_KEYS,
  since: () => SINCE,
  codec: field.variant<UseProcessorKeyCommand>('use-processor-key', {
    initdata: field.digest,
    timeMs: field.time,
  }),
  result: { codec: field.variant<ProcessorKeyRecorded>('processor-key-recorded', {}) },

  decide({ initdata }, { view }) {
    const { users, retiredAt } = view.sections.get(PROCESSOR_KEYS) ?? { users: [], retiredAt: 0 };
    // An update may have retired the sender while its command was on the way.
    const next = lists(view.manifest, initdata)
      ? { users: [...new Set([...users, initdata])], retiredAt }
      : { users, retiredAt: view.generation };
    return {
      result: { kind: 'processor-key-recorded' },
      apply: ({ sections }) => sections.set(PROCESSOR_KEYS, next),
    };
  },
};

/** The section after an update; undefined if the update retires no user of the key. */
export function processorKeysAfter(
  view: StateView,
  next: ValidatedManifest,
): ProcessorKeys | undefined {
  const users = view.sections.get(PROCESSOR_KEYS)?.users ?? [];
  const entries = (view.manifest?.coordinators ?? []).filter((entry) =>
    users.some((user) => user === configurationOf(entry)),
  );
  if (acceptsAll(next.coordinators, entries)) return undefined;
  return { users: users.filter((user) => lists(next, user)), retiredAt: view.generation + 1 };
}

function lists(manifest: ValidatedManifest | undefined, initdata: Sha256Hex): boolean {
  return manifest?.coordinators.some((entry) => configurationOf(entry) === initdata) === true;
}
