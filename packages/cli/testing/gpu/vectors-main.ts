/** `npm run vectors -- nvidia DIR…` */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { runNvidiaVectors } from './vectors.ts';

const USAGE = `Usage: npm run vectors -- nvidia DIR…

Verifies the GPU evidence, reference integrity manifests and OCSP responses that DIR/index.json
lists, and compares verdicts, failed checks and decoded fields with the index.
`;

function main(paths: readonly string[]): number {
  const isHelp = paths.includes('--help');
  const directories = paths.map((path) => (path.endsWith('index.json') ? dirname(path) : path));
  if (paths.length === 0 || !directories.every((one) => existsSync(join(one, 'index.json')))) {
    (isHelp ? process.stdout : process.stderr).write(USAGE);
    return isHelp ? 0 : 2;
  }
  const outcomes = directories.flatMap(runNvidiaVectors);
  for (const { name, problems } of outcomes) {
    const status = problems.length === 0 ? 'passed' : 'FAILED';
    console.log([`${status}  ${name}`, ...problems].join('\n    '));
  }
  const failed = outcomes.filter(({ problems }) => problems.length > 0).length;
  console.log(`${outcomes.length - failed} passed, ${failed} failed`);
  return failed === 0 && outcomes.length > 0 ? 0 : 1;
}

process.exitCode = main(process.argv.slice(2));
