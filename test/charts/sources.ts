/** Where the public charts and their programs come from. See docs/deploy/public-charts.md. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '@witan/suite';
import { CACHE } from '../kata/runner.ts';

export const CHARTS_DIRECTORY: string =
  process.env['WITAN_TEST_CHARTS'] ?? join(CACHE, '../charts');
export const PREPARE_IMAGES: string = join(import.meta.dirname, 'images/prepare.sh');

/** @returns why these charts cannot be installed here, or undefined if they can */
export async function missingFor(
  directory: string,
  names: readonly string[],
): Promise<string | undefined> {
  const missing = names.filter((name) => !existsSync(join(directory, name, 'Chart.yaml')));
  if (missing.length > 0) {
    return `${directory} lacks the charts ${missing.join(', ')}; see docs/deploy/public-charts.md`;
  }
  const version = await run('helm', ['version', '--short']).catch(() => '');
  return version.startsWith('v4.') ? undefined : 'Helm 4 is not installed';
}
