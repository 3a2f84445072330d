/**
 * A Linux machine with device mapper, started through a wrapper command and driven through a shell
 * that connects back over loopback. CONTRIBUTING.md describes the wrapper's interface.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { untilWithin } from '@witan/suite/until';

/** Runs on this machine's own kernel. */
export const LOCAL_WRAPPER: readonly string[] = [join(import.meta.dirname, 'local-machine.sh')];

/** The result of a shell command. `output` has both streams. */
export interface ShellResult {
  readonly code: number;
  readonly output: string;
}

/** What a machine starts with. */
export interface MachineOptions {
  readonly wrapper: readonly string[];
  /** Raw disk images. */
  readonly disks: readonly string[];
  /** Loopback ports of this machine that the other must reach. */
  readonly ports?: readonly number[];
  /** An existing directory, over which the machine mounts its own memory. */
  readonly memory: string;
}

/** Generous, because the machine may be emulated. */
const WAIT_MS = 600_000;
const END = 'end-of-command';

/** A running machine. Disposing of it cuts the power. */
export class Machine implements AsyncDisposable {
  /** A tmpfs with shared propagation, as in a guest under systemd. */
  readonly memory: string;
  /** The block device of each image. */
  devices: readonly string[] = [];
  readonly #process: ChildProcess;
  readonly #exited: Promise<unknown>;
  readonly #shell: Socket;
  readonly #lines: AsyncIterator<string, undefined>;

  private constructor(
    child: ChildProcess,
    exited: Promise<unknown>,
    shell: Socket,
    memory: string,
  ) {
    this.memory = memory;
    this.#process = child;
    this.#exited = exited;
    this.#shell = shell.setTimeout(WAIT_MS, () => lines.close());
    const lines = createInterface({ input: shell }).on('error', () => lines.close());
    this.#lines = lines[Symbol.asyncIterator]();
  }

  static async start({ wrapper, disks, ports = [], memory }: MachineOptions): Promise<Machine> {
    const { server, port } = await listen();
    const [program = '', ...options] = [
      ...wrapper,
      ...disks.flatMap((disk) => ['--disk', disk]),
      ...[port, ...ports].flatMap((one) => ['--port', String(one)]),
    ];
    const command = ['bash', '-c', `exec bash <>/dev/tcp/127.0.0.1/${port} >&0 2>&0`];
    const child = spawn(program, [...options, ...command], { stdio: ['ignore', 2, 2] });
    const cutPower = (): void => void child.kill();
    process.on('exit', cutPower);
    const exited = once(child, 'exit').finally(() => process.off('exit', cutPower));
    const connected = once(server, 'connection').then(([socket]) => socket as Socket);
    const shell = await Promise.race([connected, exited.then(() => undefined)]).finally(() =>
      server.close(),
    );
    if (shell === undefined) throw new Error(`${program} exited before the machine had started`);
    const machine = new Machine(child, exited, shell, memory);
    const listed = await machine.run(
      `export DM_DISABLE_UDEV=1 LC_ALL=C PATH=$PATH:/usr/sbin:/sbin
      mount -t tmpfs tmpfs ${memory} && mount --make-shared ${memory} && cd ${memory} &&
      echo \${WITAN_TEST_DISKS:-/dev/vd?}`,
    );
    machine.devices = listed.split(' ');
    return machine;
  }

  /** Runs a command in the machine's one shell. Calls must not overlap. */
  async attempt(command: string): Promise<ShellResult> {
    this.#shell.write(`{ ${command}\n} </dev/null; printf '\\n${END} %s\\n' $?\n`);
    const lines: string[] = [];
    for (;;) {
      const { value } = await this.#lines.next();
      if (value === undefined) throw new Error(`the machine stopped during: ${command}`);
      if (value.startsWith(END)) {
        return { code: Number(value.slice(END.length)), output: lines.join('\n').trim() };
      }
      lines.push(value);
    }
  }

  /** @returns the output. @throws Error unless the command succeeds */
  async run(command: string): Promise<string> {
    const { code, output } = await this.attempt(command);
    if (code !== 0) throw new Error(`exit code ${code} of ${command.slice(0, 400)}:\n${output}`);
    return output;
  }

  /** Bytes written to a block device so far. */
  async bytesWritten(device: string): Promise<number> {
    const statistics = await this.run(`cat /sys/dev/block/$(stat -Lc %Hr:%Lr ${device})/stat`);
    return Number(statistics.split(/\s+/)[6]) * 512;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#process.kill();
    await this.#exited;
    this.#shell.destroy();
  }
}

/** Listens on a free loopback port. */
export async function listen(): Promise<{ readonly server: Server; readonly port: number }> {
  const server = createServer().listen(0, '127.0.0.1').unref();
  await once(server, 'listening');
  return { server, port: (server.address() as AddressInfo).port };
}

/** Polls with the timeout of these tests. */
export const until: ReturnType<typeof untilWithin> = untilWithin(WAIT_MS, 250);
