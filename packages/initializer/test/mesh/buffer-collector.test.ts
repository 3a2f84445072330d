/** The collector changes V8's flags, so it runs in a process of its own. */
import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';

const MIB = 1024 * 1024;
const COLLECTOR = new URL('../../src/mesh/proxy/buffer-collector.ts', import.meta.url).href;

const RELAY = `
  const { countBuffer } = await import(process.argv[1]);
  const before = process.memoryUsage().arrayBuffers;
  let peak = before;
  for (let read = 0; read < 1024; read += 1) {
    countBuffer(Buffer.allocUnsafeSlow(64 * 1024).length);
    peak = Math.max(peak, process.memoryUsage().arrayBuffers);
  }
  process.stdout.write(String(peak - before));
`;

it('holds less than 4 MiB of buffers while it relays 64 MiB', () => {
  const args = ['--input-type=module', '--eval', RELAY, COLLECTOR];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  // V8 reports an unknown flag on stderr.
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  expect(Number(stdout)).toBeLessThan(4 * MIB);
});
