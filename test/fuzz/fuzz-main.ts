/**
 * `npm run fuzz`: changes good inputs of every parser of evidence, keys, approvals, shares,
 * receipts, records, images and policies, and looks for anything but a typed refusal or a sound
 * result.
 */
import { fuzzAll as fuzzEvidence } from './attestation/run.ts';
import { fuzzAll } from './client/run.ts';
import { moreTargets } from './targets.ts';
import { parseCommandLine } from '../support/command-line.ts';

const USAGE = `Usage: npm run fuzz -- [--runs N] [--only TARGET]… [--seed N] [--json]

Exits with code 1 if a parser misbehaves, or accepts none of the inputs. A seed reproduces the same
mutations, with new keys. The bugs that the fuzzer must find are planted by
\`npm run mutants -- attestation\`.

Example: npm run -s fuzz -- --runs 1000000 --seed 7 --only decodeLeaf
`;

async function main(): Promise<number> {
  const { values } = parseCommandLine(
    {
      options: {
        runs: { type: 'string', default: '20000' },
        seed: { type: 'string', default: '1' },
        only: { type: 'string', multiple: true },
        json: { type: 'boolean' },
        help: { type: 'boolean' },
      },
    },
    USAGE,
  );
  if (values.help === true) {
    process.stdout.write(USAGE);
    return 0;
  }
  const [runs = 0, seed = 0] = [values.runs, values.seed].map(Number);
  if (![runs, seed].every((number) => Number.isInteger(number) && number > 0)) {
    process.stderr.write(`numbers above 0 are needed\n${USAGE}`);
    return 2;
  }
  const { only } = values;
  const more = moreTargets();
  const results = [...fuzzEvidence(runs, seed, only), ...(await fuzzAll(runs, seed, only, more))];
  const lines = results.map(({ target, problem, accepted, runs: tried }) => ({
    good: problem === undefined && accepted > 0,
    text: `${target}: ${problem ?? `${tried} inputs, ${accepted} accepted`}`,
  }));
  const failed = lines.filter(({ good }) => !good).length;
  if (values.json === true) console.log(JSON.stringify({ results, failed }));
  else for (const { good, text } of lines) console.log(`${good ? 'passed' : 'FAILED'}  ${text}`);
  if (values.json !== true) console.log(`${lines.length - failed} passed, ${failed} failed`);
  return failed === 0 && lines.length > 0 ? 0 : 1;
}

process.exitCode = await main();
