/** `npm run quickstart [-- --json] [-- --keep] [-- --tee KIND] [-- --directory DIR]`. */
import { parseArgs } from 'node:util';
import { resolve } from 'node:path';
import { QUICKSTART_DIRECTORY, TEE_CHOICES } from './defaults.ts';
import { quickstart } from './quickstart/quickstart.ts';
import { describeSummary, QUICKSTART_INTRODUCTION } from './quickstart/summary.ts';
import { witanRunner } from './quickstart/witan.ts';

const USAGE = `Usage: npm run quickstart -- [options]

Shows the whole life of a Witan deployment on this machine, with a simulated TEE.

  --json           print the summary as one JSON object on standard output
  --tee KIND       what it runs on: snp, tdx, mixed, azure, azure-tdx or hybrid (default snp)
  --keep           leave the cluster running and print how to use it
  --directory DIR  where to put everything (default .witan/quickstart)
  --help           show this text

Exit codes: 0 every step happened, 1 one did not, 2 wrong options.

Example: npm run -s quickstart -- --json
`;

function readOptions() {
  return parseArgs({
    options: {
      json: { type: 'boolean' },
      keep: { type: 'boolean' },
      tee: { type: 'string' },
      directory: { type: 'string' },
      help: { type: 'boolean' },
    },
  }).values;
}

async function main(): Promise<number> {
  let values: ReturnType<typeof readOptions>;
  try {
    values = readOptions();
  } catch (error) {
    process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n${USAGE}`);
    return 2;
  }
  if (values.help === true) {
    process.stdout.write(USAGE);
    return 0;
  }
  const tee = TEE_CHOICES.find((choice) => choice === (values.tee ?? 'snp'));
  if (tee === undefined) {
    process.stderr.write(`unknown --tee; expected one of: ${TEE_CHOICES.join(', ')}\n${USAGE}`);
    return 2;
  }
  const json = values.json === true;
  // With --json, standard output is for the summary alone.
  const write = (text: string): void => {
    (json ? process.stderr : process.stdout).write(text);
  };
  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => {
      stop.abort(new Error(`stopped by ${signal}`));
      process.exitCode = 1;
      // The simulated TEE ends with this process and takes its guests with it.
      process.exit(1);
    });
  }
  write(QUICKSTART_INTRODUCTION);
  const summary = await quickstart({
    directory: resolve(values.directory ?? QUICKSTART_DIRECTORY),
    keep: values.keep === true,
    tee,
    write,
    witan: witanRunner(write),
    signal: stop.signal,
  });
  if (json) process.stdout.write(`${JSON.stringify(summary)}\n`);
  else write(describeSummary(summary, 'npx witan'));
  return summary.ok ? 0 : 1;
}

process.exitCode = await main();
