/** Reads the documents of revisions, and reads or compares held values. */
import { field, fromHex, type ClusterId, type Crypto, type Sha256Hex } from '@witan/core';
import {
  accessBytes,
  documentDigest,
  heldValueDigest,
  VALUE_REFS,
  type Access,
  type Approval,
  type ValueRef,
} from '@witan/manifest';
import { RevisionService } from '@witan/protocol';
import { approvalMessage } from '@witan/transport';
import type { Attempt } from '../connection/connector.ts';
import { ClientError } from '../errors.ts';
import { served } from '../runner/calls.ts';

const DIGESTS_PER_REQUEST = 4096;
const SINCE = '0.4.0';

/** The owners who make a request. */
export interface SignedRequest {
  readonly clusterId: ClusterId;
  /** Signs as each of them. Signatures are bound to a connection, so a retry calls it again. */
  readonly sign: (content: Uint8Array) => Promise<readonly Approval[]>;
}

/** A guess at a value. */
export interface Candidate extends ValueRef {
  readonly value: Uint8Array;
}

/** The values in the order of the request, or the `number` of the `ReadAction` that they need. */
export type ReadResult =
  | { readonly kind: 'values'; readonly values: readonly Uint8Array[] }
  | { readonly kind: 'unapproved'; readonly number: number };

async function signedBy(
  { connection: { peer } }: Attempt,
  { clusterId, sign }: SignedRequest,
  purpose: Access['purpose'],
  values: readonly ValueRef[],
): Promise<{ signatures: ReturnType<typeof approvalMessage>[]; refs: Uint8Array }> {
  const { channelBinding } = peer;
  const approvals = await sign(accessBytes({ clusterId, channelBinding, purpose, values }));
  return { signatures: approvals.map(approvalMessage), refs: field.encode(VALUE_REFS, values) };
}

/** @throws ClientError; errors of the channel */
export async function fetchDocuments(
  attempt: Attempt,
  owners: SignedRequest,
  digests: readonly Sha256Hex[],
  crypto: Crypto,
): Promise<ReadonlyMap<Sha256Hex, Uint8Array>> {
  const { connection, timeoutMs } = attempt;
  const [signature] = (await signedBy(attempt, owners, 'documents', [])).signatures;
  const wanted = new Set(digests);
  const left = [...wanted].map((digest) => fromHex(digest));
  const found = new Map<Sha256Hex, Uint8Array>();
  while (left.length > 0) {
    const request = {
      ...(signature && { signature }),
      digests: left.slice(0, DIGESTS_PER_REQUEST),
    };
    const call = connection.unary(RevisionService.method.getDocuments, request, { timeoutMs });
    const { documents, count } = await served(attempt, call, SINCE);
    if (count === 0) throw malformed('documents');
    for (const document of documents) {
      const digest = documentDigest(document, crypto);
      if (!wanted.has(digest)) throw malformed('documents');
      found.set(digest, new Uint8Array(document));
    }
    left.splice(0, count);
  }
  return found;
}

/** @throws ClientError; errors of the channel */
export async function fetchValues(
  attempt: Attempt,
  owners: SignedRequest,
  refs: readonly ValueRef[],
  crypto: Crypto,
): Promise<ReadResult> {
  const { connection, timeoutMs } = attempt;
  const values: Uint8Array[] = [];
  while (values.length < refs.length) {
    const request = await signedBy(attempt, owners, 'read', refs.slice(values.length));
    const call = connection.unary(RevisionService.method.readValues, request, { timeoutMs });
    const page = await served(attempt, call, SINCE);
    if (page.values.length === 0) return { kind: 'unapproved', number: Number(page.readNumber) };
    for (const { value, salt } of page.values) {
      const ref = refs[values.length];
      if (ref === undefined) throw malformed('values');
      if (ref.digest && ref.digest !== heldValueDigest({ name: ref.name, salt, value }, crypto))
        throw malformed('values');
      values.push(new Uint8Array(value));
    }
  }
  return { kind: 'values', values };
}

/** Call `checkRecipient` first. @throws ClientError; errors of the channel */
export async function sendCandidates(
  attempt: Attempt,
  owners: SignedRequest,
  candidates: readonly Candidate[],
  crypto: Crypto,
): Promise<readonly boolean[]> {
  const { connection, timeoutMs } = attempt;
  const request = {
    ...(await signedBy(attempt, owners, 'compare', candidates)),
    candidates: candidates.map(({ value }) => crypto.hash('sha256', value)),
  };
  const call = connection.unary(RevisionService.method.compareValues, request, { timeoutMs });
  const { equal } = await served(attempt, call, SINCE);
  if (equal.length !== candidates.length) throw malformed('comparisons');
  return equal;
}

function malformed(part: string): ClientError {
  const fields = { part, expected: 'what was requested', found: 'something else' };
  return new ClientError('CLIENT_ANSWER_MALFORMED', fields);
}
