/** Deploy keys against a running cluster with three owners (docs/security/deploy-keys.md). */
import assert from 'node:assert/strict';
import { sign } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileFloorStore, type Client } from '@witan/client';
import { utf8 } from '@witan/core';
import { clientOf, type CommandResult } from '@witan/devcluster';
import { DEPLOYERS_SCOPE, jsonOf } from '@witan/manifest';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { trustByOwnKey } from '../../../packages/cli/src/workspace/first-contact.ts';
import type { CommandContext } from '../../../packages/cli/src/context.ts';
import { attachmentsOf, revisionOf } from '../../../packages/state-machine/testing/revisions.ts';
import { runWitan, useDeployment } from '../../support/deployment.ts';
import { Teams } from '../../support/teams.ts';

const test = useDeployment({ slotCount: 1 });
let teams: Teams;
let client: Client;

async function succeeds(running: Promise<CommandResult>): Promise<string> {
  const { code, stdout, stderr } = await running;
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

async function settled() {
  const deployment = await client.getDeployment();
  assert.equal(deployment.kind, 'settled');
  return deployment;
}

beforeAll(async () => {
  teams = new Teams(test.current);
  const alice = { name: 'alice', publicKey: readFileSync(teams.path('alice.pub.pem'), 'utf8') };
  const keys = [alice, await teams.key('bob'), await teams.key('carol')];
  const owners = keys.map((one) => ({ ...one, roles: ['update'] }));
  await teams.install(['shop', 'blog'], {
    owners,
    updateThreshold: 2,
    recoveryThreshold: undefined,
  });
  client = await clientOf(test.current.cluster);
});

afterAll(() => client.close());

it('merges releases that were signed on one transition, each exactly once (I15)', async () => {
  const [shop, blog] = [await teams.request(client, 'shop'), await teams.request(client, 'blog')];
  await Promise.all([client.setManifest(shop), client.setManifest(blog)]);
  const { workloads } = (await settled()).manifest;
  expect(workloads.get('shop')).toEqual(shop.manifest.workloads.get('shop'));
  expect(workloads.get('blog')).toEqual(blog.manifest.workloads.get('blog'));
  await expect(client.setManifest(shop)).rejects.toMatchObject({ code: 'CLIENT_CONFLICT' });
});

it('lets a key release its application and set its secret, and nothing else', async () => {
  const value = ['--from-file', teams.write('value', {})];
  await succeeds(teams.run('shop', 'set', '--manifest', teams.release('shop'), '--dry-run'));
  await succeeds(teams.run('shop', 'set', '--manifest', teams.release('shop')));
  await succeeds(teams.run('shop', 'set', '--manifest', teams.path('shop.json')));
  await succeeds(teams.run('shop', 'secret', 'set', 'shop-token', ...value));
  // New pods measure this checkpoint.
  const [pinned] = await fileFloorStore(join(test.directory, 'config')).list();
  expect(pinned?.anchor).toEqual({ ...(await settled()).scopes.anchor, generation: 2 });
  const refusal = async (...argv: string[]) => (await teams.run('blog', ...argv)).stderr;
  expect(await refusal('set', '--manifest', teams.release('shop'))).toContain('CLI_OWNERS_NEEDED');
  expect(await refusal('secret', 'set', 'shop-token', ...value)).toContain('DEPLOYER_NOT_ALLOWED');
});

it('gives a key only its own documents and comparisons, and no value', async () => {
  const revision = revisionOf('shop');
  const entry = { current: revision.digest, revisions: [revision.digest], approved: [] };
  const request = await teams.request(client, 'shop', 'shop', () => ({
    applications: { shop: entry },
  }));
  await client.setManifest({ ...request, attachments: attachmentsOf([revision]) });
  const by = (key: string) => ({
    clusterId: request.clusterId,
    sign: (content: Uint8Array) => Promise.resolve([teams.sign(key, content)]),
  });
  expect((await client.getDocuments(by('shop'), [revision.digest])).size).toBe(1);
  expect((await client.getDocuments(by('blog'), [revision.digest])).size).toBe(0);
  const token = [{ name: 'shop-token', digest: undefined, value: utf8('{}') }];
  const refused = { code: 'CLIENT_REQUEST_REFUSED' };
  expect(await client.compareValues(by('shop'), token)).toEqual([true]);
  await expect(client.compareValues(by('blog'), token)).rejects.toMatchObject(refused);
  await expect(client.readValues(by('shop'), token)).rejects.toMatchObject(refused);
});

it('turns a new name into a proposal, which outlives releases of other teams', async () => {
  const set = ['set', '--manifest', teams.release('blog', { dnsNames: ['blog.example'] })];
  expect((await teams.run('blog', ...set)).stderr).toMatch(/CLI_OWNERS_NEEDED[^]*blog.dnsNames/);
  expect((await teams.run('blog', ...set, '--propose')).stderr).toContain('0 of 2 owners');
  const [{ id } = assert.fail()] = (await client.getPending()).changes;
  for (const owner of ['bob', 'carol']) {
    await client.setManifest(await teams.request(client, 'shop'));
    await succeeds(teams.run(owner, 'approve', '--proposal', id));
  }
  expect((await settled()).manifest.workloads.get('blog')?.dnsNames).toEqual(['blog.example']);
});

it('lets an owner who has only signed a scope make first contact (I12)', async () => {
  await client.setManifest(await teams.request(client, 'shop'));
  const { manifest, clusterId } = await settled();
  const printer = { note: () => undefined };
  const kubernetes = {
    endpointsBehind: (one: string) => Promise.resolve([one]),
    locate: (one: string) => Promise.resolve(one),
    failed: () => undefined,
    tunnelsOpened: () => Promise.resolve(),
  };
  const context = { env: {}, printer, kubernetes } as unknown as CommandContext;
  const options = {
    endpoint: test.current.cluster.endpoints,
    configDir: teams.path('new'),
    timeout: '30',
  };
  const carol = teams.sign('carol', utf8('')).ownerFingerprint;
  expect(await trustByOwnKey(context, options, manifest.coordinators, [carol])).toBe(clusterId);
});

it('attaches offline signatures although another team has released meanwhile', async () => {
  const file = teams.release('blog', { dnsNames: ['blog.example'] });
  const [prepared, signature] = [teams.path('prepared'), teams.path('signature')];
  const approve = ['approve', '--manifest', file, '--prepare', prepared, ...test.current.options];
  await succeeds(runWitan(...approve, '--owner', 'blog/blog'));
  const key = readFileSync(teams.path('blog.key.pem'));
  writeFileSync(signature, sign('sha256', readFileSync(prepared), key));
  await client.setManifest(await teams.request(client, 'shop'));
  const before = (await settled()).manifest.workloads;
  await succeeds(runWitan(...approve, '--attach', signature));
  const after = (await settled()).manifest.workloads;
  expect(after.get('blog')).not.toEqual(before.get('blog'));
  expect(after.get('shop')).toEqual(before.get('shop'));
});

it('follows the owners from a release to a new Coordinator build (I12)', async () => {
  const { manifest } = await settled();
  const release = (await client.getHistory()).history.transitions.at(-1) ?? assert.fail();
  const document = jsonOf(manifest.bytes);
  const builds = document['coordinators'] as readonly object[];
  const coordinators = [...builds, { ...builds[0], measurement: ['ab'.repeat(48)] }];
  const set = ['set', '--manifest', teams.write('upgrade.json', { ...document, coordinators })];
  await succeeds(teams.run('alice', ...set, '--owner-key', teams.path('bob.key.pem')));
  await client.setManifest(await teams.request(client, 'shop'));
  expect((await settled()).scopes.anchor.generation).toBe(release.generation + 1);
  const approved = await client.getApprovedSuccessor(release, manifest);
  expect(approved.coordinators).toHaveLength(coordinators.length);
});

it('withdraws and joins an approval of the whole manifest by its file', async () => {
  const approve = ['approve', '--manifest', teams.release('shop')];
  const { transitionHash, mark } = await settled();
  await succeeds(teams.run('alice', ...approve, '--previous', transitionHash));
  await succeeds(teams.run('alice', ...approve, '--revoke'));
  expect((await client.getPending()).changes).toEqual([]);
  expect((await teams.run('bob', ...approve, '--revoke')).stderr).toContain('withdraw each');
  await succeeds(teams.run('bob', ...approve, '--previous', transitionHash));
  await succeeds(teams.run('carol', ...approve));
  expect((await settled()).mark.generation).toBe(mark.generation + 1);
});

it('lets two of three owners remove a deployer that submits in a loop', async () => {
  const removal = await teams.request(client, DEPLOYERS_SCOPE, 'alice', ({ deployers }) => ({
    deployers: { blog: deployers?.['blog'] },
  }));
  const release = async () => await client.setManifest(await teams.request(client, 'shop'));
  await release();
  const loop = (async () => {
    for (;;) await release();
  })().catch((error: unknown) => error);
  const action = { kind: 'manifest', manifest: removal.manifest } as const;
  const { proposal } = await client.approve({ ...removal, action });
  await succeeds(teams.run('bob', 'approve', '--proposal', proposal));
  expect(JSON.stringify(await loop)).toMatch(/CONFLICT|APPROVAL_UNKNOWN_OWNER/);
  await expect(release()).rejects.toMatchObject({ code: 'CLIENT_REQUEST_REFUSED' });
  await succeeds(runWitan('verify', ...test.current.options));
});

it('removes an application with its deployers, who wait for that proposal', async () => {
  const release = await teams.request(client, 'blog', 'blog', () => ({}));
  const remove = ['application', 'remove', 'blog', '--propose'];
  expect((await teams.run('alice', ...remove)).code).toBe(6);
  const held: unknown = await client.setManifest(release).catch((error: unknown) => error);
  expect(JSON.stringify(held)).toContain('DEPLOYERS_ON_HOLD');
  await succeeds(teams.run('bob', ...remove));
  const { deployers, workloads } = (await settled()).manifest;
  expect([deployers.has('blog'), workloads.has('blog')]).toEqual([false, false]);
});
