/** An owner at a machine of their own, with its own floor. Commands run in this process. */
import { appendFile, cp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '@witan/cli';
import { PATIENCE_MS, Violation } from './violation.ts';

/** The result of a command. */
export interface Outcome {
  readonly command: string;
  readonly code: number;
  readonly stdout: string;
  /** Standard error and standard output. */
  readonly output: string;
}

/** One operator. */
export class Operator {
  readonly name: string;
  readonly key: string;
  readonly publicKey: string;
  /** The Coordinators and owners of the last manifest that this machine has seen. */
  known = '';
  readonly #directory: string;
  readonly #config: string;
  readonly #signal: AbortSignal;

  constructor(name: string, directory: string, signal: AbortSignal) {
    this.name = name;
    this.key = join(directory, `${name}.key.pem`);
    this.publicKey = join(directory, `${name}.pub.pem`);
    this.#directory = directory;
    this.#config = join(directory, `${name}-config`);
    this.#signal = signal;
  }

  /** Runs a command, and appends it and its output to `commands.log`. */
  async run(argv: readonly string[], endpoints: readonly string[] = []): Promise<Outcome> {
    const remote = ['--endpoint', endpoints.join(), '--timeout', String(PATIENCE_MS / 1000)];
    let [stdout, output] = ['', ''];
    const code = await run({
      argv: endpoints.length === 0 ? argv : [...argv, ...remote],
      env: { WITAN_CONFIG_HOME: this.#config, WITAN_IMAGE_OFFLINE: 'true' },
      stdout: (text) => {
        stdout += text;
        output += text;
      },
      stderr: (text) => void (output += text),
      signal: this.#signal,
    });
    this.#signal.throwIfAborted();
    const command = `${this.name}$ witan ${argv.join(' ').replaceAll(`${this.#directory}/`, '')}`;
    const entry = `${new Date().toISOString()} ${command}\n${output}[exit code ${code}]\n\n`;
    await appendFile(join(this.#directory, 'commands.log'), entry);
    return { command, code, stdout, output };
  }

  /** Runs a command that has no reason to fail. @throws Violation */
  async must(argv: readonly string[], endpoints?: readonly string[]): Promise<Outcome> {
    const outcome = await this.run(argv, endpoints);
    if (outcome.code !== 0) throw new Violation('I14', describeOutcome(outcome));
    return outcome;
  }

  /** Replaces what this machine knows of the cluster with what another one knows. */
  async copyConfigOf(other: Operator): Promise<void> {
    await rm(this.#config, { recursive: true, force: true });
    await cp(other.#config, this.#config, { recursive: true });
    this.known = other.known;
  }
}

/** The command, its exit code and its error. */
export function describeOutcome({ command, code, output }: Outcome): string {
  const error = /^witan: .*/m.exec(output)?.[0].slice(0, 300);
  return `"${command}" exits with code ${code}${error === undefined ? '' : ` (${error})`}`;
}
