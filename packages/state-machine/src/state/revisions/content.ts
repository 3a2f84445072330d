/** Finds documents and held values, in the active revisions or in pending proposals. */
import type { Crypto, Sha256Hex } from '@witan/core';
import {
  documentDigest,
  heldValueDigest,
  type Attachments,
  type Content,
  type HeldValue,
  type ValueRef,
} from '@witan/manifest';
import type { StateView } from '../view.ts';

const indexes = new WeakMap<Attachments, ReadonlyMap<Sha256Hex, Content>>();

export function indexOf(attachments: Attachments, crypto: Crypto): ReadonlyMap<Sha256Hex, Content> {
  const index =
    indexes.get(attachments) ??
    new Map<Sha256Hex, Content>([
      ...attachments.documents.map((one) => [documentDigest(one, crypto), one] as const),
      ...attachments.values.map((one) => [heldValueDigest(one, crypto), one] as const),
    ]);
  indexes.set(attachments, index);
  return index;
}

/** @param sent the attachments of the command that is being decided */
export function findContent(
  view: Pick<StateView, 'revisions' | 'proposals'>,
  digest: Sha256Hex,
  crypto: Crypto,
  sent?: Attachments,
): Content | undefined {
  let found = view.revisions.get(digest)?.content ?? (sent && indexOf(sent, crypto).get(digest));
  for (const { action } of found === undefined ? view.proposals : []) {
    if (action.kind === 'manifest' && action.attachments !== undefined)
      found ??= indexOf(action.attachments, crypto).get(digest);
  }
  return found;
}

/** A value that an owner has asked for. It has a salt only if it was named by digest. */
export interface FoundValue extends HeldValue {
  /** 0 unless it is the current value. */
  readonly version: number;
  /** Differs for each value of the name: its digest, or its version in the secret table. */
  readonly id: string;
}

export function findValue(
  view: Pick<StateView, 'revisions' | 'proposals' | 'secrets'>,
  { name, digest }: ValueRef,
  crypto: Crypto,
): FoundValue | undefined {
  const { value, version, given } = view.secrets.get(name);
  const id = given?.value ?? String(version);
  if (digest === undefined) return value && { name, salt: new Uint8Array(), value, version, id };
  const held = findContent(view, digest, crypto);
  // Approvers and the audit log see the name, so it has to be the value's own.
  if (held === undefined || !('salt' in held) || held.name !== name) return undefined;
  return { ...held, version: id === digest ? version : 0, id: digest };
}
