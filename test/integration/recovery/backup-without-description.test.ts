/** A backup of version 0.2.0 does not name its root CA, so only its time shows a rotation. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import type * as Cli from '@witan/cli';
import { skipUnless } from '@witan/testkit/needs';
import { runWitan, useDeployment } from '../../support/deployment.ts';
import { recoverySteps } from '../../support/recovery.ts';
import { hasCommit, unpackRelease } from '../../support/release.ts';

const RELEASE = 'ebf716f9';
const needsHistory = skipUnless(await hasCommit(RELEASE), 'this clone lacks the release commit');
const test = useDeployment({ slotCount: 1 });
const { path, key, witan } = recoverySteps(test);

async function saveWithRelease(name: string): Promise<void> {
  const { run } = (await import(path('release/packages/cli/src/index.ts'))) as typeof Cli;
  const { cluster, manifestFile } = test.current;
  const target = ['--endpoint', cluster.endpoints.join(), '--manifest', manifestFile];
  const argv = ['backup', 'save', path(name), ...target, '--config-dir', path(`${name}-config`)];
  const output = vi.fn<(text: string) => void>();
  const code = await run({ argv, env: {}, stdout: output, stderr: output });
  expect(code, output.mock.calls.join('')).toBe(0);
}

function verify(name: string): ReturnType<typeof runWitan> {
  return runWitan('backup', 'verify', path(name), '--config-dir', path('config'));
}

it('is refused only if it is older than the root CA', needsHistory, async () => {
  await unpackRelease(RELEASE, path('release'));
  await saveWithRelease('before');
  // Certificates state their times in whole seconds.
  await sleep(1_000);
  const owner = ['--owner-key', test.current.ownerKeyFile];
  for (const step of [['prepare'], ['activate', '--force']]) {
    expect(await witan('config', 'rotate', 'root', ...step, ...owner)).toMatchObject({ code: 0 });
  }
  expect(await witan('config', 'verify')).toMatchObject({ code: 0 });
  await saveWithRelease('after');

  expect(await verify('after')).toMatchObject({ code: 0 });
  const restore = ['backup', 'restore', path('before'), ...key('alice'), '--accept-loss'];
  for (const { code, stderr } of [await verify('before'), await witan('config', ...restore)]) {
    expect([code, stderr]).toEqual([3, expect.stringContaining('CLI_BACKUP_ROOT_OUTDATED')]);
  }
});
