/** Deleting the data of a removed application, with a real Coordinator. */
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { parseReferenceValues } from '@witan/attestation';
import { createClient } from '@witan/client';
import { makeHardware, type Launch } from '@witan/client/testing';
import { toHex, utf8 } from '@witan/core';
import { clientOf, coordinatorValues } from '@witan/devcluster';
import { nodeCrypto as crypto } from '@witan/keys';
import { approvalBytes, parseManifest } from '@witan/manifest';
import { applicationsOf, revisionOf } from '@witan/state-machine/testing';
import { expect, it, onTestFinished } from 'vitest';
import { approveWith, ownersOf } from '../../../packages/cli/src/checks/owner-keys.ts';
import type { CommandContext } from '../../../packages/cli/src/context.ts';
import { openSigners } from '../../../packages/cli/src/owner-keys/signer.ts';
import { runWitan, useDeployment } from '../../support/deployment.ts';

const test = useDeployment({ slotCount: 1, operators: true, recoveryOwners: { bob: 'p384' } });
const hardware = makeHardware();
const launch = (byte: string): Launch => ({
  measurement: 'd1'.repeat(48),
  hostData: byte.repeat(32),
});
const keyFiles = (): string[] => {
  const { ownerKeyFile } = test.current;
  return [ownerKeyFile, join(dirname(ownerKeyFile), 'bob.key.pem')];
};
const both = (): string[] => keyFiles().flatMap((file) => ['--owner-key', file]);
const ITEMS = ['secret/held', 'volume/db/data/0', 'transit-key/vault/unseal'];
let version = 0;

async function must(...argv: readonly string[]): Promise<Record<string, unknown>> {
  const { code, stdout, stderr } = await runWitan(...argv, ...test.current.options, '--json');
  expect(code, stdout + stderr).toBe(0);
  return JSON.parse(stdout) as Record<string, unknown>;
}

const unused = async (): Promise<unknown> => (await must('purge', '*'))['items'];

/** Installs the application `preview`, and makes two owners necessary. */
async function install(): Promise<void> {
  const base = JSON.parse(await readFile(test.current.manifestFile, 'utf8')) as {
    workloads: Record<string, object>;
    owners: { roles: string[] }[];
  };
  for (const owner of base.owners) owner.roles = ['update', 'recovery'];
  const workload = (byte: string) => ({
    application: 'preview',
    referenceValues: [hardware.referenceValues(launch(byte))],
  });
  const workloads = {
    orders: { ...base.workloads['orders'], importedSecrets: ['shared'] },
    db: { ...workload('01'), encryptedVolumes: ['data'], importedSecrets: ['by-hand'] },
    vault: { ...workload('02'), transitKeys: ['unseal'] },
  };
  version += 1;
  const attachments = revisionOf('preview', {
    secrets: { held: [version, 'a'], shared: [version, 'b'] },
  });
  const document = {
    ...base,
    updateThreshold: 2,
    workloads,
    applications: applicationsOf([attachments]),
  };
  const manifest = parseManifest(utf8(JSON.stringify(document)), { parseReferenceValues, crypto });
  const client = await clientOf(test.current.cluster);
  onTestFinished(() => client.close());
  const now = await client.getDeployment();
  if (now.kind !== 'settled') throw new Error('the cluster has a manifest');
  const files = keyFiles().slice(0, now.manifest.updateThreshold);
  const keys = ownersOf(
    await openSigners({ pinned: {} } as CommandContext, files),
    now.manifest,
    {},
  );
  const place = { clusterId: now.clusterId, previousTransition: now.transitionHash };
  const approvals = await approveWith(
    keys,
    approvalBytes({ ...place, manifestDigest: manifest.digest }),
  );
  await client.setManifest({ ...place, manifest, approvals, attachments });
  await must('secret', 'list');
}

/** Creates the volume. @returns the transit key */
async function startPods(): Promise<string> {
  const { cluster } = test.current;
  const options = { endpoints: cluster.endpoints, coordinators: await coordinatorValues(cluster) };
  const pod = (byte: string) => {
    const client = createClient({ ...options, prover: hardware.prover(launch(byte)) });
    onTestFinished(() => client.close());
    return client;
  };
  await pod('01').openVolume({ volume: 'data', ordinal: 0, token: randomBytes(32), labels: [] });
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const { transitKeys } = await pod('02').issueCredentials({ privateKey });
  return toHex(transitKeys.get('unseal')?.expose() ?? expect.fail());
}

it('deletes data only with --delete-data, and derives no deleted key again (I16)', async () => {
  await install();
  const first = await startPods();
  await must('application', 'remove', 'preview', '--yes', ...both());
  await must('purge', '*', ...both());
  expect(await unused()).toEqual(ITEMS);
  await install();
  expect(await startPods()).toBe(first);
  const file = join(test.directory, 'value');
  await writeFile(file, 'value');
  await must('secret', 'set', 'by-hand', '--from-file', file, ...both());
  await must('application', 'remove', 'preview', '--yes', '--delete-data', ...both());
  expect(await unused()).toEqual(['secret/by-hand']);
  expect((await must('secret', 'list'))['secrets']).toMatchObject([
    { name: 'by-hand', state: 'set' },
    { name: 'held', state: 'deleted' },
    { name: 'shared', state: 'set' },
  ]);
  await install();
  expect(await startPods()).not.toBe(first);
});

it('purges what a pattern selects, once enough owners have approved', async () => {
  const [alice = '', bob = ''] = keyFiles();
  await must('application', 'remove', 'preview', '--yes', ...both());
  const { proposal } = await must(
    'purge',
    'secret/*',
    '--delete-data',
    '--propose',
    '--owner-key',
    alice,
  );
  expect((await must('approvals'))['changes']).toMatchObject([{ kind: 'purge' }]);
  expect(await unused()).toHaveLength(4);
  await must('approve', '--proposal', String(proposal), '--key', bob);
  expect(await unused()).toEqual(ITEMS.slice(1));
});

it('reports each limit in the metrics, the status and the manual', async () => {
  const { operators = '' } = test.current.cluster.slot('witan-0');
  const metrics = await (await fetch(`http://${operators}/metrics`)).text();
  expect(metrics).toContain('witan_limit_used{resource="transit_keys"} 1\n');
  const page = await readFile(new URL('../../../docs/operate/limits.md', import.meta.url), 'utf8');
  const replicas = (await must('status'))['replicas'] as {
    limits: { name: string; limit: number }[];
  }[];
  expect(replicas[0]?.limits.at(-1)?.name).toBe('watches');
  for (const { name, limit } of replicas[0]?.limits ?? []) {
    expect(metrics).toContain(`witan_limit_max{resource="${name}"} ${limit}\n`);
    expect(page).toContain(`\`${name}\``);
  }
  const { stdout } = await runWitan('doctor', ...test.current.options);
  expect(stdout).toMatch(/limits.* is at \d+%/);
});
