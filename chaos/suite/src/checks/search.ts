/** Searches what a host can read for what it must never see. */
import { open, stat } from 'node:fs/promises';
import { filesBelow } from '@witan/devcluster';
import type { CheckResult } from '../report/run-report.ts';
import type { Search } from './final-state.ts';
import { Claim } from './claim.ts';
import type { Needle } from './needles.ts';

const CHUNK_BYTES = 8 * 1024 * 1024;

const CLAIM = new Claim(
  'secrets',
  'Only attested memory holds the seed, shares, private keys and secrets: no disk or log (I1, I4).',
);

/** See above. */
export function checkSecrets(search: Search | undefined): CheckResult {
  if (search === undefined) return CLAIM.isOpen('the files of the replicas cannot be read here');
  const { files, bytes, secrets, leaks } = search;
  if (leaks.length > 0) return CLAIM.isBroken(`found ${leaks.join('; ')}`);
  const size = (bytes / 1024 / 1024).toFixed(1);
  return CLAIM.holds(`${secrets} secrets in none of ${files} files with ${size} MiB`);
}

/** @param paths files, and directories with everything below them */
export async function search(
  paths: readonly string[],
  needles: readonly Needle[],
): Promise<Search> {
  const leaks: string[] = [];
  let [files, bytes] = [0, 0];
  for (const path of (await Promise.all(paths.map(filesIn))).flat()) {
    const { found, size } = await searchFile(path, needles);
    files += 1;
    bytes += size;
    leaks.push(...found.map((name) => `${name} in ${path}`));
  }
  return { files, bytes, secrets: needles.length, leaks };
}

async function filesIn(path: string): Promise<readonly string[]> {
  const status = await stat(path).catch(() => undefined);
  return status?.isFile() === true ? [path] : await filesBelow(path);
}

/** A file that is removed meanwhile holds nothing. */
async function searchFile(
  path: string,
  needles: readonly Needle[],
): Promise<{ readonly found: readonly string[]; readonly size: number }> {
  const file = await open(path).catch(() => undefined);
  if (file === undefined) return { found: [], size: 0 };
  const found = new Set<string>();
  const longest = Math.max(0, ...needles.flatMap(({ forms }) => forms.map((one) => one.length)));
  const buffer = Buffer.alloc(CHUNK_BYTES + longest);
  let [size, kept] = [0, 0];
  try {
    for (;;) {
      const { bytesRead } = await file.read(buffer, kept, CHUNK_BYTES, size);
      if (bytesRead === 0) return { found: [...found], size };
      size += bytesRead;
      const chunk = buffer.subarray(0, kept + bytesRead);
      for (const { name, forms } of needles) {
        if (forms.some((form) => chunk.includes(form))) found.add(name);
      }
      // A secret may lie across two chunks.
      kept = Math.min(longest, chunk.byteLength);
      buffer.copy(buffer, 0, chunk.byteLength - kept, chunk.byteLength);
    }
  } finally {
    await file.close();
  }
}
