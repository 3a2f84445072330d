/** The block device on which a virtual machine keeps a PostgreSQL database. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { closeSync, openSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { gzipSync } from 'node:zlib';
import { Kubernetes } from '@witan/suite';

const MIB = 1024 * 1024;
const DISK_MIB = 256;

/** Offers a file to claims as a block device, while `body` runs. */
export async function withVolume(file: string, body: () => Promise<void>): Promise<void> {
  const losetup = (...args: string[]): string => execFileSync('losetup', args).toString().trim();
  writeFileSync(file, '');
  truncateSync(file, DISK_MIB * MIB);
  const device = losetup('--find', '--show', file);
  // The kernel frees a detached device when its last user closes it.
  const handle = openSync(device, 'r');
  losetup('--detach', device);
  const anyNode = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'Exists' }] };
  const spec = {
    volumeMode: 'Block',
    accessModes: ['ReadWriteOnce'],
    capacity: { storage: '1Gi' },
    local: { path: device },
    nodeAffinity: { required: { nodeSelectorTerms: [anyNode] } },
  };
  const metadata = { name: basename(file) };
  const volume = { apiVersion: 'v1', kind: 'PersistentVolume', metadata, spec };
  await new Kubernetes('default').apply(JSON.stringify(volume));
  await body().finally(() => {
    // The kubelet holds the device with a loop device of its own, which would outlive the test.
    const holders = losetup('--associated', device, '--noheadings', '--output=NAME');
    if (holders !== '') losetup('--detach', ...holders.split('\n'));
    closeSync(handle);
  });
}

/** Checks that the file has a database, but none of its plaintext. */
export function checkDisk(file: string, rows: readonly string[]): void {
  const disk = readFileSync(file);
  for (const text of [...rows, 'PG_VERSION', 'pg_catalog']) {
    assert.ok(!disk.includes(text), `the disk has the plaintext ${text}`);
  }
  const bytes = gzipSync(disk, { level: 1 }).length;
  assert.ok(bytes > 20 * MIB, `the disk compresses to ${bytes} bytes, and so lacks the database`);
}
