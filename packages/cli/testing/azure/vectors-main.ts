/** `npm run vectors -- azure-pods DIR…` */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { runAzurePodVectors } from './vectors.ts';

const USAGE = `Usage: npm run vectors -- azure-pods DIR…

Verifies the evidence of Azure confidential VMs that DIR/index.json lists, computes PCR 8 from a
pod VM's initdata, and compares verdicts and decoded fields with the index.
`;

async function main(paths: readonly string[]): Promise<number> {
  const isHelp = paths.includes('--help');
  const directories = paths.map((path) => (path.endsWith('index.json') ? dirname(path) : path));
  if (paths.length === 0 || !directories.every((one) => existsSync(join(one, 'index.json')))) {
    (isHelp ? process.stdout : process.stderr).write(USAGE);
    return isHelp ? 0 : 2;
  }
  const outcomes = (await Promise.all(directories.map(runAzurePodVectors))).flat();
  for (const { name, problems, ignored } of outcomes) {
    const status = problems.length === 0 ? 'passed' : 'FAILED';
    const notes = ignored.length === 0 ? [] : [`not compared: ${ignored.join(', ')}`];
    console.log([`${status}  ${name}`, ...problems, ...notes].join('\n    '));
  }
  const failed = outcomes.filter(({ problems }) => problems.length > 0).length;
  console.log(`${outcomes.length - failed} passed, ${failed} failed`);
  return failed === 0 && outcomes.length > 0 ? 0 : 1;
}

process.exitCode = await main(process.argv.slice(2));
