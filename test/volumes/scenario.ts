/** What the scenarios share. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execute, witan, type Deployment } from './deployment.ts';
import { Machine, type ShellResult } from './machine.ts';

export const MIB: number = 1024 * 1024;

/** The cluster, and the way to start machines. */
export interface Session {
  readonly deployment: Deployment;
  readonly wrapper: readonly string[];
}

/** The settings of a test run. */
export interface Context extends Session {
  readonly powerCuts: number;
  /** Saves time under emulation. */
  readonly isInitdbOutside: boolean;
  /** Reports a check that has passed. */
  readonly passed: (text: string) => void;
}

/** Creates a sparse image of zeros. */
export async function blankDisk(context: Session, name: string, bytes: number): Promise<string> {
  const path = join(context.deployment.directory, `${name}.img`);
  await writeFile(path, '');
  await truncate(path, bytes);
  return path;
}

/** Starts a machine that reaches the Coordinators. */
export async function boot(
  { wrapper, deployment }: Session,
  disks: readonly string[],
  ports: readonly number[] = [],
): Promise<Machine> {
  const memory = join(deployment.directory, 'memory');
  return await Machine.start({ wrapper, disks, ports: [...deployment.ports, ...ports], memory });
}

export async function digestOf(path: string): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(path, { highWaterMark: MIB })) {
    hash.update(chunk as Buffer);
  }
  return hash.digest('hex');
}

/** Checks a container's exit code and a part of its log. */
export function assertExit({ code, output }: ShellResult, expected: number, text: string): void {
  assert.ok(code === expected && output.includes(text), `exit code ${code}:\n${output}`);
}

/**
 * Decrypts an image with the owner's key, replays ext4's journal and checks the file system.
 *
 * @returns the path of the ext4 image
 */
export async function restore({ deployment }: Context, image: string): Promise<string> {
  const { directory, ownerKey } = deployment;
  const output = `${image}.ext4`;
  await witan(directory, 'volume', 'restore', '--image', image, '--key', ownerKey, '--out', output);
  await execute('/sbin/e2fsck', ['-p', '-E', 'journal_only', output]);
  await execute('/sbin/e2fsck', ['-f', '-n', output]);
  return output;
}
