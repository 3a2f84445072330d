/** `npm run chaos -- --planted`: checks the checks. See USAGE. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { printable } from '@witan/core';
import type { CommandIo } from '../command.ts';
import { createView } from '../report/view.ts';
import { runPlanted, type PlantedVerdict } from './run-planted.ts';
import { PLANTED_BUGS, type PlantedBug } from './table.ts';

const USAGE = `Plants bugs in the Coordinator, one at a time; the suite has to catch each.

Usage: npm run chaos -- --planted [NAME...] [--seed S]

  NAME...   only these bugs (default: all)
  --seed S  random seed, an integer (default: 7)
  --list    list the bugs and exit
  --help    print this, and end

Exit codes: 0 all bugs were caught, 1 one was missed, 2 invalid options.

Example: npm run chaos -- --planted stale-read
`;
const SEED = 7;
/** Average time to catch one bug. */
const BUG_MINUTES = 1.5;
const FOUND_CHARACTERS = 200;

/** What a user typed, checked; a text says what is wrong with it. */
type Asked = { readonly bugs: readonly PlantedBug[]; readonly seed: number } | string;

/** @returns the exit code */
export async function plantedCommand(
  args: readonly string[],
  { stdout, stderr, env, signal }: CommandIo,
): Promise<number> {
  if (args.includes('--help')) stdout(USAGE);
  else if (args.includes('--list')) stdout(PLANTED_BUGS.map(listed).join(''));
  if (args.includes('--help') || args.includes('--list')) return 0;
  const asked = read(args);
  if (typeof asked === 'string') {
    stderr.write(printable(`${asked}\n${USAGE}`, '\n'));
    return 2;
  }
  const directory = await mkdtemp(join(tmpdir(), 'witan-planted-'));
  stderr.write(`Seed ${asked.seed}, for about ${asked.bugs.length * BUG_MINUTES} min\n`);
  const view = createView(stderr, env);
  try {
    let caught = 0;
    for await (const verdict of runPlanted({ ...asked, directory, signal }, view.onEvent)) {
      stdout(printable(told(verdict), '\n'));
      if (verdict.isCaught) caught += 1;
    }
    stdout(`${caught} of ${asked.bugs.length} caught\n`);
    return caught === asked.bugs.length ? 0 : 1;
  } finally {
    view.close();
    await rm(directory, { recursive: true, force: true });
  }
}

function read(args: readonly string[]): Asked {
  const options = {
    planted: { type: 'boolean' },
    seed: { type: 'string', default: String(SEED) },
  } as const;
  const { values, positionals, tokens } = parseArgs({
    args: [...args],
    options,
    allowPositionals: true,
    strict: false,
    tokens: true,
  });
  const odd = tokens.find(
    (token) => token.kind === 'option' && !['planted', 'seed'].includes(token.name),
  );
  if (odd?.kind === 'option') return `found ${odd.rawName}, expected names of bugs or --seed`;
  const known = PLANTED_BUGS.map(({ name }) => name);
  const unknown = positionals.find((name) => !known.includes(name));
  if (unknown !== undefined) return `found ${unknown}, expected one of ${known.join(', ')}`;
  const seed = String(values.seed);
  if (!/^\d{1,9}$/.test(seed)) return `found --seed ${seed}, expected a whole number`;
  const bugs = PLANTED_BUGS.filter(
    ({ name }) => positionals.length === 0 || positionals.includes(name),
  );
  return { bugs, seed: Number(seed) };
}

function listed({ name, breaks, scenario }: PlantedBug): string {
  return `${name} (${scenario}): no longer true that ${breaks}\n`;
}

function told({ bug, isCaught, found, durationMs }: PlantedVerdict): string {
  const { name, scenario, check } = bug;
  const where = isCaught ? `by ${scenario}, check ${check}` : `${scenario} should have caught it`;
  const seconds = Math.round(durationMs / 1000);
  const what = found.slice(0, FOUND_CHARACTERS);
  return `${isCaught ? 'CAUGHT' : 'MISSED'} ${name} ${where}, in ${seconds} s: ${what}\n`;
}
