/**
 * Stands between Kata's shims and QEMU. It rewrites each launch for emulation, and relays the
 * shim's requests to the agent over a serial port.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { until } from '@witan/suite';
import { Recording } from '../recording.ts';
import { atMostOnce, type Rig } from '../rig.ts';
import { dial, serve, type Connection } from '../ttrpc.ts';
import { bootFiles, layersDisk } from './disks.ts';
import { emulatedArguments, launchOf, type Launch } from './qemu-arguments.ts';

/** What happens when a shim starts QEMU. */
export type Treatment = 'refuse' | 'boot' | 'boot without the shim';

/** One launch. */
export interface Machine extends Launch {
  readonly runtimeClass: string;
  readonly directory: string;
  readonly recording: Recording;
  /** Resolves when the agent responds, or to undefined if the guest ends first or never boots. */
  readonly agent: Promise<Connection | undefined>;
  /** Reads a file of `directory`. */
  readonly read: (name: 'console' | 'policy.jsonl') => string;
  /** Cuts the power of a guest that runs. */
  readonly stop: () => void;
}

const TEE_DRIVERS = {
  snp: '/sys/devices/platform/sev-guest',
  tdx: '/sys/devices/virtual/misc/tdx_guest',
};
/** These suit an emulated processor, and change nothing that the scenarios look at. */
const FOR_SPEED = [
  'mitigations=off',
  'cryptomgr.notests',
  'no_timer_check',
  'tsc=reliable',
  'init_on_alloc=0',
  'agent.hotplug_timeout=120',
];
const HEALTH_CHECK = { service: 'grpc.Health', method: 'Check', payload: new Uint8Array() };
const QEMU_START_MS = 60_000;

async function agentIn(directory: string): Promise<Connection | undefined> {
  const path = join(directory, 'serial.sock');
  const agent = await until(path, QEMU_START_MS, () => dial(path).catch(() => undefined));
  // QEMU keeps the request until the guest opens the port.
  return (await agent.call(HEALTH_CHECK)).code === 0 ? agent : undefined;
}

/** Runs until the test ends. */
export class Machines {
  /** Has a socket for each context ID. */
  readonly sockets: string;
  /** All launches so far, the oldest first. */
  readonly launched: Machine[] = [];
  /** Decides about each launch, by its runtime class. */
  treat: (runtimeClass: string) => Treatment = () => 'boot';
  readonly #rig: Rig;

  constructor(rig: Rig) {
    this.#rig = rig;
    this.sockets = join(rig.directory, 'vm/sockets');
    mkdirSync(this.sockets, { recursive: true });
    const server = createServer({ allowHalfOpen: true }, (socket) => void this.#answer(socket));
    server.listen(join(this.sockets, 'launch.sock'));
  }

  /** Writes the program that a class's configuration names in place of QEMU. */
  writeLauncher(path: string, runtimeClass: string): void {
    const ask = `socat -t 600 - UNIX-CONNECT:${this.sockets}/launch.sock`;
    const lines = [
      '#!/usr/bin/env bash',
      `mapfile -d '' args < <(printf '%s\\0' $$ ${runtimeClass} "$@" | ${ask})`,
      '[ ${#args[@]} != 0 ] || exit 1',
      'exec qemu-system-x86_64 "${args[@]}"',
    ];
    writeFileSync(path, `${lines.join('\n')}\n`, { mode: 0o755 });
  }

  async #answer(socket: Socket): Promise<void> {
    const request = await text(socket.iterator({ destroyOnReturn: false }));
    const [pid, runtimeClass = '', ...args] = request.split('\0').slice(0, -1);
    const emulated = this.#launch(Number(pid), runtimeClass, args);
    socket.end(emulated.map((one) => `${one}\0`).join(''));
  }

  #launch(pid: number, runtimeClass: string, args: readonly string[]): readonly string[] {
    const rig = this.#rig;
    const launch = launchOf(args);
    const treatment = this.treat(runtimeClass);
    const directory = join(rig.directory, 'vm', String(this.launched.length));
    mkdirSync(directory);
    writeFileSync(join(directory, 'arguments'), args.join('\n'));
    const machine = {
      ...launch,
      runtimeClass,
      directory,
      recording: new Recording(rig),
      agent: treatment === 'refuse' ? Promise.resolve(undefined) : agentIn(directory),
      read: (name: string) => readFileSync(join(directory, name), 'utf8'),
      stop: () => void process.kill(pid, 'SIGKILL'),
    };
    this.launched.push(machine);
    if (treatment === 'refuse') return [];
    if (treatment === 'boot') void this.#relay(machine);
    const parameters = [
      ...FOR_SPEED,
      `witan_test.driver=${TEE_DRIVERS[launch.tee]}`,
      `witan_test.host_data=${launch.hostData}`,
      ...(rig.record === undefined ? [] : ['agent.log=debug']),
    ];
    const layers = layersDisk(rig);
    return emulatedArguments(args, { ...bootFiles(rig), layers, directory, parameters });
  }

  async #relay({ agent: booting, contextId, recording }: Machine): Promise<void> {
    const agent = await booting;
    if (agent === undefined) return;
    serve(join(this.sockets, `${contextId}.sock`), (call) =>
      recording.note(call, agent.call(call)),
    );
  }
}

/** Starts the service when the first scenario needs it. */
export const machinesOf: (rig: Rig) => Machines = atMostOnce((rig) => new Machines(rig));
