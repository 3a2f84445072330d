/** `npm run sim -- custody`: a host with its own clusters tries to get the owners' seed (I12). */
import { parseArgs } from 'node:util';
import { ATTACK_NAMES, type AttackName, type CustodyResult } from './custody/names.ts';
import { CustodyPlayer, describeFailure } from './player.ts';

const USAGE = `Runs whole Coordinators under a host that has its own clusters, retired builds and
old disks, and checks who comes to hold each seed and each share.

Usage: npm run sim -- custody [--seeds N] [--from S] [--attack NAME] [--jobs N] [--trace] [--json]

  --seeds N      number of seeds (default: 100)
  --from S       first seed (default: 1)
  --attack NAME  this attack in every run; by default each seed draws one
  --jobs N       number of worker threads (default: 1)
  --trace        print what the host, the owners and the processes do
  --json         a line of JSON for each seed

Attacks:
${ATTACK_NAMES.map((name) => `  ${name}`).join('\n')}

Exit codes: 0 all seeds passed, 1 a seed failed, 2 invalid options.

Example: npm run sim -- custody --seeds 1000 --jobs 2
`;

const OPTIONS = {
  seeds: { type: 'string', default: '100' },
  from: { type: 'string', default: '1' },
  jobs: { type: 'string', default: '1' },
  attack: { type: 'string' },
  trace: { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
} as const;

function report(result: CustodyResult): void {
  for (const line of result.trace) console.log(line);
  if (result.failures.length > 0) console.log(describeFailure(result));
}

function summarise(results: readonly CustodyResult[]): number {
  const failedOf = (some: readonly CustodyResult[]): number =>
    some.filter(({ failures }) => failures.length > 0).length;
  for (const name of ATTACK_NAMES) {
    const own = results.filter(({ attack }) => attack === name);
    if (own.length > 0) console.error(`${name}: ${failedOf(own)} of ${own.length} failed`);
  }
  const failed = failedOf(results);
  console.log(`${results.length - failed} passed, ${failed} failed`);
  return failed > 0 ? 1 : 0;
}

async function main(): Promise<number> {
  const { values } = parseArgs({ options: OPTIONS });
  if (values.help) {
    console.log(USAGE);
    return 0;
  }
  const [seeds = 0, from = 0, jobs = 0] = [values.seeds, values.from, values.jobs].map(Number);
  const attack: AttackName | undefined = ATTACK_NAMES.find((name) => name === values.attack);
  const isWhole = [seeds, from, jobs].every((value) => Number.isSafeInteger(value) && value > 0);
  if (!isWhole || attack !== values.attack) {
    const rule = '--seeds, --from and --jobs take numbers from 1 on, and --attack a name below';
    console.error(`${rule}\n\n${USAGE}`);
    return 2;
  }
  const results: CustodyResult[] = [];
  let next = from;
  const work = async (): Promise<void> => {
    const player = new CustodyPlayer();
    while (next < from + seeds) {
      next += 1;
      const result = await player.play({ seed: next - 1, attack, trace: values.trace });
      results.push({ ...result, trace: [] });
      if (values.json) console.log(JSON.stringify(result));
      else report(result);
    }
  };
  await Promise.all(Array.from({ length: Math.min(jobs, seeds) }, work));
  return summarise(results);
}

process.exitCode = await main();
