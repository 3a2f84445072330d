/** Uploads of backups, which anybody can make. */
import { createHash, generateKeyPairSync, sign } from 'node:crypto';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { clusterId, epoch, generation, incarnationId, slotName, unixMillis } from '@witan/core';
import { dealShares, encodeShare, nodeCrypto, openShare, seedFromBytes, spkiOf } from '@witan/keys';
import {
  BACKUP_CHUNK_BYTES,
  backupIdOf,
  backupPrefix,
  encodeRecoveryHeader,
  NO_TRANSITION,
  readBackup,
  readBackupHeader,
} from '@witan/manifest';
import type { BackupLog, Replica } from '@witan/replica';
import { capacityFor } from '../../src/capacity.ts';
import { backupLog } from '../../src/recovery/backup-log.ts';
import { PendingRestore } from '../../src/recovery/pending-restore.ts';
import { backupService } from '../../src/services/owner/backup.ts';
import type { ServiceContext } from '../../src/services/context.ts';

const STATE_BYTES_MAX = 512 * 1024 * 1024;
const self = incarnationId('5e'.repeat(32));
const state = Buffer.from('any bytes, such as the public key of a replica');
const stateSha256 = createHash('sha256').update(state).digest();

const owner = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
const [own, other] = [await deal(), await deal()];

async function deal() {
  const header = await dealShares({
    seed: seedFromBytes(new Uint8Array(32).fill(1)),
    clusterId: clusterId('c1'.repeat(32)),
    resharing: 1,
    threshold: 1,
    owners: [spkiOf(owner)],
  });
  const share = await openShare(header.shares[0]?.jwe ?? '', owner);
  return {
    recoveryHeader: encodeRecoveryHeader(header),
    share: encodeShare(share),
  };
}

/** A backup of `state` under a new key. */
function selfSigned(): Buffer {
  return Buffer.concat([prefixOf(state.length, stateSha256), state]);
}

function prefixOf(stateBytes: number, digest: Uint8Array): Uint8Array {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const header = {
    floor: {
      clusterId: clusterId('c1'.repeat(32)),
      epoch: epoch(1),
      commitIndex: 7,
      generation: generation(0),
      transitionHash: NO_TRANSITION,
    },
    term: 1,
    timeMs: unixMillis(0),
    slots: [slotName('witan-0')],
    recoveryHeader: own.recoveryHeader,
    historyPublicKey: publicKey.export({ type: 'spki', format: 'der' }),
    stateBytes,
    stateSha256: digest,
  };
  const signer = (bytes: Uint8Array): Buffer =>
    sign('sha256', bytes, { key: privateKey, dsaEncoding: 'ieee-p1363' });
  return backupPrefix(header, signer);
}

function proofOf(start: Uint8Array): object {
  return { backupId: backupIdOf(readBackupHeader(start, nodeCrypto), nodeCrypto), signatures: [] };
}

function idOf(file: Uint8Array): string {
  return backupLog(readBackup(file, nodeCrypto), self).claim.held.incarnation;
}

