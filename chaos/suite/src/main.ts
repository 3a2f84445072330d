/** `npm run chaos`; see `command.ts`. */
import { runCommand } from './command.ts';
import { compareWithEtcd } from './etcd/compare.ts';
import { plantedCommand } from './planted/command.ts';
import { enterNamespaces } from './fixture/processes/enter.ts';
import { PLAYABLE, runSuite } from './suite.ts';

const args = process.argv.slice(2);
// Pods are reached over this machine's own network.
const staysOutside = /--(help|list|network[ =]proxies|on[ =]kubernetes)\b/.test(args.join(' '));
const reason = staysOutside ? undefined : enterNamespaces();
if (reason !== undefined) process.stderr.write(`No network namespaces: ${reason}\n`);

const stop = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.on(signal, () => {
    stop.abort();
  });
}
const playable = { scenarios: PLAYABLE, play: runSuite, compare: compareWithEtcd };
const io = {
  stdout: (text: string) => process.stdout.write(text),
  stderr: process.stderr,
  env: process.env,
  signal: stop.signal,
};
process.exitCode = args.includes('--planted')
  ? await plantedCommand(args, io)
  : await runCommand(args, playable, io);
