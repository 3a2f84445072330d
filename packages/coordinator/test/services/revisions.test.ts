/** Who gets documents and held values from a replica. The state machine is real. */
import { create, type DescMethod } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';
import { encodeEvidence } from '@witan/attestation';
import { field, fromHex, toHex, unixMillis, utf8 } from '@witan/core';
import { nodeCrypto as crypto } from '@witan/keys';
import { accessBytes, encodeAttachments, VALUE_REFS, type Access } from '@witan/manifest';
import {
  approvalOf,
  bytesOf,
  draftManifest,
  edited,
  testKey,
  type TestKey,
} from '@witan/manifest/testing';
import { GUESSES_MAX } from '@witan/state-machine';
import {
  applicationsOf,
  applyNext,
  approvalFor,
  heldValue,
  key as requestKeyOf,
  restored,
  newState,
  revisionOf,
  setManifest,
} from '@witan/state-machine/testing';
import { inProcessTdxProvider } from '@witan/tee-sim';
import { azureGuest, commonHost } from '@witan/tee-sim/testing';
import { approvalMessage } from '@witan/transport';
import type { PlainOperation } from '../../src/commands/operations.ts';
import type { ServiceContext } from '../../src/services/context.ts';
import { acceptableAttachments } from '../../src/services/owner/received-manifests.ts';
import { revisionService } from '../../src/services/owner/revisions.ts';
import { initdataOf } from '../../src/services/workload/imported-secrets.ts';

const [alice, bob, auditor, stranger] = [testKey(), testKey(), testKey(), testKey()];
const revision = revisionOf('shop', { secrets: { key: [1, 'value'] } });
const held = heldValue('key', 'value');
const METHODS = { documents: 'getDocuments', read: 'readValues', compare: 'compareValues' };
const channelBinding = new Uint8Array(32).fill(1);

function fixture(changes: object = {}) {
  const machine = newState();
  const edits = { 'owners/2/roles': ['auditor'], applications: applicationsOf([revision]) };
  const manifest = bytesOf(edited(draftManifest([alice, bob, auditor], 2), edits));
  const approvals = [alice, bob].map((one) => approvalFor(machine, manifest, one));
  applyNext(machine, setManifest(machine, manifest, { approvals, attachments: revision }));
  const done = (): Promise<void> => Promise.resolve();
  const engine = { readBarrier: done, waitApplied: done };
  const logged: PlainOperation[] = [];
  const execute = (operation: PlainOperation) => {
    logged.push(operation);
    return Promise.resolve(applyNext(machine, { ...operation, timeMs: unixMillis(5) }));
  };
  const { methods } = revisionService({
    replica: { cluster: { state: { machine }, engine, leader: () => undefined, ...changes } },
    writer: { execute },
    clock: { now: () => 5 },
    signing: { confirmed: () => undefined, mark: () => undefined },
    crypto,
  } as unknown as ServiceContext);
  /** @param signed what the signatures cover instead of the request */
  const call = (
    purpose: Access['purpose'],
    keys: readonly TestKey[],
    { refs = [{ name: 'key' }] as Access['values'], guesses = ['value'], signed = {} } = {},
  ): Promise<unknown> => {
    const values = purpose === 'documents' ? [] : refs;
    const content = accessBytes({
      clusterId: machine.clusterId,
      channelBinding,
      purpose,
      values,
      ...signed,
    });
    const signatures = keys.map((key) => approvalMessage(approvalOf(key, content)));
    const { method, handle } = methods.find(
      (one) => one.method.localName === METHODS[purpose],
    ) as unknown as {
      method: DescMethod;
      handle: (request: unknown, context: unknown) => Promise<unknown>;
    };
    const request = create(method.input, {
      signature: signatures[0],
      signatures,
      digests: [held.digest, revision.digest].map((one) => fromHex(one)),
      refs: field.encode(VALUE_REFS, refs),
      candidates: guesses.map((one) => crypto.hash('sha256', utf8(one))),
    });
    return handle(request, { peer: { channelBinding } }).catch(
      (error: unknown) => (error as { code: string }).code,
    );
  };
  const update = (): number => {
    const signed = [alice, bob].map((one) => approvalFor(machine, manifest, one));
    const requestKey = requestKeyOf(100 + machine.generation);
    applyNext(machine, setManifest(machine, manifest, { approvals: signed, requestKey }));
    return machine.generation;
  };
  return { call, logged, machine, update };
}

it('gives any owner the documents, and no value by its digest', async () => {
  const { call } = fixture();
  expect(await call('documents', [auditor])).toEqual({ documents: revision.documents, count: 2 });
  expect(await call('documents', [stranger])).toBe('OWNER_SIGNATURE_MISSING');
  const signed = { channelBinding: new Uint8Array(32) };
  expect(await call('documents', [alice], { signed })).toBe('APPROVAL_SIGNATURE_INVALID');
});

it('gives a value only to the threshold, and logs that', async () => {
  const { call, logged } = fixture();
  expect(await call('read', [alice, alice])).toEqual({ readNumber: 0n });
  expect(await call('read', [alice, bob], { refs: [{ ...held, name: 'other' }] })).toBe(
    'SECRET_NOT_SET',
  );
  expect(await call('read', [alice, bob])).toMatchObject({ values: [{ value: held.value }] });
  const owners = [alice.fingerprint, bob.fingerprint];
  expect(logged).toMatchObject([
    { owners, purpose: 'read', secrets: [{ name: 'key', version: 1 }] },
  ]);
});

