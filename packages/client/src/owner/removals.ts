/** Asks the cluster what earlier updates have removed (I15). */
import { fromHex, toHex, type Crypto } from '@witan/core';
import { removalKey, type Removal, type RemovalKind } from '@witan/manifest';
import type { Attempt } from '../connection/connector.ts';
import { askAsOwner } from '../connection/history.ts';
import { EMPTY_PAGE } from '../responses/response-guard.ts';

/** The recorded removals among the requested items. */
export interface Removals {
  readonly found: ReadonlyMap<string, Removal>;
  /** The cluster may not know of removals up to this generation. Infinity if it records none. */
  readonly unknownUpTo: number;
}

const KEYS_PER_REQUEST = 256;

/** @throws ClientError; RemoteError, TransportError */
export async function fetchRemovals(
  { connection, timeoutMs }: Attempt,
  kind: RemovalKind,
  ids: readonly string[],
  crypto: Crypto,
): Promise<Removals> {
  const found = new Map<string, Removal>();
  let unknownUpTo = 0;
  for (let at = 0; at < ids.length; at += KEYS_PER_REQUEST) {
    const batch = ids.slice(at, at + KEYS_PER_REQUEST);
    const byKey = new Map<string, string>(batch.map((id) => [removalKey(id, crypto), id]));
    const keys = [...byKey.keys()].map((key) => fromHex(key));
    const request = { ...EMPTY_PAGE, removals: { kind, keys } };
    const { removals } = await askAsOwner(connection, request, { timeoutMs });
    if (removals === undefined) return { found, unknownUpTo: Infinity };
    unknownUpTo = Number(removals.unknownUpTo);
    for (const { key, generation, application } of removals.found) {
      const id = byKey.get(toHex(key));
      if (id !== undefined)
        found.set(id, { generation: Number(generation), application: application || undefined });
    }
  }
  return { found, unknownUpTo };
}

/** An entry that an update has added to `coordinators`, identified by `buildKey`. */
export interface AddedBuild {
  readonly key: string;
  readonly generation: number;
}

/** @throws ClientError; RemoteError, TransportError */
export async function fetchAddedBuilds({
  connection,
  timeoutMs,
}: Attempt): Promise<readonly AddedBuild[]> {
  const request = { ...EMPTY_PAGE, removals: { kind: 'build', keys: [] } };
  const { removals } = await askAsOwner(connection, request, { timeoutMs });
  return (removals?.found ?? []).map((one) => ({
    key: toHex(one.key),
    generation: Number(one.generation),
  }));
}
