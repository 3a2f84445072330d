/**
 * Reserves ports on loopback. A process owns a block of ports by listening on the first one, so the
 * others stay reserved while their servers start or restart. The kernel releases the block when the
 * process exits.
 */
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';
import { DevClusterError } from '../errors.ts';

/** Below Kubernetes' node ports, and the ephemeral ports that outgoing connections take. */
const PORT_MIN = 12_000;
const BLOCKS = 450;
const BLOCK_PORTS = 40;

/** Ports that this process owns and has not handed out. */
let unused: number[] = [];

/**
 * Free ports that no other call returns, in any process, while this process runs.
 *
 * @throws DevClusterError DEVCLUSTER_START_FAILED if none is left
 */
export async function freePorts(count: number): Promise<readonly number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    const missing = count - ports.length;
    // Keeps the ports of one cluster in one block.
    if (unused.length < missing) unused = await reserveAnyBlock();
    for (const port of unused.splice(0, missing)) {
      if (await isFree(port)) ports.push(port);
    }
  }
  return ports;
}

/** Starts at a random block, because a stopped cluster resumes on the ports that it had. */
async function reserveAnyBlock(): Promise<number[]> {
  const start = randomInt(BLOCKS);
  for (let tried = 0; tried < BLOCKS; tried += 1) {
    const ports = await reserveBlock(PORT_MIN + ((start + tried) % BLOCKS) * BLOCK_PORTS);
    if (ports !== undefined) return ports;
  }
  const range = `${PORT_MIN} and ${PORT_MIN + BLOCKS * BLOCK_PORTS - 1}`;
  const fields = { expected: `${BLOCK_PORTS} consecutive free ports between ${range}` };
  throw new DevClusterError('DEVCLUSTER_START_FAILED', 'no free port is left', { fields });
}

async function reserveBlock(first: number): Promise<number[] | undefined> {
  const lock = await listen(first);
  if (lock === undefined) return undefined;
  const ports = Array.from({ length: BLOCK_PORTS - 1 }, (_, index) => first + 1 + index);
  for (const port of ports) {
    // A cluster of `witan dev up` outlives the block's owner. Any of its replicas keeps the block.
    if (await isFree(port)) continue;
    lock.close();
    return undefined;
  }
  lock.unref();
  return ports;
}

/** Whether nothing listens at a port of loopback. */
export async function isFree(port: number): Promise<boolean> {
  const server = await listen(port);
  if (server !== undefined) await once(server.close(), 'close');
  return server !== undefined;
}

function listen(port: number): Promise<Server | undefined> {
  const server = createServer((socket) => socket.destroy());
  return new Promise((resolve) => {
    server.on('error', () => resolve(undefined));
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}
