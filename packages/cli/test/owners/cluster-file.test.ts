/** A machine that has only the file of `witan context export` (I6, I12). */
import { makeOwner, type Owner } from '@witan/client/testing';
import { beforeEach, expect, it } from 'vitest';
import { pinCluster, readClusterFile } from '../../src/trust/cluster-file.ts';
import { useClusterDesk } from '../support/cluster-desk.ts';
import { surroundings } from '../support/surroundings.ts';

const test = useClusterDesk();
let text = '';

async function importOf(content: unknown) {
  const path = await test.desk.write('given.json', content);
  return await test.desk.witan(['context', 'import', path, '--config-dir', test.desk.path('ci')]);
}

beforeEach(async () => {
  await test.set();
  text = (await test.desk.witan(['context', 'export', '--out', '-'])).stdout;
});

it('pins only the cluster of the file, at its floor or later', async () => {
  const file = JSON.parse(text) as { floor: object };
  for (const [content, code] of [
    ['{', 'CLI_FILE_UNREADABLE'],
    [{ ...file, manifest: 'e30=' }, 'CLI_FILE_UNREADABLE'],
    [{ ...file, clusterId: 'a'.repeat(64) }, 'CLIENT_OTHER_CLUSTER'],
    [{ ...file, floor: { ...file.floor, generation: 9, commitIndex: 999 } }, 'CLIENT_BELOW_FLOOR'],
  ] as const)
    expect((await importOf(content)).stderr).toContain(code);
  await expect(test.desk.read('ci/contexts.json')).rejects.toThrow('ENOENT');
  expect(await importOf(`\uFEFF${text.replaceAll('\n', '\r\n')}`)).toMatchObject({ code: 0 });
  expect(await importOf(text)).toMatchObject({ code: 0 });
  await test.desk.witan(['context', 'export', '--out', test.desk.path('alice.key.pem')]);
  expect(await test.desk.read('alice.key.pem')).toContain('PRIVATE KEY');
});

it('follows only the owners to Coordinators that the file lacks', async () => {
  const { fixture, desk } = test;
  const { cluster } = fixture;
  const file = await readClusterFile(await desk.write('cluster.json', text));
  const older = Buffer.from(file.manifest)
    .toString()
    .replaceAll(/"\w{96}"/g, `"${'e'.repeat(96)}"`);
  const manifest = fixture.manifest();
  const { context, notes } = surroundings({});
  const pinAfter = (signer: Owner, claimed = manifest.coordinators): Promise<void> => {
    cluster.append(manifest, [fixture.approve(cluster.clusterId, cluster.head, manifest, signer)]);
    const options = { endpoint: file.endpoints, configDir: desk.path('ci') };
    const stale = { ...file, manifest: Buffer.from(older) };
    return pinCluster(context, options, stale, () => Promise.resolve(claimed));
  };
  await expect(pinAfter(fixture.alice, [])).rejects.toMatchObject({
    code: 'CLI_CLUSTER_FILE_OUTDATED',
  });
  await expect(pinAfter(makeOwner('mallory'))).rejects.toMatchObject({
    code: 'CLIENT_HISTORY_UNAPPROVED',
  });
  await pinAfter(fixture.alice);
  expect(notes.join('')).not.toContain('failed attestation');
  expect(notes.join('')).toContain('witan context export');
  expect(await desk.read(`ci/clusters/${cluster.clusterId}.json`)).toContain('"generation": 4');
});
