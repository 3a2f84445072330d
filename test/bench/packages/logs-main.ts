/** `npm run bench -- logs`: the processor time that encrypting 1 MB/s of logs takes. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { finished } from 'node:stream/promises';
import { setTimeout } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { LogDecoder } from '../../../packages/cli/src/logs/decoder.ts';
import { logSource, newKey, readerOf } from '../../../packages/cli/test/support/log-fixture.ts';
import { launcherFiles } from '../../../packages/initializer/src/init/launcher.ts';
import { writeOutput } from '../../../packages/initializer/src/shared/files/files.ts';
import { fifosOf, writeLogFiles } from '../../../packages/initializer/src/shared/files/logs.ts';

const USAGE = `Usage: npm run bench -- logs [--seconds N] [--json]

Writes 10,000 lines of 100 bytes a second through the launcher, and prints the processor time of
the log sidecar with the watchdog, and that of plain forwarding by Node and by cat. Needs Linux on
x86-64. Exits with code 1 if encryption takes more than 5% of a core, or loses a line.
`;
const TARGET_PERCENT = 5;
const LINE = 'x'.repeat(99);
const LINES_PER_SECOND = 10_000;
const SIDECAR = join(import.meta.dirname, '../../../packages/initializer/src/main.ts');
/** One write for each line, as most loggers do. */
const PROGRAM = ['/bin/dd', 'bs=100', 'iflag=fullblock', 'status=none'];
const FORWARD = "new net.Socket({ fd: fs.openSync(process.argv[1], 'r') }).pipe(process.stdout)";

/** Of all threads. */
function cpuMs(pid: number | undefined): number {
  return readdirSync(`/proc/${pid}/task`)
    .map((task) => Number.parseInt(readFileSync(`/proc/${pid}/task/${task}/schedstat`, 'utf8'), 10))
    .reduce((sum, nanoseconds) => sum + nanoseconds / 1e6, 0);
}

async function measure(directory: string, seconds: number, command: string, ...words: string[]) {
  const sidecar = spawn(command, words, { stdio: ['ignore', 'pipe', 'inherit'] });
  const program = spawn(join(directory, '.launch'), ['--log=app', '--', ...PROGRAM]);
  // On a busy machine, the reader can take longer to load than the launcher waits for it.
  program.stdin.write(`${'-'.repeat(LINE.length)}\n`);
  await once(sidecar.stdout, 'readable');
  const output = buffer(sidecar.stdout);
  // The launcher closes these streams just before it starts the watchdog.
  await finished(program.stderr.resume());
  const child = (): number =>
    Number(readFileSync(`/proc/${program.pid}/task/${program.pid}/children`));
  while (child() === 0) await setTimeout(10);
  const watchdog = child();
  const used = (): number => cpuMs(sidecar.pid) + cpuMs(watchdog);
  const [before, start] = [used(), performance.now()];
  for (let ms = 10; ms <= seconds * 1000; ms += 10) {
    program.stdin.write(`${LINE}\n`.repeat(LINES_PER_SECOND / 100));
    await setTimeout(Math.max(0, start + ms - performance.now()));
  }
  await setTimeout(300);
  const percent = Number(((used() - before) / seconds / 10).toFixed(2));
  program.stdin.end();
  await once(program, 'exit');
  sidecar.kill();
  return { percent, output: await output };
}

async function compare(directory: string, seconds: number) {
  const [source, reader, target] = [logSource(), newKey(), { directory, group: undefined }];
  const key = source.privateKey.export({ type: 'pkcs8', format: 'pem' });
  const files = { 'key.pem': key, 'cert.pem': source.chainPem, 'ca.pem': source.rootPem };
  await writeOutput(target, [
    ...launcherFiles(),
    ...Object.entries(files).map(([name, content]) => ({ name, content, mode: 0o400 }) as const),
  ]);
  await writeLogFiles(target, { readers: [readerOf(reader)], containers: ['app'] });
  const [[fifo], node] = [fifosOf(directory, 'app'), process.execPath];
  const own = await measure(directory, seconds, node, SIDECAR, '--logs', '--output', directory);
  let lines = 0;
  await new LogDecoder({ keys: [reader], isTrusted: () => true }, ({ text }) => {
    if (text === LINE) lines += 1;
  }).read([own.output]);
  assert.equal(lines, seconds * LINES_PER_SECOND, 'every line decrypts');
  return {
    encryptedPercent: own.percent,
    nodePercent: (await measure(directory, seconds, node, '-e', FORWARD, fifo)).percent,
    catPercent: (await measure(directory, seconds, 'cat', fifo)).percent,
    sizeRatio: Number((own.output.length / lines / 100).toFixed(2)),
  };
}

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '20' },
    json: { type: 'boolean' },
    help: { type: 'boolean' },
  },
});
if (values.help === true || !/^[1-9]\d{0,2}$/.test(values.seconds)) {
  process.stdout.write(USAGE);
  process.exitCode = values.help === true ? 0 : 2;
} else {
  const directory = mkdtempSync(join(tmpdir(), 'witan-logs-'));
  const result = await compare(directory, Number(values.seconds)).finally(() =>
    rmSync(directory, { recursive: true }),
  );
  const text = `Share of a core for 1 MB/s
  encrypted    ${result.encryptedPercent}% (target: ${TARGET_PERCENT}%)
  plain, Node  ${result.nodePercent}%
  plain, cat   ${result.catPercent}%
The encrypted log is ${result.sizeRatio} times as large.`;
  process.stdout.write(`${values.json === true ? JSON.stringify(result) : text}\n`);
  process.exitCode = result.encryptedPercent <= TARGET_PERCENT ? 0 : 1;
}
