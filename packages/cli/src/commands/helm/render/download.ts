/** Downloads a remote chart once, so that a repository cannot serve another to each rendering. */
import { mkdtemp, readdir } from 'node:fs/promises';
import { isAbsolute, join } from 'node:path';
import { exists } from '../../../files.ts';
import { wordsOf, type Flag } from '../arguments.ts';
import type { ReleaseJob } from '../release.ts';
import type { ChartSource } from './request.ts';

/** Flags that only the download needs. */
const DOWNLOAD = /^--(?:version|repo|username|password|devel|verify|pass-credentials)$/;
/** Flags that a download of dependencies needs too. */
const SHARED =
  /^--(?:(?:ca|cert|key)-file|keyring|plain-http|insecure-.*|(?:registry|repository|content)-.*)$/;

/** @throws CliError CLI_HELM_FAILED */
export async function downloaded(
  { helm, scratch }: ReleaseJob,
  source: ChartSource,
): Promise<ChartSource> {
  const { chart, flags } = source;
  const isPath = isAbsolute(chart) || chart.startsWith('.') || (await exists(chart));
  if (isPath && !flags.some(({ name, value }) => name === '--repo' && value !== '')) return source;
  const directory = await mkdtemp(join(scratch, 'download-'));
  const isNeeded = ({ name }: Flag): boolean => DOWNLOAD.test(name) || SHARED.test(name);
  const own = wordsOf(flags.filter(isNeeded));
  await helm.output(['pull', chart, `--destination=${directory}`, ...own]);
  const archive = (await readdir(directory)).find((name) => !name.endsWith('.prov')) ?? '';
  return {
    chart: join(directory, archive),
    flags: flags.filter(({ name }) => !DOWNLOAD.test(name)),
  };
}
