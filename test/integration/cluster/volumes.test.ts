/**
 * Coordinators whose sealed state is on block devices without a file system: the cluster loses
 * every process, and owners open it again with their shares and what the devices hold.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  allServe,
  statusesOf,
  waitForStatuses,
  waitUntilServing,
  type Deployment,
} from '@witan/devcluster';
import { makeVolume, type TestVolume } from '@witan/journal/testing';
import { deploy, runWitan } from '../../support/deployment.ts';

const SLOTS = ['witan-0', 'witan-1', 'witan-2'];
const VOLUME_BYTES = 256 * 1024 * 1024;

let directory = '';
let deployment: Deployment;
const volumes: TestVolume[] = [];

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'witan-volumes-'));
  for (const slot of SLOTS) {
    // Where the development cluster would make a directory.
    volumes.push(makeVolume(join(directory, 'cluster/slots', slot, 'data'), VOLUME_BYTES));
  }
  deployment = await deploy(directory, {
    recoveryOwners: { bob: 'p384', carol: 'rsa3072' },
  });
});

afterAll(async () => {
  await deployment.cluster.shutdown();
  for (const volume of volumes) volume.remove();
  await rm(directory, { recursive: true, force: true });
});

async function handIn(owner: string, slot: number, shares: string): Promise<void> {
  const { cluster, options, ownerKeyFile } = deployment;
  const key = join(dirname(ownerKeyFile), `${owner}.key.pem`);
  const share = ['--share', join(shares, `${owner}.share.jwe`), '--key', key];
  const endpoint = ['--endpoint', cluster.endpoints[slot] ?? ''];
  const ran = await runWitan('recover', ...share, ...endpoint, ...options.slice(2), '--wait', '0');
  expect([0, 6], ran.stderr).toContain(ran.code);
}

describe('a cluster on block devices', () => {
  it('recovers from the loss of every process with shares (I4, I7, I8)', async () => {
    const { cluster, options, manifestFile } = deployment;
    const [before] = await statusesOf(cluster);
    const shares = join(directory, 'config', 'shares', before?.clusterId ?? '');
    for (const slot of SLOTS) await cluster.killSlot(slot);
    for (const slot of SLOTS) await cluster.startSlot(slot);
    await waitForStatuses(cluster, 'all know what their devices hold', (all) =>
      all.every(
        ({ phase, recovery }) => phase === 'sealed' && (recovery?.shares.threshold ?? 0) > 0,
      ),
    );
    await handIn('bob', 0, shares);
    await handIn('carol', 1, shares);
    const after = await waitForStatuses(
      cluster,
      'all slots vote in the next epoch',
      (all) => allServe(cluster, all) && all.every(({ epoch }) => epoch >= 2),
    );
    expect(after.map(({ clusterId }) => clusterId)).toEqual(SLOTS.map(() => before?.clusterId));
    // It holds the root certificate to the one that was pinned when the manifest was set.
    const verified = await runWitan('verify', '--manifest', manifestFile, ...options);
    expect(verified.code, verified.stderr).toBe(0);
  });

  it('lets one replica come back on its device while the others serve', async () => {
    const { cluster } = deployment;
    await cluster.killSlot('witan-1');
    await cluster.startSlot('witan-1');
    const all = await waitUntilServing(cluster);
    expect(all).toHaveLength(3);
  });
});
