/** Revisions with their content, for tests and benchmarks. */
import { utf8, type Sha256Hex } from '@witan/core';
import { documentDigest, encodeRevision, heldValueDigest } from '@witan/manifest';
import type { Attachments, HeldValue, RevisionRecord } from '@witan/manifest';
import { nodeCrypto } from '@witan/manifest/testing';

export interface TestRevision extends Attachments {
  readonly application: string;
  readonly digest: Sha256Hex;
  readonly record: RevisionRecord;
}

type Bytes = string | Uint8Array;

interface Parts {
  /** Undefined stands for the secret table's value. */
  readonly secrets?: Readonly<Record<string, readonly [version: number, value: Bytes] | undefined>>;
  readonly documents?: readonly Bytes[];
  readonly pods?: Readonly<Record<string, readonly string[]>>;
}

const bytesOf = (given: Bytes): Uint8Array => (typeof given === 'string' ? utf8(given) : given);

/** Equal values get equal digests. */
export function heldValue(name: string, value: Bytes): HeldValue & { readonly digest: Sha256Hex } {
  const held = { name, salt: new Uint8Array(32).fill(7), value: bytesOf(value) };
  return { ...held, digest: heldValueDigest(held, nodeCrypto) };
}

/** @param change replaces fields of the record, but no content */
export function revisionOf(
  application: string,
  parts: Parts = {},
  change: Partial<RevisionRecord> = {},
): TestRevision {
  const values: HeldValue[] = [];
  const secrets = Object.entries(parts.secrets ?? {}).map(([name, given]) => {
    if (given === undefined) return [name, undefined] as const;
    const held = heldValue(name, given[1]);
    values.push(held);
    return [name, { version: given[0], value: held.digest }] as const;
  });
  const documents = (parts.documents ?? []).map(bytesOf);
  const record: RevisionRecord = {
    application,
    documents: documents.map((one) => documentDigest(one, nodeCrypto)),
    values: undefined,
    secrets: new Map(secrets),
    pods: new Map(Object.entries(parts.pods ?? {})),
    ...change,
  };
  const encoded = encodeRevision(record);
  const digest = documentDigest(encoded, nodeCrypto);
  return { application, digest, record, documents: [encoded, ...documents], values };
}

/** The manifest's `applications`. The first revision of each application is its current one. */
export function applicationsOf(
  kept: readonly TestRevision[],
  accepted: readonly TestRevision[] = [],
): object {
  const groups = Map.groupBy([...kept, ...accepted], ({ application }) => application);
  const digests = (some: readonly TestRevision[]) => [...new Set(some.map(({ digest }) => digest))];
  return Object.fromEntries(
    [...groups].map(([name, own]) => {
      const others = digests(own.filter((one) => accepted.includes(one)));
      return [name, { current: own[0]?.digest, accepted: others, revisions: digests(own) }];
    }),
  );
}

export function attachmentsOf(revisions: readonly Attachments[]): Attachments {
  return {
    documents: revisions.flatMap(({ documents }) => documents),
    values: revisions.flatMap(({ values }) => values),
  };
}
