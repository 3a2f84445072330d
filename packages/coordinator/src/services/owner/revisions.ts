/** Gives owners the documents of revisions and, after logging it, held values. */
import { createHmac, hash, timingSafeEqual } from 'node:crypto';
import { sha256Hex, toHex, type Sha256Hex } from '@witan/core';
import {
  accessBytes,
  APPROVALS_MAX,
  checkApproval,
  checkSignature,
  decodeValueRefs,
  REVISIONS_SINCE,
  deployerOf,
  notForDeployers,
  signersLike,
  valuesName,
  type Access,
  type ValueRef,
} from '@witan/manifest';
import { RevisionService, type ReadValuesRequest, type GetDocumentsRequest } from '@witan/protocol';
import {
  findContent,
  findValue,
  isGranted,
  readNumber,
  contentIn,
  contentKnownTo,
  secretsOwnedBy,
  type StateView,
} from '@witan/state-machine';
import { PublicError, serviceRegistration, type ServiceRegistration } from '@witan/transport';
import type { PeerClaims } from '../../evidence/rules.ts';
import { oneApproval } from '../../peers/operation-wire.ts';
import { malformed } from '../../peers/wire.ts';
import { clusterOf, currentView, type ServiceContext } from '../context.ts';
import { acceptable, unacceptable } from '../refusals.ts';
import { commit } from '../write/commit.ts';
import { refuseOlderLeader } from './received-manifests.ts';

/** A response may exceed this by one item. */
const PAGE_BYTES = 2 * 1024 * 1024;

/** By value, so that naming a large one many times costs nothing. */
const hashes = new WeakMap<Uint8Array, Uint8Array>();

export function revisionService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  const { crypto } = context;
  const marked = () => ({ highWaterMark: context.signing.mark(clusterOf(context)) });
  return serviceRegistration<typeof RevisionService, PeerClaims>(RevisionService, {
    getDocuments: async (request, { peer: { channelBinding } }) => {
      const view = await currentView(context);
      const found = documentsFor(context, view, request, channelBinding);
      const page = pageOf(found, (one) => one?.byteLength ?? 0);
      return {
        ...marked(),
        documents: page.filter((one) => one !== undefined),
        count: page.length,
      };
    },

    readValues: async (request, { peer: { channelBinding } }) => {
      const view = await currentView(context);
      const { refs, owners, isThreshold } = authenticate(context, view, request, {
        channelBinding,
        purpose: 'read',
      });
      const found = refs.map((ref) => {
        const value = findValue(view, ref, crypto);
        if (value !== undefined) return value;
        const fields = { secret: ref.name, nextStep: 'witan secret list' };
        throw new PublicError('NOT_FOUND', 'SECRET_NOT_SET', 'there is no such value', fields);
      });
      if (!isThreshold && !owners.some((one) => isGranted(view, one, found, context.clock.now())))
        return { ...marked(), readNumber: BigInt(readNumber(view, owners[0], refs)) };
      const page = pageOf(found, ({ value }) => value.byteLength);
      const secrets = page.map(({ name, version }) => ({ name, version }));
      const attempts = isThreshold ? undefined : page.map((one) => attemptAt(one, 'read', true));
      const access = { owners, purpose: 'read', secrets, attempts };
      await commit(context, { kind: 'record-access', ...access }, 'access-recorded');
      return { ...marked(), values: page.map(({ value, salt }) => ({ value, salt })) };
    },

    compareValues: async (request, { peer: { channelBinding } }) => {
      const view = await currentView(context);
      const { refs, owners, isThreshold } = authenticate(context, view, request, {
        channelBinding,
        purpose: 'compare',
      });
      const distinct = new Set(refs.map(({ name, digest }) => `${name} ${digest}`));
      const results = refs.map((ref, at) => {
        const candidate = request.candidates[at];
        if (candidate?.byteLength !== 32 || distinct.size !== request.candidates.length)
          throw unacceptable(malformed('candidates'));
        const found = findValue(view, ref, crypto);
        const isEqual = found !== undefined && timingSafeEqual(hashOf(found.value), candidate);
        const attempt = found && attemptAt(found, candidate, isEqual);
        return { name: ref.name, version: found?.version ?? 0, isEqual, attempt };
      });
      const attempts = isThreshold ? undefined : results.flatMap((one) => one.attempt ?? []);
      const access = { owners, purpose: 'compare', secrets: results, attempts };
      await commit(context, { kind: 'record-access', ...access }, 'access-recorded');
      return { ...marked(), equal: results.map(({ isEqual }) => isEqual) };
    },
  });
}