describe.for(['read', 'compare'] as const)('a request to %s', (purpose) => {
  it('needs update owners', async () => {
    const { call } = fixture();
    expect(await call(purpose, [])).toBe('OWNER_SIGNATURE_MISSING');
    expect(await call(purpose, [alice, auditor])).toBe('APPROVAL_ROLE_MISSING');
    expect(await call(purpose, [alice, stranger])).toBe('APPROVAL_UNKNOWN_OWNER');
  });

  it.for([
    { channelBinding: new Uint8Array(32) },
    { clusterId: '0'.repeat(64) },
    { purpose: 'documents' },
    { values: [{ name: 'other' }] },
  ])('cannot reuse the signatures of another (%#)', async (signed) => {
    expect(await fixture().call(purpose, [alice, bob], { signed })).toBe(
      'APPROVAL_SIGNATURE_INVALID',
    );
  });

  it('is refused by an unconfirmed cluster (I12), and under an older leader', async () => {
    const older = { leader: () => ({ slot: 'witan-1' }), versions: { versionOf: () => 4 } };
    expect(await fixture(older).call(purpose, [alice, bob])).toBe('MEMBER_VERSION_TOO_OLD');
    expect(await fixture({ isUnconfirmed: true }).call(purpose, [alice, bob])).toBe(
      'MANIFEST_UNCONFIRMED',
    );
  });
});

it('limits one owner’s guesses at a value across updates', async () => {
  const { call, update, machine } = fixture();
  const guess = (at: number, refs = [held, { name: 'key' }]) =>
    call('compare', [alice], { refs, guesses: [`${at}`, `${at + 1}`] });
  expect(await guess(0, [held, held])).toBe('REQUEST_INVALID');
  for (let at = 0; at < GUESSES_MAX; at += 2)
    expect(await guess(at)).toEqual({ equal: [false, false] });
  expect(update()).toBe(2);
  expect(await call('compare', [alice])).toBe('COMPARISONS_EXHAUSTED');
  expect(await guess(0)).toEqual({ equal: [false, false] });
  for (const keys of [[bob], [alice, bob]])
    expect(await call('compare', keys)).toEqual({ equal: [true] });
  expect(restored(machine).encodeSnapshot()).toEqual(machine.encodeSnapshot());
});

it('logs each of one owner’s guesses once, right or wrong', async () => {
  const { call, machine } = fixture();
  const added: number[] = [];
  for (const guess of ['value', 'wrong', 'value', 'wrong']) {
    const { size } = machine.log;
    expect(await call('compare', [alice], { guesses: [guess] })).toEqual({
      equal: [guess === 'value'],
    });
    added.push(machine.log.size - size);
  }
  expect(added).toEqual([2, 2, 0, 0]);
});

it('takes no attachments from a stranger, and no values without known owners (I12)', async () => {
  const take = (bytes: Uint8Array, sender: 'owner' | 'unknown' | Error) =>
    acceptableAttachments({ simulatedSelf: false }, bytes, () =>
      sender instanceof Error ? Promise.reject(sender) : Promise.resolve(sender),
    );
  const bytes = encodeAttachments(revision);
  await expect(take(utf8('x'), new Error('a stranger'))).rejects.toThrow('a stranger');
  await expect(take(utf8('x'), 'owner')).rejects.toMatchObject({ code: 'RECORD_MALFORMED' });
  await expect(take(bytes, 'unknown')).rejects.toMatchObject({ code: 'VALUES_NEED_MANIFEST' });
  expect((await take(bytes, 'owner'))?.values).toHaveLength(1);
  expect((await take(encodeAttachments(revisionOf('shop')), 'unknown'))?.documents).toHaveLength(1);
});

it.for(['snp', 'tdx', 'az-snp', 'az-tdx'] as const)('finds a pod’s initdata on %s', async (tee) => {
  const digests = ['old', 'new'].map((text) => toHex(crypto.hash('sha256', utf8(text))));
  const referenceValues = digests.map((digest) =>
    tee.startsWith('az-')
      ? { tee, initData: digest }
      : { tee, hostData: digest, mrConfigId: digest.padEnd(96, '0') },
  );
  const manifest = {
    workloads: new Map([
      ['web', { application: 'shop', importedSecrets: ['key'], referenceValues }],
    ]),
    applications: new Map([['shop', { current: revision.digest, accepted: [held.digest] }]]),
  } as never;
  const [zeros, mrConfigId] = [new Uint8Array(48), fromHex(`${digests[1]}`.padEnd(96, '0'))];
  const provider =
    tee === 'tdx'
      ? inProcessTdxProvider(commonHost().tdx, {
          mrTd: zeros,
          rtmrs: [zeros, zeros, zeros, zeros],
          mrConfigId,
        })
      : azureGuest({ tee }, 'new').provider;
  const evidence = await provider.collect(new Uint8Array(64));
  expect(evidence.kind).toBe(tee);
  expect(initdataOf({ manifest }, 'web', encodeEvidence(evidence), crypto)).toBe(digests[1]);
});
