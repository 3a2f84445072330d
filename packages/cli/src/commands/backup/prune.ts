/** `witan backup save --keep`: deletes old backups. */
import { readdir, rm } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import type { Floor } from '@witan/manifest';
import { CliError, wrongOption } from '../../errors.ts';
import { readBackupFile } from './file.ts';

/** @throws CliError CLI_USAGE */
export function parseKeep(text: string): number {
  if (/^[1-9]\d{0,5}$/.test(text)) return Number(text);
  throw wrongOption({ option: '--keep', expected: 'a number of backups, at least 1', found: text });
}

/**
 * Keeps the saved backup and the newest others in its directory. Those of other clusters stay, so
 * that an installation that replaces a lost cluster cannot delete its backups.
 *
 * @returns the deleted files
 * @throws CliError CLI_FILE_NOT_WRITTEN
 */
export async function pruneBackups(
  saved: string,
  clusterId: string,
  keep: number,
): Promise<readonly string[]> {
  // A restore without a floor can lower the epoch. The backups that it gave up would always win.
  const { epoch } = (await readBackupFile(saved)).header.floor;
  const others: (Floor & { readonly path: string; readonly timeMs: number })[] = [];
  for (const name of await readdir(dirname(saved))) {
    const path = join(dirname(saved), name);
    if (!name.endsWith('.backup') || resolve(path) === resolve(saved)) continue;
    const header = (await readBackupFile(path).catch(() => undefined))?.header;
    if (header?.floor.clusterId === clusterId && header.floor.epoch <= epoch)
      others.push({ ...header.floor, path, timeMs: header.timeMs });
  }
  // The host controls the time in a header, so that only breaks ties.
  const old = others
    .toSorted((a, b) => b.epoch - a.epoch || b.commitIndex - a.commitIndex || b.timeMs - a.timeMs)
    .slice(keep - 1)
    .map(({ path }) => path);
  for (const path of old) {
    await rm(path).catch((cause: unknown) => {
      const message =
        'the backup was saved, but an old one cannot be deleted; check its permissions';
      throw new CliError('CLI_FILE_NOT_WRITTEN', message, { fields: { path }, cause });
    });
  }
  return old;
}
