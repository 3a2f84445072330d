/**
 * Stands in for the confidential data hub. It asks the test's registry for an image over the pod's
 * network, following redirects like the real one, and mounts the layers from a local directory.
 * In place of an encrypted disk, it mounts memory.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { bytesOf, fieldsOf, serve } from '../ttrpc.ts';

async function pull(image: string, bundle: string): Promise<void> {
  const response = await fetch(`http://registry.test:5000/layers/${encodeURIComponent(image)}`, {
    // A kept connection would hide a firewall that blocks new ones.
    headers: { connection: 'close' },
    signal: AbortSignal.timeout(60_000),
  }).catch((error: Error) => Promise.reject(error.cause instanceof Error ? error.cause : error));
  const text = await response.text();
  if (!response.ok) throw new Error(`the registry returned ${response.status}: ${text}`);
  const lower = (JSON.parse(text) as readonly string[]).map((layer) => `/images/${layer}`);
  for (const name of ['rootfs', 'upper', 'work']) {
    mkdirSync(`${bundle}/${name}`, { recursive: true });
  }
  const upper = `upperdir=${bundle}/upper,workdir=${bundle}/work`;
  const options = `lowerdir=${lower.toReversed().join(':')},${upper}`;
  execFileSync('/usr/bin/mount', ['-t', 'overlay', '-o', options, 'overlay', `${bundle}/rootfs`]);
}

serve('/run/confidential-containers/cdh.sock', async ({ method, payload }) => {
  const field = (number: number): string => bytesOf(fieldsOf(payload), number).toString();
  if (method === 'PullImage') await pull(field(1), field(2));
  else if (method === 'SecureMount')
    execFileSync('/usr/bin/mount', ['-t', 'tmpfs', 'disk', field(4)]);
  else throw new Error(`the stand-in has no method ${method}`);
  return new Uint8Array();
});
