/** Runs the user's Helm 3 or 4 for one release. */
import { clip } from '@witan/core';
import type { CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { startGuarded } from '../../kubectl/kubectl.ts';
import { PrivateFiles } from './private-files.ts';

/** An entry of `helm history`. */
export interface Revision {
  readonly revision: number;
  readonly status: string;
  readonly description?: string;
}

/** The result of a run. */
export interface HelmResult {
  readonly ok: boolean;
  readonly stdout: string;
  readonly stderr: string;
}

/** The shell's exit code for a program that it cannot find. */
const NOT_FOUND = 127;
const OUTPUT_MAX = 256 * 1024 * 1024;

/** Helm, for one release. It stops when this process does. */
export class Helm {
  readonly release: string;
  readonly namespace: string;
  /** Every run can read these. */
  readonly files: PrivateFiles;
  readonly #context: CommandContext;
  /** Replaces the user's kubeconfig and context. */
  #kubeconfig: string | undefined;

  /** @param files or a private directory for them */
  constructor(
    context: CommandContext,
    release: string,
    namespace: string,
    files: PrivateFiles | string,
  ) {
    this.files = typeof files === 'string' ? new PrivateFiles(files) : files;
    this.#context = context;
    this.release = release;
    this.namespace = namespace;
  }

  /** The same release and files, with the current context of another kubeconfig. */
  against(kubeconfig: string): Helm {
    const other = new Helm(this.#context, this.release, this.namespace, this.files);
    other.#kubeconfig = kubeconfig;
    return other;
  }

  /** @returns its standard output @throws CliError CLI_HELM_FAILED, CLI_HELM_MISSING */
  async output(argv: readonly string[]): Promise<string> {
    const result = await this.attempt(argv);
    if (result.ok) return result.stdout;
    this.#context.printer.note(result.stderr);
    throw failed(argv, result);
  }

  /** Like `output`, for a command that prints JSON after the messages of a download. */
  async json<Value>(argv: readonly string[]): Promise<Value> {
    return jsonIn<Value>(argv, await this.output([...argv, '--output=json']));
  }

  /** Prints Helm's output while it runs. @throws CliError CLI_HELM_FAILED, CLI_HELM_MISSING */
  async show(argv: readonly string[]): Promise<string> {
    const result = await this.attempt(argv, (text) => this.#context.printer.note(text));
    if (!result.ok) throw failed(argv, result);
    return result.stdout;
  }

  /** The revisions, oldest first; none if there is no such release. */
  async history(): Promise<readonly Revision[]> {
    const argv = ['history', this.release, '--max=10000', '--output=json'];
    const result = await this.attempt(argv);
    if (!result.ok && result.stderr.includes('release: not found')) return [];
    if (!result.ok) throw failed(argv, result);
    const revisions = jsonIn<readonly Revision[]>(argv, result.stdout);
    return revisions.toSorted((left, right) => left.revision - right.revision);
  }

  /** Returns a failure instead of throwing it. @throws CliError CLI_HELM_MISSING */
  async attempt(argv: readonly string[], print?: (text: string) => void): Promise<HelmResult> {
    const { signal } = this.#context;
    const { env, target } = this.#cluster();
    const line = [...argv, `--namespace=${this.namespace}`, ...target];
    const files = await this.files.open();
    const descriptors = files.map(({ fd }) => fd);
    const child = startGuarded(env, 'helm', line, process.platform, descriptors);
    const stop = (): void => {
      child.stdin?.end();
    };
    const output = { stdout: '', stderr: '' };
    for (const stream of ['stdout', 'stderr'] as const) {
      child[stream]?.setEncoding('utf8').on('data', (text: string) => {
        if (output[stream].length > OUTPUT_MAX) stop();
        else output[stream] += text;
        print?.(text);
      });
    }
    child.stdin?.on('error', () => undefined);
    signal.addEventListener('abort', stop);
    if (signal.aborted) stop();
    const code = await new Promise<number | null>((resolve) => {
      child.once('error', () => resolve(NOT_FOUND)).once('close', resolve);
    });
    signal.removeEventListener('abort', stop);
    await Promise.all(files.map((file) => file.close()));
    if (code === NOT_FOUND) throw new CliError('CLI_HELM_MISSING');
    return { ok: code === 0, ...output };
  }

  /** The variables and flags that select the API server. */
  #cluster(): { readonly env: CommandContext['env']; readonly target: readonly string[] } {
    const { env, kubernetes } = this.#context;
    if (this.#kubeconfig === undefined) {
      const { kubeContext } = kubernetes;
      return { env, target: kubeContext === undefined ? [] : [`--kube-context=${kubeContext}`] };
    }
    const others = Object.entries(env).filter(([name]) => !name.startsWith('HELM_KUBE'));
    // Neither the user's release storage nor the user's cache belongs to that server.
    const own = {
      KUBECONFIG: this.#kubeconfig,
      KUBECACHEDIR: `${this.#kubeconfig}.cache`,
      HELM_DRIVER: 'secret',
    };
    return { env: { ...Object.fromEntries(others), ...own }, target: [] };
  }
}

function jsonIn<Value>(argv: readonly string[], text: string): Value {
  try {
    return JSON.parse(text.slice(Math.max(0, text.search(/^[[{]/m)))) as Value;
  } catch {
    throw failed(argv, { stderr: 'the output is not JSON' });
  }
}

/** Names only the verb, because other arguments can hold secrets. */
function failed(argv: readonly string[], { stderr }: Pick<HelmResult, 'stderr'>): CliError {
  const lines = stderr.trim().split('\n');
  const reason = lines.findLast((line) => line.startsWith('Error:')) ?? lines.at(-1) ?? '';
  const fields = { command: `helm ${argv[0] ?? ''}`, found: clip(reason) };
  return new CliError('CLI_HELM_FAILED', { fields });
}
