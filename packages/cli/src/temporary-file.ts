/** Lets code that opens a path itself work with `-`. Only for public data, which goes to disk. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readInput, writeOutput } from './files.ts';
import { STANDARD_STREAM } from './stdio/streams.ts';

type Use<Result> = (file: string) => Promise<Result>;

/** @param read gets a file with the contents of `path` */
export async function withInputFile<Result>(
  { path, what, bytesMax }: { path: string; what: string; bytesMax: number },
  read: Use<Result>,
): Promise<Result> {
  if (path !== STANDARD_STREAM) return await read(path);
  const bytes = await readInput(path, what, bytesMax);
  return await withTemporary(async (file) => {
    await writeFile(file, bytes);
    return await read(file);
  });
}

/** @param write gets a file whose contents end up at `path` */
export async function withOutputFile<Result>(path: string, write: Use<Result>): Promise<Result> {
  if (path !== STANDARD_STREAM) return await write(path);
  return await withTemporary(async (file) => {
    const result = await write(file);
    await writeOutput({ path, content: await readFile(file) });
    return result;
  });
}

async function withTemporary<Result>(use: Use<Result>): Promise<Result> {
  const directory = await mkdtemp(join(tmpdir(), 'witan-'));
  try {
    return await use(join(directory, 'standard-stream'));
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
