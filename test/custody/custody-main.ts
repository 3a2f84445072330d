/** `npm run drill -- custody`: a host with its own cluster, against real processes (I12). */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ATTACKS, playAttack } from './attacks.ts';
import { CustodyFixture } from './fixture.ts';
import { processorKey } from './provider.ts';
import { parseCommandLine } from '../support/command-line.ts';

const NAMES = Object.keys(ATTACKS);
const USAGE = `Usage: npm run drill -- custody [--only NAME,…] [--auto-unseal] [--keep] [--json]

A host with its own cluster, a retired build and old disks tries to get the owners' seed or share
into a process that must not have it. --keep leaves the logs and disks in a temporary directory.
--auto-unseal uses the processor's key instead of Vault, and leaves out late-provider.

Attacks:
${NAMES.map((name) => `  ${name}`).join('\n')}

Exit codes: 0 all checks passed, 1 a check failed, 2 invalid options.

Example: npm run -s drill -- custody --only old-disk
`;

const OPTIONS = {
  only: { type: 'string' },
  'auto-unseal': { type: 'boolean', default: false },
  keep: { type: 'boolean' },
  json: { type: 'boolean' },
  help: { type: 'boolean' },
} as const;

async function playAll(
  directory: string,
  names: readonly string[],
  autoUnseal: boolean,
): Promise<readonly { readonly attack: string; readonly failures: readonly string[] }[]> {
  const fixture = await CustodyFixture.open(directory, autoUnseal ? processorKey() : undefined);
  const attacks = [];
  for (const attack of names) {
    const failures = await playAttack(fixture, attack).catch((error: unknown) => [
      `could not be played: ${String(error)}`,
    ]);
    attacks.push({ attack, failures });
    console.error(
      [`${attack}: ${failures.length === 0 ? 'held' : 'FAILED'}`, ...failures].join('\n  '),
    );
  }
  await fixture.close();
  return attacks;
}

async function main(): Promise<number> {
  const { values } = parseCommandLine({ options: OPTIONS }, USAGE);
  if (values.help === true) {
    console.log(USAGE);
    return 0;
  }
  const known = NAMES.filter((name) => !values['auto-unseal'] || name !== 'late-provider');
  const names = [...new Set(values.only?.split(',') ?? known)];
  if (!names.every((name) => known.includes(name))) {
    console.error(`--only takes names of attacks\n\n${USAGE}`);
    return 2;
  }
  const directory = await mkdtemp(join(tmpdir(), 'witan-drill-'));
  try {
    const attacks = await playAll(directory, names, values['auto-unseal']);
    const failed = attacks.filter(({ failures }) => failures.length > 0).length;
    const json = JSON.stringify({ ok: failed === 0, simulated: true, attacks });
    console.log(values.json === true ? json : `${names.length - failed} passed, ${failed} failed`);
    return failed === 0 ? 0 : 1;
  } finally {
    if (values.keep === true) console.error(`Logs and disks are in ${directory}`);
    else await rm(directory, { recursive: true, force: true });
  }
}

process.exitCode = await main();
