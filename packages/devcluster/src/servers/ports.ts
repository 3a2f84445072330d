/** Finds free ports on loopback. */
import { createServer } from 'node:net';
import { DevClusterError } from '../errors.ts';

/**
 * Ports are allocated below the kernel's ephemeral range, so that no outgoing connection takes one
 * before its process listens on it.
 */
const PORT_MIN = 12_000;
const PORTS = 20_000;
/** Processes begin at different ports, so that two clusters can start at the same time. */
const PORTS_APART = 100;

let triedPorts = 0;

/**
 * Ports on loopback that were free a moment ago, and that this process was not given before.
 *
 * @throws DevClusterError DEVCLUSTER_START_FAILED where none is left
 */
export async function freePorts(count: number): Promise<readonly number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    if (triedPorts >= PORTS) {
      const message = 'no free port is left';
      const fields = { expected: `a port from ${PORT_MIN} to ${PORT_MIN + PORTS - 1}` };
      throw new DevClusterError('DEVCLUSTER_START_FAILED', message, { fields });
    }
    const port = PORT_MIN + ((process.pid * PORTS_APART + triedPorts) % PORTS);
    triedPorts += 1;
    if (await isFree(port)) ports.push(port);
  }
  return ports;
}

/** Whether nothing listens at a port of loopback. */
export function isFree(port: number): Promise<boolean> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once('error', () => {
      resolve(false);
    });
    server.listen(port, '127.0.0.1', () => {
      server.close(() => {
        resolve(true);
      });
    });
  });
}
