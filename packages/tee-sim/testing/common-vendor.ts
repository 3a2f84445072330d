/**
 * A simulated vendor for each product line that all tests have in common: its RSA keys take
 * seconds, and protect nothing.
 */
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { SnpProduct } from '@witan/attestation';
import { SimulatedHost } from '../src/hardware/host.ts';
import { preparePrivateDirectory } from '../src/hierarchy/files.ts';
import { loadOrCreateHierarchy, type Hierarchy } from '../src/hierarchy/store.ts';
import { REPOSITORY_ROOT } from '../src/programs.ts';

const VENDORS = join(REPOSITORY_ROOT, 'node_modules/.cache/witan/vendors');

/** Where several test files begin at once, the first one that has made the keys wins. */
function directoryOf(product: SnpProduct): string {
  const directory = join(VENDORS, product);
  if (existsSync(directory)) return directory;
  mkdirSync(VENDORS, { recursive: true });
  const made = mkdtempSync(`${directory}-`);
  loadOrCreateHierarchy(made, product);
  try {
    renameSync(made, directory);
  } catch (error) {
    rmSync(made, { recursive: true });
    if (!existsSync(directory)) throw error;
  }
  return directory;
}

/** Its keys and certificates. */
export function commonVendor(product: SnpProduct): Hierarchy {
  return loadOrCreateHierarchy(directoryOf(product), product);
}

/** Makes it the vendor of the simulated hardware whose daemon starts in `directory` later. */
export function placeCommonVendor(directory: string, product: SnpProduct = 'Genoa'): void {
  const hierarchy = join(directoryOf(product), 'hierarchy.json');
  preparePrivateDirectory(directory);
  copyFileSync(hierarchy, join(directory, 'hierarchy.json'));
}

let host: SimulatedHost | undefined;

/** A host with Genoa and TDX processors. */
export function commonHost(): SimulatedHost {
  if (host !== undefined) return host;
  const directory = mkdtempSync(`${directoryOf('Genoa')}-`);
  host = new SimulatedHost(directory, commonVendor('Genoa'));
  rmSync(directory, { recursive: true });
  return host;
}
