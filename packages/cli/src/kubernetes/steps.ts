/** Runs `kubectl` for the commands that change a Kubernetes cluster, and prints their progress. */
import type { CommandContext } from '../context.ts';
import { shellWord } from '../output/shell-word.ts';
import { kubectlFailed, tryKubectl, type KubectlResult } from '../kubectl/kubectl.ts';
import type { KubeObject } from './objects.ts';

/** Takes over fields from other managers, as a client-side apply does. */
export const SERVER_SIDE: readonly string[] = ['--server-side', '--force-conflicts'];

/** Lets kubectl report its own timeout first. */
const GRACE_MS = 30_000;

/** The commands of one deployment. */
export class Steps {
  readonly context: CommandContext;
  /** Timeout of each step. */
  readonly timeoutMs: number;
  readonly #shown = new Set<string>();

  constructor(context: CommandContext, timeoutMs: number) {
    this.context = context;
    this.timeoutMs = timeoutMs;
  }

  /**
   * Prints and runs a command, and prints its output. Applied objects are only counted.
   *
   * @param objects passed on standard input
   * @throws CliError CLI_KUBECTL_FAILED
   */
  async kubectl(argv: readonly string[], objects?: readonly object[]): Promise<void> {
    this.show('kubectl', argv);
    const { ok, stdout, errors, warnings } = await this.query(argv, objects);
    for (const warning of warnings) this.noteOnce(warning);
    const { printer } = this.context;
    const { length } = stdout.trim().split('\n');
    const isFolded = ok && argv[0] === 'apply' && length > 1 && !printer.isVerbose;
    printer.note(isFolded ? `Applied ${length} objects.\n` : stdout);
    if (!ok) throw kubectlFailed(argv, errors);
  }

  /** Applies Witan's own objects. @throws CliError CLI_KUBECTL_FAILED */
  async applyQuietly(objects: readonly object[]): Promise<void> {
    const argv = ['apply', ...SERVER_SIDE, '--filename=-'];
    const { ok, errors } = await this.query(argv, objects);
    if (!ok) throw kubectlFailed(argv, errors);
  }

  /** Runs kubectl without printing anything. */
  async query(argv: readonly string[], items?: readonly object[]): Promise<KubectlResult> {
    const { env, signal, printer, kubernetes } = this.context;
    return await tryKubectl(env, argv, {
      signal,
      kubeContext: kubernetes.kubeContext,
      timeoutMs: this.timeoutMs + GRACE_MS,
      input: items === undefined ? '' : JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
      note: (text) => {
        printer.note(text);
      },
    });
  }

  /**
   * Lists objects, such as `pods`, or gets those that exist of some, such as `job/migrate`.
   * @param namespace undefined for all
   * @throws CliError CLI_KUBECTL_FAILED
   */
  async get<Item = KubeObject>(
    namespace: string | undefined,
    what: readonly string[],
  ): Promise<readonly Item[]> {
    const scope = namespace === undefined ? ['--all-namespaces'] : ['--namespace', namespace];
    const argv = ['get', ...what, ...scope, '--ignore-not-found', '--output=json'];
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
