/** `npm run sim -- lifetime`: years of a company's changes against the real state machine (I17). */
import { parseArgs } from 'node:util';
import { CLUSTERS, playLifetime, type Size } from './lifetime/run.ts';

const USAGE = `Plays a company's upgrades, previews, CronJobs and rotations on a virtual clock.
Fails on any refusal, and on a table that would outgrow its limit or a replica's memory.

Usage: npm run sim -- lifetime [OPTIONS]

  --cluster KIND    new, upgraded (from 0.3.0, with a mesh CA for each update), or 0.3.0
  --days N          default: 30
  --applications N  default: 100
  --pods N          default: 2000
  --upgrades N      per day (default: 50)
  --previews N      per day (default: 20)
  --jobs N          runs of all CronJobs per day (default: 14400)

Exit codes: 0 passed, 1 failed, 2 invalid options.

Example: npm run sim -- lifetime --days 3650 --applications 2 --pods 2 --jobs 24
`;

const OPTIONS = {
  cluster: { type: 'string', default: 'new' },
  days: { type: 'string', default: '30' },
  applications: { type: 'string', default: '100' },
  pods: { type: 'string', default: '2000' },
  upgrades: { type: 'string', default: '50' },
  previews: { type: 'string', default: '20' },
  jobs: { type: 'string', default: '14400' },
  help: { type: 'boolean', default: false },
} as const;

const isCluster = (name: string): name is keyof typeof CLUSTERS => Object.hasOwn(CLUSTERS, name);

function main(): number {
  const { help, cluster, ...counts } = parseArgs({ options: OPTIONS }).values;
  if (help) {
    console.log(USAGE);
    return 0;
  }
  const size = Object.fromEntries(
    Object.entries(counts).map(([name, text]) => [name, Number(text)]),
  ) as Size;
  if (
    !isCluster(cluster) ||
    !Object.values(size).every((one) => Number.isSafeInteger(one) && one > 0)
  ) {
    console.error(`--cluster takes a listed kind, and the others a positive number\n\n${USAGE}`);
    return 2;
  }
  const { failure, peaks } = playLifetime({ ...size, cluster, report: console.log });
  for (const { name, used, limit } of peaks) console.log(`${name}: at most ${used} of ${limit}`);
  console.log(failure === undefined ? '1 passed, 0 failed' : `${failure}\n0 passed, 1 failed`);
  return failure === undefined ? 0 : 1;
}

process.exitCode = main();
