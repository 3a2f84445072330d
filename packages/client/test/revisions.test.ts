/** What the client checks when it sends and reads revisions. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { utf8 } from '@witan/core';
import { applicationsOf, heldValue, revisionOf } from '@witan/state-machine/testing';
import type { Client, SignedRequest } from '../src/index.ts';
import { Fixture, makeHardware, type TestReplica } from '../testing/index.ts';

const hardware = makeHardware();
const revision = revisionOf('shop', { secrets: { key: [1, 'value'] } });
const held = heldValue('key', 'value');
let fixture: Fixture;
let replica: TestReplica;
let client: Client;
let owner: SignedRequest;

async function install(through: Client): Promise<void> {
  const { clusterId, head: previousTransition } = fixture.cluster;
  const manifest = fixture.manifest({ applications: applicationsOf([revision]) });
  const approvals = [fixture.approve(clusterId, previousTransition, manifest)];
  await through.setManifest({
    clusterId,
    previousTransition,
    manifest,
    approvals,
    attachments: revision,
  });
}

beforeEach(async () => {
  fixture = new Fixture(hardware);
  replica = await fixture.start();
  client = fixture.client();
  await install(client);
  const { clusterId, head } = fixture.cluster;
  const approvals = [fixture.approve(clusterId, head, fixture.manifest())];
  owner = { clusterId, sign: () => Promise.resolve(approvals) };
});

afterEach(() => fixture.close());

it('refuses a document or value with another digest', async () => {
  const calls = [
    () => client.getDocuments(owner, [revision.digest]),
    () => client.readValues(owner, [held]),
  ];
  expect(await calls[0]?.()).toEqual(new Map([[revision.digest, revision.documents[0]]]));
  expect(await calls[1]?.()).toEqual({ kind: 'values', values: [held.value] });
  const value = utf8('other');
  vi.spyOn(fixture.cluster.store, 'document').mockReturnValue(value);
  vi.spyOn(fixture.cluster.store, 'value').mockReturnValue({ ...held, value, version: 1, id: '' });
  for (const call of calls)
    await expect(call()).rejects.toMatchObject({ code: 'CLIENT_ANSWER_MALFORMED' });
});

it('sends no value or guess to an unpinned or unconfirmed cluster (I12)', async () => {
  replica.calls.length = 0;
  await expect(install(fixture.client())).rejects.toMatchObject({ code: 'CLIENT_NOT_PINNED' });
  replica.faults.deployment = (answer) => ({ ...answer, unconfirmed: true });
  const { clusterId, head: previousTransition } = fixture.cluster;
  const action = { kind: 'manifest', manifest: fixture.manifest(), attachments: revision } as const;
  const approval = fixture.approve(clusterId, previousTransition, action.manifest);
  for (const call of [
    () => install(client),
    () => client.approve({ clusterId, previousTransition, action, approval }),
    () => client.compareValues(owner, [held]),
    () => client.readValues(owner, [held]),
  ]) {
    await expect(call()).rejects.toMatchObject({ code: 'CLIENT_CLUSTER_UNCONFIRMED' });
  }
  expect(replica.calls.filter((name) => !name.startsWith('get'))).toEqual([]);
});

it('lists each secret once if an update reorders them between two pages', async () => {
  fixture.cluster.store.setSecret('other', utf8('x'));
  fixture.cluster.secretsPageMax = 1;
  let pages = 0;
  replica.faults.before = async (method) => {
    if (method === 'listSecrets' && (pages += 1) === 2)
      await fixture.set(fixture.client(), fixture.manifest());
  };
  const { secrets } = await client.listSecrets();
  expect(secrets).toMatchObject([{ name: 'key', leftOver: true }, { name: 'other' }]);
});
