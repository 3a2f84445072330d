/** Uploads of backups, which anybody can make. */
import { createHash, generateKeyPairSync, sign } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { clusterId, epoch, generation, incarnationId, slotName, unixMillis } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { backupPrefix, NO_TRANSITION, readBackup } from '@witan/manifest';
import type { BackupLog } from '@witan/replica';
import { backupLog } from '../src/recovery/backup-log.ts';
import { backupService } from '../src/services/backup.ts';
import type { ServiceContext } from '../src/services/context.ts';

const self = incarnationId('5e'.repeat(32));
const state = Buffer.from('any bytes, such as the public key of a replica');
const stateSha256 = createHash('sha256').update(state).digest();

/** A backup of `state` under a new key. */
function selfSigned(): Buffer {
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
    recoveryHeader: new Uint8Array(),
    historyPublicKey: publicKey.export({ type: 'spki', format: 'der' }),
    stateBytes: state.length,
    stateSha256,
  };
  const signer = (bytes: Uint8Array): Buffer =>
    sign('sha256', bytes, { key: privateKey, dsaEncoding: 'ieee-p1363' });
  return Buffer.concat([backupPrefix(header, signer), state]);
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

  it('keeps no reference to its messages, which can be padded to any size (I10)', async () => {
    const restored: BackupLog[] = [];
    const replica = {
      checkEmpty: () => undefined,
      peerStatus: () => ({ self: { incarnation: self } }),
      restore: (backup: BackupLog) => restored.push(backup),
    };
    const { methods } = backupService({ replica, crypto: nodeCrypto } as unknown as ServiceContext);
    const upload = methods.find(({ method }) => method.localName === 'restoreBackup');
    async function* requests(): AsyncGenerator<{ chunk: Uint8Array }> {
      const chunk = await Promise.resolve(selfSigned());
      yield { chunk };
      chunk.fill(0);
    }
    const handle = upload?.handle as (all: unknown) => Promise<unknown>;
    await handle(requests());
    expect(restored).toHaveLength(1);
  });
});