describe('an uploaded backup', () => {
  it('cannot take the ID of a replica, which is the SHA-256 of its public key', () => {
    expect(idOf(selfSigned())).not.toBe(stateSha256.toString('hex'));
  });

  it('cannot take the ID of another backup by copying its state', () => {
    expect(idOf(selfSigned())).not.toBe(idOf(selfSigned()));
  });

  /** The service of an empty replica. An upload is `start`, followed by zeros. */
  function emptyReplica(limitBytes = 0, firstOwners?: object, allowed?: string) {
    const restored: BackupLog[] = [];
    const replica = {
      isEmpty: true,
      mayRestore: (): boolean => true,
      peerStatus: () => ({ self: { incarnation: self } }),
      recoveryProgress: (): object | undefined => undefined,
      submitShare: vi.fn<() => number>(() => restored.length),
      restore: (backup: BackupLog) => restored.push(backup),
    };
    const restore = new PendingRestore(
      replica as unknown as Replica,
      firstOwners !== undefined,
      allowed,
    );
    onTestFinished(() => restore.drop());
    const context = {
      replica,
      restore,
      capacity: capacityFor(limitBytes),
      crypto: nodeCrypto,
      firstOwners,
    };
    const { methods } = backupService(context as unknown as ServiceContext);
    const method = methods.find((one) => one.method.localName === 'restoreBackup');
    const handle = method?.handle as (all: unknown) => Promise<unknown>;
    const upload = async (start: Uint8Array, zeros = 0, prove?: typeof proofOf) => {
      const proof = prove?.(start);
      let chunks = 0;
      async function* requests(): AsyncGenerator<object> {
        const chunk = await Promise.resolve(new Uint8Array(BACKUP_CHUNK_BYTES));
        chunk.set(start);
        for (let left = start.length + zeros; left > 0; left -= chunk.length) {
          chunks += 1;
          yield { chunk: chunk.subarray(0, left), proof };
          chunk.fill(0);
        }
      }
      const code = await handle(requests()).then(
        () => 'ok',
        (error: { code: string }) => error.code,
      );
      return { code, chunks };
    };
    return { restored, upload, replica, handle, restore };
  }

  it('keeps no reference to its messages, which can be padded to any size (I10)', async () => {
    const { restored, upload } = emptyReplica();
    await upload(selfSigned(), 0, proofOf);
    expect(restored).toHaveLength(1);
  });

  /** Begins the largest upload. @returns a function that sends another chunk */
  async function stall(handle: (all: unknown) => Promise<unknown>, prove?: typeof proofOf) {
    const [begun, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    async function* requests(): AsyncGenerator<object> {
      const chunk = new Uint8Array(BACKUP_CHUNK_BYTES);
      chunk.set(prefixOf(STATE_BYTES_MAX, stateSha256));
      yield { chunk, proof: prove?.(chunk) };
      begun.resolve();
      await resumed.promise;
      yield { chunk };
    }
    const outcome = handle(requests());
    await Promise.race([begun.promise, outcome]);
    return () => {
      resumed.resolve();
      return outcome;
    };
  }

  it('binds nothing and keeps nobody out without a proof', async () => {
    const { upload, handle, restored } = emptyReplica();
    const resume = await stall(handle);
    expect(await upload(selfSigned())).toMatchObject({ code: 'ok' });
    await expect(resume()).rejects.toMatchObject({ code: 'BACKUP_BUSY' });
    expect(restored).toEqual([]);
    await upload(selfSigned(), 0, proofOf);
    expect(restored).toHaveLength(1);
  });

  it('keeps strangers out with a proof, until the replica has a state (I10)', async () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const { upload, replica, handle } = emptyReplica();
    const resume = await stall(handle, proofOf);
    await vi.advanceTimersByTimeAsync(500_000);
    expect(await upload(selfSigned())).toMatchObject({ code: 'BACKUP_BUSY' });
    replica.isEmpty = false;
    await vi.advanceTimersByTimeAsync(5000);
    // Only one transfer holds memory, so another can begin only if this one has none.
    replica.isEmpty = true;
    expect(await upload(Buffer.alloc(4))).toMatchObject({ code: 'BACKUP_INVALID' });
    replica.isEmpty = false;
    await expect(resume()).rejects.toMatchObject({ code: 'REPLICA_NOT_EMPTY' });
    expect(vi.getTimerCount()).toBe(0);
  });

  it('is refused with the proof of another backup', async () => {
    const { code } = await emptyReplica().upload(selfSigned(), 0, () => proofOf(selfSigned()));
    expect(code).toBe('BACKUP_INVALID');
  });

  it('binds the replica before that gets the first share (I12)', async () => {
    const { upload, restore, restored, replica } = emptyReplica();
    const submit = ({ share }: typeof own) =>
      restore.submitShare({ share, floor: undefined, acceptMissing: [] });
    await upload(selfSigned());
    expect(() => submit(other)).toThrow(/share/);
    expect(restored).toEqual([]);
    submit(own);
    expect(replica.submitShare).toHaveNthReturnedWith(1, 1);
  });

  it.for(['the host', 'a peer'])('needs a signature unless %s names it (I12)', async (who) => {
    const file = selfSigned();
    const allowed = who === 'the host' ? idOf(file) : undefined;
    const { upload, restore, restored, replica } = emptyReplica(0, { owners: [] }, allowed);
    if (who === 'a peer') replica.recoveryProgress = () => ({ best: { incarnation: idOf(file) } });
    for (const prove of [undefined, proofOf, () => proofOf(file)])
      expect((await upload(selfSigned(), 0, prove)).code).toBe('BACKUP_NOT_SIGNED');
    expect(restore.isWaiting).toBe(false);
    await upload(file);
    expect(restored).toHaveLength(1);
  });

  it('is not displaced when a further owner sends it', async () => {
    const file = selfSigned();
    const { upload, handle } = emptyReplica(0, { owners: [] }, idOf(file));
    await upload(file);
    async function* requests(): AsyncGenerator<object> {
      yield { chunk: file, proof: proofOf(file) };
      await upload(selfSigned());
    }
    await expect(handle(requests())).resolves.toEqual({});
  });

  it("has precedence with the host's token, even over a copy of the same file", async () => {
    const file = selfSigned();
    const { upload, handle, restored } = emptyReplica(0, { owners: [] }, `${idOf(file)}:right`);
    const having = (token: string) => (start: Uint8Array) => ({ ...proofOf(start), token });
    const codes = [(await upload(selfSigned(), 0, having('right'))).code];
    async function* requests(): AsyncGenerator<object> {
      yield { chunk: file, proof: having('right')(file) };
      for (const prove of [undefined, having(''), having('wrong')])
        codes.push((await upload(file.subarray(0, -1), 0, prove)).code);
    }
    await handle(requests());
    expect(codes).toEqual(['BACKUP_NOT_SIGNED', 'BACKUP_BUSY', 'BACKUP_BUSY', 'BACKUP_NOT_SIGNED']);
    expect(restored).toHaveLength(1);
  });

  it('names the memory limit that it needs (I10)', async () => {
    await expect(stall(emptyReplica(3 * 2 ** 30).handle)).rejects.toMatchObject({
      code: 'BACKUP_NEEDS_MEMORY',
      fields: { expected: 'a memory limit of 6Gi', found: '3072Mi' },
    });
  });

  it.for([
    ['no header', Buffer.alloc(4), 1],
    ['an endless header', Buffer.alloc(4, 0xff), 512],
    ['more state than its header says', prefixOf(100_000, stateSha256), 2],
    ['a header that announces too much', prefixOf(2 ** 40, stateSha256), 1],
  ] as const)('is refused early with %s (I10)', async ([, start, chunksMax]) => {
    const { code, chunks } = await emptyReplica().upload(start, STATE_BYTES_MAX);
    expect(code).toBe('BACKUP_INVALID');
    expect(chunks).toBeLessThanOrEqual(chunksMax);
  });

  it(
    'is held once, even if it is the largest and is sent again',
    { timeout: 120_000 },
    async () => {
      const hash = createHash('sha256');
      const zeros = Buffer.alloc(BACKUP_CHUNK_BYTES);
      for (let at = 0; at < STATE_BYTES_MAX; at += zeros.length) hash.update(zeros);
      const prefix = prefixOf(STATE_BYTES_MAX, hash.digest());
      const { restored, upload } = emptyReplica();
      const before = process.memoryUsage().arrayBuffers;
      expect(await upload(prefix, STATE_BYTES_MAX, proofOf)).toMatchObject({ code: 'ok' });
      expect(await upload(prefix, STATE_BYTES_MAX)).toMatchObject({ code: 'ok' });
      expect(await upload(prefixOf(STATE_BYTES_MAX, stateSha256), STATE_BYTES_MAX)).toEqual({
        code: 'REPLICA_NOT_EMPTY',
        chunks: 1,
      });
      expect(restored).toHaveLength(1);
      expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(1.2 * STATE_BYTES_MAX);
    },
  );
});
