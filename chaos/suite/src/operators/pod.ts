/** A pod whose renewer runs throughout a sequence, and the secrets that it shows its workload. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runInitializer, type DevCluster } from '@witan/devcluster';
import { SECRET, type Decided } from './model.ts';
import { PATIENCE_MS, settle, Violation } from './violation.ts';

/** The pod. Deleting it and starting another keeps what it has seen of the derived secret. */
export class Pod {
  readonly #cluster: DevCluster;
  readonly #initdata: Uint8Array;
  /** Every value that the derived secret has had. */
  readonly #tokens = new Set<string>();
  #token: string | undefined;
  #renewer: string | undefined;
  #starts = 0;

  constructor(cluster: DevCluster, initdata: Uint8Array) {
    this.#cluster = cluster;
    this.#initdata = initdata;
  }

  get #directory(): string {
    return join(this.#cluster.layout.directory, `pod-${this.#starts}`);
  }

  /** Starts a new pod in place of the running one. @throws Violation */
  async start(): Promise<void> {
    const { tee, endpoints } = this.#cluster;
    if (this.#renewer !== undefined) await tee.signal(this.#renewer, 'SIGKILL');
    this.#starts += 1;
    const [name, initdata, output] = [`pod-${this.#starts}`, this.#initdata, this.#directory];
    const args = ['--timeout', String(PATIENCE_MS / 1000)];
    const init = await runInitializer(this.#cluster, { name, initdata, endpoints, output, args });
    if (init.exit.exitCode !== 0) {
      throw new Violation('I14', `a new pod does not start: ${lastLine(init.log)}`);
    }
    const { guestId } = await tee.launch({
      program: 'initializer',
      initdata,
      chip: `chip-${name}`,
      args: ['--check', '5'],
      env: { WITAN_RENEW: 'only', WITAN_ENDPOINTS: endpoints.join(), WITAN_OUTPUT: output },
      stdoutPath: `${output}.log`,
      stderrPath: `${output}.log`,
    });
    this.#renewer = guestId;
  }

  /** The content of a secret's file. */
  read(name: string): Promise<string | undefined> {
    return readFile(join(this.#directory, 'secrets', name), 'latin1').catch(() => undefined);
  }

  /**
   * Waits until the pod has the secrets that owners decided on.
   *
   * @returns a violation that does not end the sequence
   * @throws Violation
   */
  async follow({ secret, token }: Decided, signal: AbortSignal): Promise<Violation | undefined> {
    let found: string | undefined;
    const wrong = await settle(signal, async () => {
      const imported = await this.read(SECRET);
      if (imported !== secret) return `has ${imported ?? 'no secret'}, not ${secret ?? 'none'}`;
      found = await this.read('token');
      const isRight = token.value === undefined ? found !== this.#token : found === token.value;
      return isRight && found !== undefined ? undefined : 'has another version of its token';
    });
    if (wrong !== undefined || found === undefined) {
      const log = lastLine(await readFile(`${this.#directory}.log`, 'utf8'));
      throw new Violation('I15', `the running pod ${wrong ?? ''}; it logs: ${log}`);
    }
    const isRepeated = token.value === undefined && this.#tokens.has(found);
    this.#tokens.add(found);
    [token.value, this.#token] = [found, found];
    if (!isRepeated) return undefined;
    return new Violation('I15', 'a rotation gave the pod a value that the secret has had before');
  }
}

function lastLine(log: string): string {
  return log.trim().split('\n').at(-1)?.slice(0, 400) ?? '';
}
