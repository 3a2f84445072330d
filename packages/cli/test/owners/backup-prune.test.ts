/** `witan backup save --keep` deletes only older backups of the same cluster. */
import { generateKeyPairSync, sign } from 'node:crypto';
import { readdir, writeFile } from 'node:fs/promises';
import { expect, it, onTestFinished } from 'vitest';
import { clusterId, epoch, generation, unixMillis } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { backupPrefix, NO_TRANSITION } from '@witan/manifest';
import { parseKeep, pruneBackups } from '../../src/commands/backup/prune.ts';
import { Desk } from '../support/desk.ts';

const [OURS, LOST] = ['ab'.repeat(32), 'cd'.repeat(32)];

function backup(cluster: string, timeMs: number, commitIndex = 9, inEpoch = 1): Uint8Array {
  const { privateKey: key, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const position = { epoch: epoch(inEpoch), commitIndex, generation: generation(1) };
  const header = {
    floor: { clusterId: clusterId(cluster), ...position, transitionHash: NO_TRANSITION },
    term: 2,
    timeMs: unixMillis(timeMs),
    slots: [],
    recoveryHeader: new Uint8Array(),
    historyPublicKey: publicKey.export({ type: 'spki', format: 'der' }),
    stateBytes: 0,
    stateSha256: nodeCrypto.hash('sha256', new Uint8Array()),
  };
  return backupPrefix(header, (data) => sign('sha256', data, { key, dsaEncoding: 'ieee-p1363' }));
}

it("keeps the saved one, the newest others, and all that are not this cluster's", async () => {
  const desk = await Desk.open();
  onTestFinished(() => desk.close());
  const kept = {
    'saved.backup': backup(OURS, 1),
    'b.backup': backup(OURS, 9),
    'given-up.backup': backup(OURS, 2, 9, 3),
    'lost.backup': backup(LOST, 2),
    'text.backup': 'text',
    'archive.bin': backup(OURS, 2),
  };
  const files = {
    ...kept,
    'a.backup': backup(OURS, 8),
    'clock-was-ahead.backup': backup(OURS, 99, 8),
  };
  for (const [name, content] of Object.entries(files)) await writeFile(desk.path(name), content);
  await pruneBackups(desk.path('saved.backup'), OURS, parseKeep('2'));
  const left = (await readdir(desk.directory)).filter((name) => name in files);
  expect(left.toSorted()).toEqual(Object.keys(kept).toSorted());
});

it.each(['0', '-1', '1.5', 'all'])('refuses to keep %s', (text) => {
  expect(() => parseKeep(text)).toThrow(expect.objectContaining({ code: 'CLI_USAGE' }) as Error);
});
