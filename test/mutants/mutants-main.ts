/** `npm run mutants`: tests the tests. See USAGE. */
import type { SeededBug } from './bug.ts';
import { Judge, type Verdict } from './judge.ts';
import { TABLES } from './tables.ts';
import { parseCommandLine } from '../support/command-line.ts';

const USAGE = `Plants bugs one at a time, and reports which suite catches each.

Usage: npm run mutants -- TABLE [--only NAME]... [--every-suite] [--json] [--list]

  TABLE          ${Object.keys(TABLES).join(', ')}
  --only NAME    only this bug
  --every-suite  continue after the first suite that catches a bug
  --list         list the bugs and exit
  --json         print one JSON document

Exit code 1 if a bug survives or cannot be seeded, or when a suite fails without one.

Example: npm run -s mutants -- journal --only acknowledge-before-sync
`;

function describe({ name, breaks, noticedBy, detail }: Verdict): string {
  if (noticedBy.length > 0) return `NOTICED  ${name}: ${noticedBy.join(', ')}: ${detail}`;
  return `SURVIVED ${name}: ${detail === '' ? breaks : detail}`;
}

async function verdictOn(
  judge: () => Promise<Verdict>,
  { name, breaks }: SeededBug,
): Promise<Verdict> {
  try {
    return await judge();
  } catch (error) {
    const detail = error instanceof Error ? error.message : String(error);
    return { name, breaks, noticedBy: [], detail };
  }
}

async function main(): Promise<number> {
  const { values, positionals } = parseCommandLine(
    {
      allowPositionals: true,
      options: {
        only: { type: 'string', multiple: true, default: [] },
        'every-suite': { type: 'boolean', default: false },
        list: { type: 'boolean', default: false },
        json: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
      },
    },
    USAGE,
  );
  const table = TABLES[positionals[0] ?? ''];
  if (values.help || table === undefined || positionals.length !== 1) {
    (values.help ? process.stdout : process.stderr).write(USAGE);
    return values.help ? 0 : 2;
  }
  const { only, json } = values;
  const unknown = only.find((name) => !table.bugs.some((bug) => bug.name === name));
  if (unknown !== undefined) {
    process.stderr.write(`${positionals[0]} has no bug ${unknown}; --list names them\n`);
    return 2;
  }
  const bugs = table.bugs.filter(({ name }) => only.length === 0 || only.includes(name));
  if (values.list) {
    for (const { name, breaks } of bugs) console.log(`${name}: ${breaks}`);
    return 0;
  }
  const judge = new Judge();
  const verdicts: Verdict[] = [];
  for (const bug of bugs) {
    const seed = (): Promise<Verdict> => judge.judge(bug, table.suites, values['every-suite']);
    const verdict = await verdictOn(seed, bug);
    if (!json) console.log(describe(verdict));
    verdicts.push(verdict);
  }
  const passed = verdicts.filter(({ noticedBy }) => noticedBy.length > 0).length;
  const failed = verdicts.length - passed;
  if (json) console.log(JSON.stringify({ verdicts, passed, failed }, undefined, 2));
  else console.log(`${passed} passed, ${failed} failed`);
  return failed > 0 || passed === 0 ? 1 : 0;
}

process.exitCode = await main();
