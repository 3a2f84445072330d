/** Runs a command of Helm that changes no release, with its own input, output and exit code. */
import { spawn } from 'node:child_process';
import { fstatSync } from 'node:fs';
import type { Readable } from 'node:stream';
import { describeError } from '@witan/core';
import { CliError } from '../../errors.ts';
import { EXIT } from '../../exit-codes.ts';
import type { HelmCall } from './route.ts';

/** The environment and the streams of the CLI. */
interface Caller {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly stdin?: Readable;
  readonly stdout: (text: string) => void;
  readonly stdoutBytes?: (bytes: Uint8Array) => void;
  readonly stderr: (text: string) => void;
  readonly isOutputTerminal?: boolean;
  readonly signal?: AbortSignal;
}

const NOTES: Readonly<Record<string, string>> = {
  template: 'Note: these are the chart’s own objects, without Witan’s protections.\n',
  diff: 'Note: a comparison with a chart shows Witan’s additions as removed, but they stay.\n',
};

/** Never rejects. @returns the exit code */
export function passThrough({ verb, forHelm }: HelmCall, options: Caller): Promise<number> {
  const { stdin, stdout, stdoutBytes, stderr, signal, isOutputTerminal } = options;
  const output = isOutputTerminal === true ? 'inherit' : 'pipe';
  const child = spawn('helm', forHelm, {
    env: { ...options.env, WITAN_RUNS_HELM: 'true' },
    stdio: [stdin === undefined ? 'inherit' : 'pipe', output, 'pipe', ...descriptorsIn(forHelm)],
    signal,
  });
  // Helm may end without reading its input.
  if (child.stdin) stdin?.pipe(child.stdin).on('error', () => undefined);
  if (stdoutBytes) child.stdout?.on('data', stdoutBytes);
  else child.stdout?.setEncoding('utf8').on('data', stdout);
  child.stderr?.setEncoding('utf8').on('data', stderr);
  return new Promise((resolve) => {
    child.once('error', () => {
      if (child.pid !== undefined) return;
      stderr(`witan: ${describeError(new CliError('CLI_HELM_MISSING'))}\n`);
      resolve(EXIT.usage);
    });
    child.once('close', (code) => {
      stderr(NOTES[verb] ?? '');
      resolve(code ?? 1);
    });
  });
}

/** The descriptors from 3 on, with those open that the shell's `<(…)` has named. */
function descriptorsIn(argv: readonly string[]): readonly (number | 'ignore')[] {
  const paths = argv.join(' ').matchAll(/\/(?:dev|proc\/self)\/fd\/(\d{1,3})\b/g);
  const named = [...paths].map(([, number]) => Number(number)).filter(isOpen);
  const length = Math.max(0, ...named) + 1;
  return Array.from({ length }, (_, at) => (named.includes(at) ? at : 'ignore')).slice(3);
}

function isOpen(descriptor: number): boolean {
  try {
    fstatSync(descriptor);
    return true;
  } catch {
    return false;
  }
}
