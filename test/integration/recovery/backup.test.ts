/** Backup and restore with real Coordinators; two of three owners can recover. */
import assert from 'node:assert/strict';
import { generateKeyPairSync, sign } from 'node:crypto';
import { cp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { beforeAll, describe, expect, it } from 'vitest';
import { clientOf, waitUntilServing } from '@witan/devcluster';
import { nodeCrypto } from '@witan/keys';
import { backupPrefix, readBackup } from '@witan/manifest';
import { runWitan, useDeployment } from '../../support/deployment.ts';
import { recoverySteps } from '../../support/recovery.ts';

const test = useDeployment({ recoveryOwners: { bob: 'p384', carol: 'p256' } });
const { path, key, witan, pod, setManifestAgain, phase } = recoverySteps(test);

function restore(config: string, ...argv: readonly string[]): ReturnType<typeof runWitan> {
  return witan(config, 'backup', 'restore', path('shop.backup'), '--accept-loss', ...argv);
}

function verifyFile(name: string, ...argv: readonly string[]): ReturnType<typeof runWitan> {
  return runWitan('backup', 'verify', path(name), '--config-dir', path('config'), ...argv);
}

/** Replaces the cluster with a new installation on empty disks. */
async function reinstall(): Promise<void> {
  const { cluster } = test.current;
  const slots = cluster.slots.map(({ slot }) => slot);
  for (const slot of slots) await cluster.killSlot(slot);
  for (const slot of slots) {
    await rm(path('cluster', 'slots', slot, 'data'), { recursive: true });
    await cluster.startSlot(slot);
  }
  await phase('founded');
}

let backup: Buffer;
let before: readonly string[];

beforeAll(async () => {
  const saved = await witan('config', 'backup', 'save', path('shop.backup'), '--json');
  assert.equal(saved.code, 0, saved.stderr);
  backup = await readFile(path('shop.backup'));
  // Both the owner and the pod then see more than the backup has.
  await setManifestAgain();
  ({ files: before } = await pod('before'));
  assert.equal((await witan('config', 'verify')).code, 0);
  assert.equal((await witan('config', 'backup', 'save', path('other.backup'))).code, 0);
  await cp(path('config'), path('auditor'), { recursive: true });
});

describe('a backup', () => {
  it('is verified offline, contains no plaintext, and is never overwritten (I4)', async () => {
    const verified = await verifyFile('shop.backup', ...key('bob'), '--json');
    expect(JSON.parse(verified.stdout)).toMatchObject({
      generation: 1,
      threshold: 2,
      sharesDecrypted: 1,
    });
    expect(backup.includes('orders')).toBe(false);
    const again = await witan('config', 'backup', 'save', path('shop.backup'));
    expect(again.stderr).toContain('CLI_FILE_EXISTS');
  });

  it('is asked for until one with the current secrets is stored', async () => {
    const doctor = async (): Promise<string> => (await witan('config', 'doctor')).stdout;
    expect(await doctor()).toMatch(/ok +backup +127\.0\.0\.1 reported a backup/);
    const client = await clientOf(test.current.cluster);
    const outdated = await client.saveBackup();
    await writeFile(path('value'), 'a value');
    const value = ['--from-file', path('value'), '--owner-key', test.current.ownerKeyFile];
    expect((await witan('config', 'secret', 'set', 'new', ...value)).code).toBe(0);
    await client.confirmBackup(outdated);
    await client.saveBackup();
    client.close();
    expect((await witan('config', 'backup', 'save', path('value', 'unwritable'))).code).not.toBe(0);
    expect(await doctor()).toMatch(/warning +backup.*\n.*witan backup schedule/);
    // As the scheduled job, which has verified nothing before.
    const trust = ['--reference-values', test.current.manifestFile];
    await witan('job', 'backup', 'save', path('current.backup'), ...trust);
    expect(await doctor()).toMatch(/ok +backup/);
  });

  it('is not restored over a running cluster, even by a client that does not check', async () => {
    expect((await restore('config', ...key('bob'))).stderr).toContain('CLI_RESTORE_TARGET_IN_USE');
    const client = await clientOf(test.current.cluster);
    await expect(client.restoreBackup(backup)).rejects.toMatchObject({
      fields: { remoteCode: 'REPLICA_NOT_EMPTY' },
    });
    client.close();
  });

  it('changes nothing if it is truncated, altered, foreign or not accepted', async () => {
    await reinstall();
    await writeFile(path('short.backup'), backup.subarray(0, -1));
    const short = await witan('config', 'backup', 'restore', path('short.backup'), '--accept-loss');
    expect([short.code, short.stderr.includes('BACKUP_INVALID')]).toEqual([3, true]);
    const client = await clientOf(test.current.cluster);
    await expect(
      client.restoreBackup(backup.with(-1, backup.at(-1) === 0 ? 1 : 0)),
    ).rejects.toMatchObject({ fields: { remoteCode: 'BACKUP_INVALID' } });
    client.close();
    await writeFile(path('forged.backup'), resigned(backup));
    expect((await verifyFile('forged.backup')).stderr).toContain('CLI_BACKUP_FOREIGN');
    const unasked = await witan('config', 'backup', 'restore', path('shop.backup'), ...key('bob'));
    expect(unasked.stderr).toMatch(/returns to generation 1[^]*CLI_LOSS_NOT_ACCEPTED/);
    const [one = ''] = test.current.cluster.endpoints;
    const argv = ['backup', 'restore', path('shop.backup'), '--accept-loss', ...key('bob')];
    const partial = await runWitan(...argv, '--endpoint', one, '--config-dir', path('config'));
    expect(partial.stderr).toContain('CLI_RESTORE_SLOTS_MISSING');
    await phase('founded');
  });

  it('is restored once a threshold of owners accepts the loss (I6, I7, I8)', async () => {
    // Another backup of this cluster gives way, and cannot displace an owner's.
    const [stranger, other] = [
      await clientOf(test.current.cluster),
      await readFile(path('other.backup')),
    ];
    await stranger.restoreBackup(other);
    expect((await restore('config', ...key('bob'), '--wait', '0')).code).toBe(6);
    await expect(stranger.restoreBackup(other)).rejects.toMatchObject({
      fields: { remoteCode: 'REPLICA_NOT_EMPTY' },
    });
    stranger.close();
    // Enough shares, but only one owner has accepted the loss.
    const [cluster = ''] = await readdir(path('config', 'shares'));
    const share = ['--share', path('config', 'shares', cluster, 'carol.share.jwe')];
    const plain = await witan('config', 'recover', ...share, ...key('carol'));
    expect(plain.code).toBe(6);
    expect(plain.stdout).toMatch(/--accept-missing after-1-\d+-[0-9a-f]{32}\./);
    const restored = await restore('config', ...key('carol'), '--json');
    expect(JSON.parse(restored.stdout), restored.stderr).toMatchObject({ epoch: 2, generation: 1 });
    const { cluster: running } = test.current;
    await waitUntilServing(running);

    // A machine that took no part, and has verified the lost generation.
    const verified = await witan('auditor', 'verify');
    expect(verified.code, verified.stdout).toBe(0);
    expect(verified.stdout).toContain('OWNERS GAVE UP ALL CHANGES after generation 1');
    expect((await witan('auditor', 'history')).stdout).toContain('newer-state');
    expect(before.length).toBeGreaterThan(1);
    expect(await pod('after')).toEqual({ code: 0, files: before });
    await setManifestAgain();
    expect((await witan('auditor', 'verify')).code).toBe(0);
  });

  it('cannot roll clients back a second time within one epoch (I6)', async () => {
    await reinstall();
    const trust = ['--manifest', test.current.manifestFile, '--no-floor'];
    const again = await restore('stranger', ...key('alice'), ...key('bob'), ...trust, '--json');
    expect(JSON.parse(again.stdout), again.stderr).toMatchObject({ epoch: 2 });
    expect((await witan('auditor', 'verify')).code).toBe(3);
  });
});

/** The same backup under another history key. */
function resigned(file: Uint8Array): Buffer {
  const { header, state } = readBackup(file, nodeCrypto);
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const historyPublicKey = publicKey.export({ type: 'spki', format: 'der' });
  const prefix = backupPrefix({ ...header, historyPublicKey }, (bytes) =>
    sign('sha256', bytes, { key: privateKey, dsaEncoding: 'ieee-p1363' }),
  );
  return Buffer.concat([prefix, state]);
}
