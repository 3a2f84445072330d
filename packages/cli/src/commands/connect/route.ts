/** A way to an address inside the cluster, through forwarder pods that are replaced as needed. */
import { TransportError } from '@witan/transport';
import type { CommandContext } from '../../context.ts';
import { Forward } from '../../kubectl/forward.ts';
import { DEADLINE_SECONDS, Forwarder, type ForwarderPlan } from '../../kubectl/forwarder.ts';

/** Starts nothing before the first call of `address`. */
export class Route {
  readonly #context: CommandContext;
  readonly #plan: ForwarderPlan;
  readonly #target: string;
  #forwarder: Forwarder | undefined;
  #forward: Forward | undefined;
  #endsMs = 0;
  #opening: Promise<string> | undefined;
  #isClosed = false;

  /** @param target `HOST:PORT`, as pods resolve it */
  constructor(context: CommandContext, site: Omit<ForwarderPlan, 'targets'>, target: string) {
    this.#context = context;
    this.#target = target;
    this.#plan = {
      ...site,
      targets: new Map([[target, target]]),
      reason: `Connecting to ${target}.`,
    };
  }

  /**
   * The `HOST:PORT` on this machine.
   *
   * @param hasFailed whether the last connection failed
   * @throws CliError CLI_FORWARDER_FAILED; TransportError
   */
  address(hasFailed: boolean): Promise<string> {
    this.#opening ??= this.#open(hasFailed).finally(() => {
      this.#opening = undefined;
      if (this.#isClosed) this.#stop();
    });
    return this.#opening;
  }

  close(): void {
    this.#isClosed = true;
    this.#stop();
  }

  async #open(hasFailed: boolean): Promise<string> {
    const { env, signal, printer } = this.#context;
    if (this.#isClosed) throw new TransportError('CONNECT_ABORTED', 'the command has finished');
    if (Date.now() >= this.#endsMs) this.#stop();
    // Some versions of kubectl keep running when their pod is gone.
    if (hasFailed && this.#forward?.lastError) this.#forward.close();
    if (this.#forwarder !== undefined) {
      try {
        return await this.#through(this.#forwarder);
      } catch {
        this.#stop();
      }
    }
    this.#endsMs = Date.now() + DEADLINE_SECONDS * 1000;
    this.#forwarder = await Forwarder.start(env, this.#plan, signal, (text) => printer.note(text));
    return await this.#through(this.#forwarder);
  }

  #through(forwarder: Forwarder): Promise<string> {
    const { port, ...pod } = forwarder.entrance(this.#target);
    if (this.#forward?.isOver !== false) this.#forward = new Forward(this.#context.env, pod, port);
    return this.#forward.address;
  }

  #stop(): void {
    this.#forward?.close();
    this.#forwarder?.close();
    this.#forwarder = undefined;
  }
}
