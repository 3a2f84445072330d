/** The firewall of a pod outside the mesh, in a network namespace of its own. */
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { skipUnless } from '@witan/testkit/needs';
import { expect, it } from 'vitest';

const FIREWALL = join(import.meta.dirname, '../../../packages/initializer/src/mesh/firewall.ts');
const needsNft = skipUnless(
  spawnSync('unshare', ['--net', 'sh', '-c', 'ip link && /usr/sbin/nft add table inet t'])
    .status === 0,
  'it needs root, iproute2 and nftables',
);

const POD = `
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
const { blockEvidencePort } = await import(${JSON.stringify(FIREWALL)});
for (const port of [8006, 8080]) await once(createServer().listen(port, '127.0.0.1'), 'listening');
async function attempt(group, host, port) {
  process.setegid(group);
  console.log(await once(connect(port, host), 'connect').then(() => 'open', () => 'closed'));
}
await attempt(0, '127.0.0.1', 8006);
// An initializer can run twice.
blockEvidencePort();
blockEvidencePort();
for (const host of ['127.0.0.1', '0.0.0.0', '::ffff:127.0.0.1']) await attempt(0, host, 8006);
await attempt(0, '127.0.0.1', 8080);
await attempt(15006, '127.0.0.1', 8006);
process.exit(0);
`;

it('closes only port 8006, and not to Witan’s programs (I1)', needsNft, () => {
  const script = 'ip link set lo up && exec "$0" --input-type=module';
  const output = execFileSync('unshare', ['--net', 'sh', '-c', script, process.execPath], {
    input: POD,
    encoding: 'utf8',
  });
  expect(output.trim().split('\n')).toEqual(['open', 'closed', 'closed', 'closed', 'open', 'open']);
});
