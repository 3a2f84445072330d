/** `npm run test-data` */
import { readFileSync } from 'node:fs';
import { PUBLIC_DATA_INDEX, publicDataCache } from '@witan/testkit/needs';
import { download, DownloadError, type Source } from './download.ts';

const USAGE = `Usage: npm run test-data -- [--mirror URL|DIRECTORY]

Downloads the public files in test/data/index.json with git, verifies their SHA-256, and stores
them in ~/.cache/witan/test-data, where the tests find them.

  --mirror  has the repositories at OWNER/NAME (default: https://github.com)
`;

function main(args: readonly string[]): number {
  const [flag, mirror = 'https://github.com'] = args;
  if (args.length > 0 && (flag !== '--mirror' || args.length !== 2)) {
    (flag === '--help' ? process.stdout : process.stderr).write(USAGE);
    return flag === '--help' ? 0 : 2;
  }
  const sources = JSON.parse(readFileSync(PUBLIC_DATA_INDEX, 'utf8')) as readonly Source[];
  const directory = publicDataCache();
  try {
    download(sources, { mirror: mirror.replace(/\/$/, ''), directory, log: console.log });
  } catch (error) {
    if (!(error instanceof DownloadError)) throw error;
    console.error(error.message);
    return 1;
  }
  console.log(
    `${sources.flatMap(({ files }) => Object.keys(files)).length} files are in ${directory}`,
  );
  return 0;
}

process.exitCode = main(process.argv.slice(2));
