/** `npm run sim -- operators`: seeded sequences of routine work (I14, I15). */
import { parseArgs } from 'node:util';
import { CustodyPlayer } from './player.ts';
import { describeRun } from './operators/task.ts';

const USAGE = `Runs seeded sequences of operator actions against whole Coordinators, and checks
after each step that the cluster serves and has every acknowledged change.

Usage: npm run sim -- operators [--seeds N] [--from S] [--steps N] [--trace]

  --seeds N   number of seeds (default: 100)
  --from S    first seed (default: 1)
  --steps N   steps in each sequence (default: 12)
  --trace     print what the operators and the processes do

Exit codes: 0 all seeds passed, 1 a seed failed, 2 invalid options.

Example: npm run sim -- operators --seeds 20 --steps 30
`;

const OPTIONS = {
  seeds: { type: 'string', default: '100' },
  from: { type: 'string', default: '1' },
  steps: { type: 'string', default: '12' },
  trace: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
} as const;

async function main(): Promise<number> {
  const { values } = parseArgs({ options: OPTIONS });
  if (values.help) {
    console.log(USAGE);
    return 0;
  }
  const [seeds = 0, from = 0, steps = 0] = [values.seeds, values.from, values.steps].map(Number);
  if (![seeds, from, steps].every((value) => Number.isSafeInteger(value) && value > 0)) {
    console.error(`--seeds, --from and --steps take numbers from 1 on\n\n${USAGE}`);
    return 2;
  }
  const player = new CustodyPlayer();
  let failed = 0;
  for (let seed = from; seed < from + seeds; seed += 1) {
    const result = await player.operate({ seed, steps, trace: values.trace });
    for (const line of result.trace) console.log(line);
    if (result.failures.length === 0) continue;
    failed += 1;
    console.log(describeRun(result));
  }
  console.log(`${seeds - failed} passed, ${failed} failed`);
  return failed > 0 ? 1 : 0;
}

process.exitCode = await main();
