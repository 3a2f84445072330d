/** Runs the `witan` and `kubectl` commands of `witan deploy`, and prints those that are steps. */
import type { CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { shellWord } from '../install/shell-word.ts';
import { kubectlFailed, tryKubectl, type KubectlResult } from '../kubernetes/kubectl.ts';
import type { KubeObject } from './objects.ts';

/** Runs a `witan` command. @returns the exit code */
export type RunWitan = (
  argv: readonly string[],
  output: {
    readonly stdout: (text: string) => void;
    readonly stderr?: (text: string) => void;
  },
) => Promise<number>;

/** Lets kubectl report its own timeout first. */
const GRACE_MS = 30_000;

/** The commands of one deployment. */
export class Steps {
  readonly context: CommandContext;
  /** Timeout of each step. */
  readonly timeoutMs: number;
  readonly #runWitan: RunWitan;
  readonly #shown = new Set<string>();

  constructor(context: CommandContext, timeoutMs: number, runWitan: RunWitan) {
    this.context = context;
    this.timeoutMs = timeoutMs;
    this.#runWitan = runWitan;
  }

  /** @returns the command's output, as JSON or text */
  async witan(argv: readonly string[], json = true): Promise<string> {
    this.show('witan', argv);
    let output = '';
    const exitCode = await this.#runWitan(json ? [...argv, '--json'] : argv, {
      stdout: (text) => {
        output += text;
      },
    });
    if (exitCode === 0) return output;
    if (!json) this.context.printer.note(output);
    const fields = { command: `witan ${argv[0]}`, exitCode };
    throw new CliError('CLI_STEP_FAILED', { fields });
  }

  /** Like `witan`, but prints the command's messages only if it fails. @returns its output */
  async witanQuietly(argv: readonly string[]): Promise<string> {
    const output = { stdout: '', stderr: '' };
    const exitCode = await this.#runWitan(argv, {
      stdout: (text) => {
        output.stdout += text;
      },
      stderr: (text) => {
        output.stderr += text;
      },
    });
    if (exitCode === 0) return output.stdout;
    this.context.printer.note(output.stderr);
    throw new CliError('CLI_STEP_FAILED', { fields: { command: `witan ${argv[0]}`, exitCode } });
  }

  /**
   * Prints and runs a command, and prints its output.
   *
   * @param objects passed on standard input
   * @throws CliError CLI_KUBECTL_FAILED
   */
  async kubectl(argv: readonly string[], objects?: readonly object[]): Promise<void> {
    this.show('kubectl', argv);
    const { ok, stdout, errors, warnings } = await this.query(argv, objects);
    for (const warning of warnings) this.noteOnce(warning);
    this.context.printer.note(stdout);
    if (!ok) throw kubectlFailed(argv, errors);
  }

  /** Runs kubectl without printing anything. */
  async query(argv: readonly string[], items?: readonly object[]): Promise<KubectlResult> {
    const { env, signal, printer } = this.context;
    return await tryKubectl(env, argv, {
      signal,
      timeoutMs: this.timeoutMs + GRACE_MS,
      input: items === undefined ? '' : JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
      note: (text) => {
        printer.note(text);
      },
    });
  }

  /**
   * Lists objects, such as `pods`, or gets those that exist of some, such as `job/migrate`.
   * @throws CliError CLI_KUBECTL_FAILED
   */
  async get<Item = KubeObject>(
    namespace: string,
    what: readonly string[],
  ): Promise<readonly Item[]> {
    const argv = ['get', ...what, '--namespace', namespace, '--ignore-not-found', '--output=json'];
    const { ok, stdout, errors } = await this.query(argv);
    if (!ok) throw kubectlFailed(argv, errors);
    if (stdout.trim() === '') return [];
    try {
      const found = JSON.parse(stdout) as Item & { readonly items?: readonly Item[] };
      return found.items ?? [found];
    } catch {
      throw kubectlFailed(argv, ['the output is not JSON']);
    }
  }

  /** The live versions of those objects that exist. @throws CliError CLI_KUBECTL_FAILED */
  async live(objects: readonly KubeObject[]): Promise<readonly KubeObject[]> {
    const found: KubeObject[] = [];
    for (const [namespace, group] of Map.groupBy(objects, ({ metadata }) => metadata.namespace)) {
      const names = group.map(({ kind, metadata }) => `${kind.toLowerCase()}/${metadata.name}`);
      found.push(...(await this.get(namespace, names)));
    }
    return found;
  }

  /** The active and finished pods of these namespaces. @throws CliError CLI_KUBECTL_FAILED */
  async pods(namespaces: readonly string[]): Promise<readonly KubeObject[]> {
    const lists = [...new Set(namespaces)].map((namespace) => this.get(namespace, ['pods']));
    return (await Promise.all(lists)).flat();
  }

  show(program: string, argv: readonly string[]): void {
    this.context.printer.note(`$ ${program} ${argv.map(shellWord).join(' ')}\n`);
  }

  /** Prints a line unless it was printed before. */
  noteOnce(line: string): void {
    if (!this.#shown.has(line)) this.context.printer.note(`${line}\n`);
    this.#shown.add(line);
  }
}
