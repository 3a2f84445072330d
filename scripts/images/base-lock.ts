/**
 * base-lock.json: what stands below the programs in every image. Node comes from node_modules,
 * shared libraries and texts of licences from Debian's packages, each with its SHA-256.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { format, resolveConfig } from 'prettier';

/** A Debian package and the files that images take from it. */
export interface LockedPackage {
  readonly version: string;
  readonly sha256: string;
  /** SPDX expression for the files below. */
  readonly licence: string;
  /** Only in the initializer images, which run Debian's programs. */
  readonly isTool?: boolean;
  readonly files: readonly string[];
}

type LockedPackages = Readonly<Record<string, LockedPackage>>;

/** What base-lock.json holds. */
export interface BaseLock {
  readonly node: {
    readonly version: string;
    readonly sha256: string;
    readonly licenceSha256: string;
  };
  /** Name of the Debian release, and packages by name. */
  readonly debian: {
    readonly release: string;
    readonly packages: LockedPackages;
  };
}

const FILE = join(import.meta.dirname, 'base-lock.json');

/** How to write the lock file anew; the next step of several errors. */
export const RENEW: string = '`npm run images -- --renew-lock`, then commit base-lock.json';

export async function readBaseLock(): Promise<BaseLock> {
  return JSON.parse(await readFile(FILE, 'utf8')) as BaseLock;
}

/** The packages of the tools layer, or those of the layer that every image has. */
export function packagesOf({ debian }: BaseLock, layer: 'tools' | 'libraries'): LockedPackages {
  const isTools = layer === 'tools';
  const packages = Object.entries(debian.packages);
  return Object.fromEntries(packages.filter(([, { isTool = false }]) => isTool === isTools));
}

/** Writes it as the repository formats JSON. */
export async function writeBaseLock(lock: BaseLock): Promise<void> {
  const options = { ...(await resolveConfig(FILE)), filepath: FILE };
  await writeFile(FILE, await format(JSON.stringify(lock), options));
}
