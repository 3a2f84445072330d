/**
 * `npm run check`: runs the named gates, or all of them, and says in one line what each one found.
 * Exit code 1 when a gate found something, or looked at nothing.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { Finding, GateReport } from './gates/gate.ts';
import { gates } from './gates/index.ts';

const root = join(import.meta.dirname, '..');
/** These slow gates use one core and share no work with the others, so they run beside them. */
const BACKGROUND: ReadonlySet<string> = new Set(['format', 'unused']);

function render({ file, line, message }: Finding): string {
  return `  ${file}${line === undefined ? '' : `:${line}`}  ${message}`;
}

function verdict(name: string, report: GateReport, seconds: string): string {
  const counted = `${report.checkedCount} ${report.checkedUnit}`;
  if (report.checkedCount === 0) return `FAILED ${name}: checked nothing (${seconds} s)`;
  const count = report.findings.length;
  if (count === 0) return `ok     ${name}: ${counted} (${seconds} s)`;
  return `FAILED ${name}: ${count} findings in ${counted} (${seconds} s)`;
}

async function runGate(name: string): Promise<boolean> {
  const gate = gates[name];
  if (gate === undefined) {
    console.error(`no gate ${name}; there are: ${Object.keys(gates).join(', ')}`);
    return false;
  }
  const started = performance.now();
  const report = await gate(root);
  for (const figure of report.figures ?? []) console.log(`  ${figure}`);
  for (const finding of report.findings) console.log(render(finding));
  console.log(verdict(name, report, ((performance.now() - started) / 1000).toFixed(1)));
  return report.checkedCount > 0 && report.findings.length === 0;
}

/** Starts a gate in another process. @returns a function that waits for it and prints its report */
function startGate(name: string): () => Promise<boolean> {
  const child = spawn(process.execPath, [import.meta.filename, name], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = Promise.all([text(child.stdout), once(child, 'close')]);
  return async () => {
    const [output] = await ended;
    const report = output.replace(/\n\d+ gates passed.*\n$/, '');
    console.log(report === '' ? `FAILED ${name}: ended without a report` : report);
    return child.exitCode === 0;
  };
}

const wanted = process.argv.slice(2);
const names = wanted.length > 0 ? wanted : Object.keys(gates);
const background = names.filter((name) => names.length > 1 && BACKGROUND.has(name));
const runs = [
  ...names.filter((name) => !background.includes(name)).map((name) => () => runGate(name)),
  ...background.map(startGate),
];
let failed = 0;
for (const run of runs) if (!(await run())) failed += 1;
console.log(`${names.length - failed} gates passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
