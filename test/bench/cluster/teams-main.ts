/** `npm run bench -- teams`: teams that release at once, with deploy keys and with an owner's. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startDeployment } from '@witan/devcluster';
import { parseCommandLine } from '../../support/command-line.ts';
import { Teams } from '../../support/teams.ts';
import { figure, tellFigures, type Figure } from './measure.ts';

const USAGE = `Usage: npm run bench -- teams [--teams N] [--rounds N] [--json]

N teams (default: 10) run witan set at the same time against three replicas, for --rounds (default:
3). They first share an owner's key in a cluster without deployers, and then have a deploy key each.

Example: npm run -s bench -- teams --teams 20
`;

async function measure(count: number, rounds: number, hasKeys: boolean): Promise<Figure[]> {
  const directory = await mkdtemp(join(tmpdir(), 'witan-bench-'));
  const deployment = await startDeployment(directory);
  try {
    const teams = new Teams(deployment);
    const names = Array.from({ length: count }, (_, at) => `team-${at}`);
    await teams.install(names, hasKeys ? {} : { deployers: undefined });
    const release = (name: string) =>
      teams.run(hasKeys ? name : 'alice', 'set', '--manifest', teams.release(name));
    const [seconds, retries, failures]: [number[], number[], string[]] = [[], [], []];
    for (let round = 0; round < rounds; round += 1) {
      const startMs = performance.now();
      const results = await Promise.all(names.map(release));
      seconds.push((performance.now() - startMs) / 1000);
      retries.push(
        results.flatMap(({ stderr }) => stderr.match(/update came first/g) ?? []).length,
      );
      failures.push(...results.filter(({ code }) => code !== 0).map(({ stderr }) => stderr));
    }
    process.stderr.write(failures.join(''));
    const way = hasKeys ? 'deploy keys' : 'owner key';
    return [
      figure(`${way}: time until all have released`, 's', 'lower', seconds),
      figure(`${way}: releases signed again`, '', 'lower', retries, hasKeys ? 0 : undefined),
      figure(`${way}: failed commands`, '', 'lower', [failures.length], 0),
    ];
  } finally {
    await deployment.cluster.shutdown();
    await rm(directory, { recursive: true, force: true });
  }
}

const options = {
  teams: { type: 'string', default: '10' },
  rounds: { type: 'string', default: '3' },
  json: { type: 'boolean' },
  help: { type: 'boolean' },
} as const;
const { values } = parseCommandLine({ options }, USAGE);
const [count, rounds] = [Number(values.teams), Number(values.rounds)];
if (values.help === true) process.stdout.write(USAGE);
else if ([count, rounds].every((one) => Number.isInteger(one) && one > 0)) {
  const figures = [await measure(count, rounds, false), await measure(count, rounds, true)];
  process.exitCode = tellFigures(figures.flat(), values.json);
} else {
  process.stderr.write(`the options take positive integers\n${USAGE}`);
  process.exitCode = 2;
}
