/** The parser of backup files, for `npm run fuzz`. */
import { generateKeyPairSync, sign } from 'node:crypto';
import { bytesEqual, clusterId, epoch, generation, slotName, unixMillis, utf8 } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { backupPrefix, NO_TRANSITION, readBackup } from '@witan/manifest';
import type { Target } from './client/targets.ts';

export function backupTargets(): readonly Target[] {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const state = utf8('sealed state');
  const position = { epoch: epoch(1), commitIndex: 9, generation: generation(1) };
  const header = {
    floor: { clusterId: clusterId('ab'.repeat(32)), ...position, transitionHash: NO_TRANSITION },
    term: 2,
    timeMs: unixMillis(1),
    slots: [slotName('witan-0')],
    recoveryHeader: utf8('shares'),
    historyPublicKey: publicKey.export({ type: 'spki', format: 'der' }),
    stateBytes: state.byteLength,
    stateSha256: nodeCrypto.hash('sha256', state),
  };
  const signer = { key: privateKey, dsaEncoding: 'ieee-p1363' } as const;
  const file = Buffer.concat([backupPrefix(header, (data) => sign('sha256', data, signer)), state]);
  const run = (bytes: Uint8Array): string | undefined => {
    readBackup(bytes, nodeCrypto);
    return bytesEqual(bytes, file) ? undefined : 'accepted a modified backup';
  };
  return [{ name: 'readBackup', seeds: [file], errors: ['ManifestError'], run }];
}