/** A deploy key finds only the documents of its application. */
function documentsFor(
  { crypto }: ServiceContext,
  view: StateView,
  { signature, digests }: GetDocumentsRequest,
  channelBinding: Uint8Array,
): readonly (Uint8Array | undefined)[] {
  const approval = acceptable(() => oneApproval(signature));
  const deployer = deployerOf(view.manifest, approval.ownerFingerprint);
  const owner =
    deployer?.key ??
    view.manifest?.owners.find((one) => one.fingerprint === approval.ownerFingerprint);
  if (owner === undefined) throw unsigned();
  const { clusterId } = view;
  const content = accessBytes({ clusterId, channelBinding, purpose: 'documents', values: [] });
  return acceptable(() => {
    const use = 'witan-approval+jws';
    checkSignature({ approval, owner, content, path: 'signature', use }, { crypto });
    const known = deployer && contentKnownTo(view, deployer.application, crypto);
    return digests
      .map((one) => sha256Hex(toHex(one)))
      .map((one) => (known?.has(one) === false ? undefined : findContent(view, one, crypto)));
  }).map((one) => (one === undefined || 'salt' in one ? undefined : one));
}

interface Authenticated {
  readonly refs: readonly ValueRef[];
  /** Distinct owners with the role `update`. */
  readonly owners: readonly [Sha256Hex, ...Sha256Hex[]];
  readonly isThreshold: boolean;
}

function authenticate(
  context: ServiceContext,
  view: StateView,
  request: Pick<ReadValuesRequest, 'signatures' | 'refs'>,
  access: Pick<Access, 'channelBinding' | 'purpose'>,
): Authenticated {
  const { manifest, clusterId } = view;
  if (manifest === undefined) throw unsigned();
  const refs = acceptable(() => decodeValueRefs(request.refs));
  const content = accessBytes({ ...access, clusterId, values: refs });
  const signer = toHex(request.signatures[0]?.ownerFingerprint.subarray(0, 32) ?? new Uint8Array());
  const deployer = access.purpose === 'compare' ? deployerOf(manifest, signer) : undefined;
  const active = signersLike(manifest, deployer?.key.fingerprint);
  const check = { active, isFirst: false, crypto: context.crypto };
  const signers = request.signatures
    .slice(0, APPROVALS_MAX)
    .map((one) => acceptable(() => checkApproval(oneApproval(one), content, check, 'signatures')));
  const [first, ...others] = new Set(signers.map(({ fingerprint }) => fingerprint));
  if (first === undefined) throw unsigned();
  // The host may have restored a manifest whose owners have been removed since (I12).
  if (clusterOf(context).isUnconfirmed) {
    const message = 'the cluster has recovered without its owners; run witan cluster confirm';
    throw new PublicError('FAILED_PRECONDITION', 'MANIFEST_UNCONFIRMED', message);
  }
  refuseOlderLeader(context, REVISIONS_SINCE);
  const owners = [first, ...others] as const;
  const isThreshold = owners.length >= active.updateThreshold;
  if (deployer) acceptable(() => checkComparison(view, deployer.application, refs, isThreshold));
  return { refs, owners, isThreshold };
}

/** Deployers may compare their application's values, so that a release keeps unchanged ones. */
function checkComparison(
  view: StateView,
  application: string,
  refs: readonly ValueRef[],
  isThreshold: boolean,
): void {
  const names = secretsOwnedBy(view, application).add(valuesName(application));
  const content = contentIn(view, application);
  for (const { name, digest } of refs) {
    const isOwn = digest === undefined ? names.has(name) : content.has(digest);
    const isGiven = !digest && view.secrets.get(name).given?.application === application;
    if (!isThreshold || !(isOwn || isGiven)) throw notForDeployers(`secret ${name}`, application);
  }
}

function attemptAt(
  { name, id, value }: NonNullable<ReturnType<typeof findValue>>,
  guess: Uint8Array | 'read',
  isKnown: boolean,
) {
  const tag = createHmac('sha256', hashOf(value)).update(guess).digest('hex').slice(0, 16);
  return { name, id, tag, isKnown };
}

function hashOf(value: Uint8Array): Uint8Array {
  const digest = hashes.get(value) ?? hash('sha256', value, 'buffer');
  hashes.set(value, digest);
  return digest;
}

function pageOf<Item>(items: readonly Item[], sizeOf: (item: Item) => number): readonly Item[] {
  let bytes = 0;
  const last = items.findIndex((item) => (bytes += sizeOf(item)) > PAGE_BYTES);
  return last === -1 ? items : items.slice(0, last + 1);
}

function unsigned(): PublicError {
  const message = 'only an owner may read revisions and values';
  return new PublicError('PERMISSION_DENIED', 'OWNER_SIGNATURE_MISSING', message);
}
