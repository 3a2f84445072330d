/** The log sidecar's container has only this variable, and no keys of simulated hardware. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';

it('starts the simulated log sidecar without hardware', { timeout: 60_000 }, () => {
  const entry = join(import.meta.dirname, '../src/guests/initializer.ts');
  const { status, stderr } = spawnSync(process.execPath, [entry, '--help'], {
    env: { WITAN_LOGS: 'true' },
    encoding: 'utf8',
    timeout: 50_000,
  });
  expect(status, stderr).toBe(0);
});
