/** Every reader of a user's text file accepts it however it was saved. */
import { readFile, writeFile } from 'node:fs/promises';
import { normalizeTextFile } from '@witan/core';
import { describe, expect, it } from 'vitest';
import { readApprovals } from '../src/checks/given-approvals.ts';
import { decodeContent } from '../src/evidence/encoding.ts';
import { readExpectedValues } from '../src/evidence/expected-values.ts';
import { readOwnership } from '../src/manifests/ownership.ts';
import { readServices } from '../src/installation/services.ts';
import { readSimulatedKeys } from '../src/workspace/simulated-keys.ts';
import { readShares } from '../src/shares/given-shares.ts';
import { useClusterDesk } from './support/cluster-desk.ts';
import { MAILED, RESAVED } from './support/resaved.ts';
import { surroundings } from './support/surroundings.ts';
import { readManifest } from '../src/manifests/manifest-file.ts';

const test = useClusterDesk();

type Reader = (path: string) => Promise<unknown>;

/** Checks that `read` gives the same result for every variant of a file. */
async function expectSame(name: string, changes: typeof RESAVED, read: Reader): Promise<void> {
  const path = test.desk.path(name);
  const text = await readFile(path, 'utf8');
  const expected = await read(path);
  for (const [change, apply] of Object.entries(changes)) {
    await writeFile(path, apply(text));
    await expect(read(path), `${name} with ${change}`).resolves.toEqual(expected);
  }
  await writeFile(path, text);
}

async function shareIn(path: string, key = test.desk.path('alice.key.pem')): Promise<unknown> {
  const [share] = (await readShares(surroundings({}).context, [path], [key])).shares;
  return { ...share, value: share?.value.expose() };
}

/** Writes `approval`, `shares/alice.share.jwe` and the decrypted `alice.share`. */
async function writeShares(): Promise<void> {
  const { desk, fixture } = test;
  const publicKey = fixture.alice.pair.publicKeyPem;
  await desk.write('alice.pub.pem', publicKey);
  const owners = [{ name: 'alice', publicKey, roles: ['update', 'recovery'] }];
  const json = JSON.stringify(fixture.manifestJson({ owners, recoveryThreshold: 1 }), null, 2);
  const key = desk.path('alice.key.pem');
  const set = ['--manifest', await desk.write('manifest.json', json), '--owner-key', key];
  const jwe = desk.path('shares/alice.share.jwe');
  for (const argv of [
    [
      'approve',
      ...set.slice(0, 2),
      '--key',
      key,
      '--out',
      desk.path('approval'),
      ...test.endpoints(),
    ],
    ['set', ...set, '--shares', desk.path('shares'), ...test.endpoints()],
    ['share', 'open', '--share', jwe, '--key', key, '--out', desk.path('alice.share')],
  ]) {
    const { code, stderr } = await desk.witan(argv);
    expect(code, stderr).toBe(0);
  }
}

describe('a file that was saved again or mailed', () => {
  it('has the same content', async () => {
    const { desk } = test;
    await writeShares();
    const anyhow = { ...RESAVED, ...MAILED };
    await expectSame('shares/alice.share.jwe', anyhow, shareIn);
    await expectSame('alice.share', anyhow, shareIn);
    await expectSame('approval', anyhow, (path) => readApprovals([path]));
    const jwe = desk.path('shares/alice.share.jwe');
    await expectSame('shares/alice.share.jwe', MAILED, (path) =>
      desk.witan(['share', 'verify', '--share', desk.path('alice.share'), '--jwe', path]),
    );
    await expectSame('alice.key.pem', RESAVED, (key) => shareIn(jwe, key));
    await expectSame('alice.pub.pem', RESAVED, (path) =>
      readOwnership({ owner: [path], shares: true }, undefined),
    );
    await expectSame(
      'manifest.json',
      RESAVED,
      async (path) => (await readManifest(path)).workloads,
    );
    await expectSame('manifest.json', RESAVED, readExpectedValues);
    await desk.write('keys.json', '{\n"data": { "root.pem": "a2V5" }\n}\n');
    await expectSame('keys.json', RESAVED, readSimulatedKeys);
    await desk.write('settings.json', { 'cdh.toml': '\uFEFFa = 1\r\n' });
    await expectSame('settings.json', RESAVED, readServices);
    await desk.write('report.hex', `${'0123456789abcdef'.repeat(4)}\n`.repeat(2));
    await expectSame('report.hex', RESAVED, async (path) => decodeContent(await readFile(path)));
  });

  it('is refused if it is a share and a character has changed', async () => {
    const { desk } = test;
    await writeShares();
    const jwe = (await desk.read('shares/alice.share.jwe')).trim();
    const alphabet = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
    const changed = (at: number): string =>
      jwe.slice(0, at) + alphabet.charAt(alphabet.indexOf(jwe.charAt(at)) ^ 1) + jwe.slice(at + 1);
    for (const text of [changed(jwe.length - 1), changed(jwe.length - 50), jwe.slice(0, -4)]) {
      const refusal = shareIn(await desk.write('altered.jwe', text));
      await expect(refusal).rejects.toThrow('its content has been altered');
    }
    const pem = await desk.read('alice.share');
    for (const text of [pem + pem, pem.replace(/\n.{4}/, '\n'), pem.replace('\n', '\n?')]) {
      const refusal = shareIn(await desk.write('altered.share', text));
      await expect(refusal).rejects.toMatchObject({ code: 'KEYS_SHARE_MALFORMED' });
    }
  });
});

it('leaves binary data and plain UTF-8 as they are', () => {
  const signature = Uint8Array.from({ length: 64 }, (_, at) => [0xff, 0xfe][at] ?? 0x41 + at);
  for (const bytes of [signature, Uint8Array.of(2, 0, 0, 0), Buffer.from('{}\r\n')]) {
    expect(normalizeTextFile(bytes)).toBe(bytes);
  }
});
