import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { clusterId, epoch, generation, sha256Hex } from '@witan/core';
import { expect, it, onTestFinished } from 'vitest';
import { OwnCluster } from '../src/shared/own-cluster.ts';

it('lets no container replace the files of a newer state, however slow it is (I15)', async () => {
  const outputDirectory = await mkdtemp(join(tmpdir(), 'witan-output-'));
  onTestFinished(() => rm(outputDirectory, { recursive: true }));
  const written: number[] = [];
  const write = (inEpoch: number, commitIndex: number, first?: () => Promise<void>) => {
    const container = new OwnCluster({}, { outputDirectory, floorDirectory: '' });
    const state = { generation: generation(1), transitionHash: sha256Hex('c'.repeat(64)) };
    const cluster = { clusterId: clusterId('a'.repeat(64)), epoch: epoch(inEpoch) };
    container.remember({ floor: { ...cluster, ...state, commitIndex } });
    return container.writeIfNewest(async () => {
      await first?.();
      written.push(commitIndex);
    });
  };
  let newer: Promise<void> | undefined;
  await write(1, 5, async () => {
    newer = write(1, 6);
    await Promise.race([newer, sleep(200)]);
  });
  await newer;
  await expect(write(1, 5)).rejects.toMatchObject({ code: 'CLIENT_BELOW_FLOOR' });
  // After an accepted loss, the index may be lower.
  await write(2, 3);
  await expect(write(1, 7)).rejects.toMatchObject({ code: 'CLIENT_BELOW_FLOOR' });
  expect(written).toEqual([5, 6, 3]);
});
