/**
 * A cluster whose seed a real Vault of three nodes keeps openable. Every process of the cluster
 * ends, and Vault loses its leader while the replicas open the seed. Skipped, visibly, where
 * `vault` is not installed.
 */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { allServe, waitForStatuses, type Deployment, type DevCluster } from '@witan/devcluster';
import { skipUnless } from '@witan/testkit/needs';
import { deploy } from '../../support/deployment.ts';
import { VaultCluster, hasVault } from '../../support/vault.ts';

/** Two clusters start here, on machines that may do much else. */
const SLOW_MS = 300_000;
const waiting = { timeout: 60_000, interval: 200 };

const needsVault = skipUnless(hasVault, 'vault is not installed');

describe('a Vault of three nodes', needsVault, () => {
  let directory = '';
  let service: VaultCluster;
  let current: Deployment | undefined;

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'witan-vault-cluster-'));
    service = new VaultCluster(directory);
    await service.start();
    service.vault('auth', 'enable', 'approle');
    const role = 'auth/approle/role/witan';
    service.vault('write', role, 'token_policies=witan', 'token_ttl=1h');
    const roleId = service.vault('read', '-field=role_id', `${role}/role-id`);
    const secretIdFile = join(directory, 'secret-id');
    await writeFile(
      secretIdFile,
      service.vault('write', '-f', '-field=secret_id', `${role}/secret-id`),
    );
    const leader = service.leader();
    const standbys = service.nodes.filter((node) => node !== leader);
    current = await deploy(directory, {
      sealing: {
        provider: 'vault-transit',
        // The leader comes last, so that a standby has to send every replica there.
        address: [...standbys, leader].map((node) => node.address),
        certificateAuthorities: service.certificateAuthorities,
        key: 'witan',
        login: { method: 'approle', roleId, secretIdFile },
      },
    });
  }, SLOW_MS);

  afterAll(async () => {
    await current?.cluster.shutdown();
    await service.close();
    await rm(directory, { recursive: true, force: true });
  });

  const clusterOf = (): DevCluster => {
    if (current === undefined) throw new Error('the deployment was started');
    return current.cluster;
  };
  const logs = async (): Promise<readonly string[]> => {
    const { slots, layout } = clusterOf();
    return Promise.all(slots.map(({ slot }) => readFile(layout.log(slot), 'utf8')));
  };

  it('wraps seeds for replicas that its standbys redirect', async () => {
    await vi.waitFor(async () => {
      expect((await logs()).every((log) => log.includes('"seed wrapped"'))).toBe(true);
    }, waiting);
    const standbys = service.nodes.filter((node) => node !== service.leader());
    expect(standbys.flatMap((node) => node.answers)).toContain('307 /v1/auth/approle/login');
    expect(service.leader().answers).toContain('200 /v1/transit/encrypt/witan');
  });

  it(
    'opens the cluster although its leader ends meanwhile',
    async () => {
      const cluster = clusterOf();
      for (const { slot } of cluster.slots) await cluster.killSlot(slot);
      const leader = service.leader();
      const before = leader.answers.length;
      for (const { slot } of cluster.slots) await cluster.startSlot(slot);
      await vi.waitFor(() => {
        expect(leader.answers.length).toBeGreaterThan(before);
      }, waiting);
      await leader.kill();
      await waitForStatuses(
        cluster,
        'all slots vote in epoch 2',
        (all) => allServe(cluster, all) && all.every(({ epoch }) => epoch === 2),
        90_000,
      );
      const next = await vi.waitFor(() => service.leader(), waiting);
      expect(next).not.toBe(leader);
      await vi.waitFor(async () => {
        expect((await logs()).every((log) => log.split('"seed wrapped"').length > 2)).toBe(true);
      }, waiting);
    },
    SLOW_MS,
  );
});
