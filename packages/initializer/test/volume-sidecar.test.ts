/** The volume sidecar's program, without the kernel's part. */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { PodClient } from '@witan/client';
import { expect, it, vi } from 'vitest';
import { runSidecar } from '../src/volumes/sidecar.ts';
import { bind, directory, initialize, output, setManifest } from './support/pod.ts';

vi.mock('../src/volumes/device-mapper.ts', () => ({ requireDeviceMapper: async () => {} }));
vi.mock('../src/volumes/sidecar.ts', () => ({ runSidecar: vi.fn<typeof runSidecar>() }));

it.each(['--renew', '--renew-only'])('serves existing credentials with %s', async (flag) => {
  await setManifest();
  await initialize();
  const claims = [{ name: 'data', uid: 0, gid: 0, mounts: [{ name: 'all', subPath: '' }] }];
  const rootCertificatePem = String(await output('ca.pem'));
  await bind({ rootCertificatePem }, { volumes: { ordinals: false, claims } });
  let files: readonly string[] = [];
  vi.mocked(runSidecar).mockImplementation(async () => {
    files = await readdir(directory);
    return 'stopped';
  });

  const env = {
    WITAN_WORKLOAD_API: join(directory, 'api.sock'),
    WITAN_READY_FILE: join(directory, 'ready'),
  };
  expect(await initialize(['--volumes', flag], { env })).toEqual({ code: 0, stderr: '' });
  expect(files).toEqual(expect.arrayContaining(['api.sock', 'ready']));
  expect(await readdir(directory)).not.toContain('ready');
});

it('attests once for all of its checks', async () => {
  const claims = [{ name: 'data', uid: 0, gid: 0, mounts: [{ name: 'all', subPath: '' }] }];
  await setManifest();
  await initialize();
  const rootCertificatePem = String(await output('ca.pem'));
  await bind({ rootCertificatePem }, { volumes: { ordinals: false, claims } });
  await setManifest();
  vi.mocked(runSidecar).mockImplementation(async ({ withCoordinator, signal }) => {
    for (let check = 0; check < 3; check += 1)
      await withCoordinator(signal, async (one) => void (await (one as PodClient).getTrust()));
    return 'stopped';
  });
  const { code, stderr } = await initialize(['--volumes']);
  expect([code, stderr.match(/: attested /g)?.length]).toEqual([0, 1]);
});
