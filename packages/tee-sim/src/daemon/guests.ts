/**
 * Manages one host's guests: launches measured programs as processes, each with its own hardware
 * link, and stops them. Processes are addressed only through their child handles, never by name or
 * process group.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { createHash } from 'node:crypto';
import { closeSync, mkdirSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { toHex } from '@witan/core';
import { cachedEntry } from '../bundle-cache.ts';
import { TeeSimError } from '../errors.ts';
import { guestHardware, type GuestHardware } from '../hardware/guest-hardware.ts';
import type { SimulatedHost } from '../hardware/host.ts';
import { TIMING_VARIABLE } from '../hardware/timing.ts';
import {
  CONTROL_LIMITS,
  type GuestExit,
  type GuestSignal,
  type GuestStatus,
} from '../wire/control.ts';
import { INITDATA_VARIABLE, POWER_FD_VARIABLE, TSM_FD_VARIABLE } from '../wire/guest-link.ts';
import { serveGuestLink } from './guest-link.ts';
import type { LaunchRequest } from './launch-request.ts';
import { modulePath, REPOSITORY_ROOT } from '../programs.ts';
import { measureProgram, type MeasuredProgram } from './measure.ts';

const LINK_FD = 3;
const POWER_FD = 4;
const POWER_MODULE = modulePath('packages/tee-sim/src/guest/power.ts', 'power');

interface Guest {
  readonly guestId: string;
  readonly child: ChildProcess;
  readonly pid: number;
  readonly program: string;
  readonly chip: string;
  readonly hardware: GuestHardware;
  readonly exited: Promise<GuestExit>;
  exit: GuestExit | undefined;
}

export interface GuestsOptions {
  readonly host: SimulatedHost;
  /** Private directory for the initdata files of running guests. */
  readonly directory: string;
}

/** All guests of this daemon. */
export class Guests {
  readonly #host: SimulatedHost;
  readonly #directory: string;
  readonly #guests = new Map<string, Guest>();
  #launched = 0;
  #launching = 0;
  #stopping = false;

  constructor(options: GuestsOptions) {
    this.#host = options.host;
    this.#directory = join(options.directory, 'guests');
    // Remove files left by a killed daemon; its guests died with it.
    rmSync(this.#directory, { recursive: true, force: true });
    mkdirSync(this.#directory, { mode: 0o700 });
  }

  /** @throws TeeSimError TEESIM_LIMIT, TEESIM_STOPPING, TEESIM_LAUNCH_FAILED or TEESIM_PROGRAM_… */
  async launch(request: LaunchRequest): Promise<GuestStatus> {
    this.#admit();
    this.#launching += 1;
    try {
      const program = await measureProgram(request.program, request.vcpus);
      const entryPath = await cachedEntry(program.entryPath, program.digest);
      return statusOf(await this.#start(request, { ...program, entryPath }));
    } finally {
      this.#launching -= 1;
    }
  }

  /** @throws TeeSimError TEESIM_GUEST_UNKNOWN or TEESIM_GUEST_EXITED */
  signal(guestId: string, signal: GuestSignal): void {
    const guest = this.#get(guestId);
    if (guest.exit !== undefined || !guest.child.kill(signal)) {
      throw new TeeSimError('TEESIM_GUEST_EXITED', { fields: { guestId } });
    }
  }

  /** @throws TeeSimError TEESIM_GUEST_UNKNOWN */
  async wait(guestId: string): Promise<GuestExit> {
    return await this.#get(guestId).exited;
  }

  list(): readonly GuestStatus[] {
    return [...this.#guests.values()].map(statusOf);
  }

  /** Kills a guest if it is still running. */
  kill(guestId: string): void {
    const guest = this.#guests.get(guestId);
    if (guest?.exit === undefined) guest?.child.kill('SIGKILL');
  }

  /**
   * Stops all guests with SIGTERM, then SIGKILL, and rejects new launches.
   * @param graceMs time between the two signals
   */
  async stop(graceMs: number): Promise<void> {
    this.#stopping = true;
    const running = [...this.#guests.values()].filter((guest) => guest.exit === undefined);
    if (running.length === 0) return;
    for (const { child } of running) child.kill('SIGTERM');
    const ended = Promise.all(running.map(async ({ exited }) => await exited));
    const timer = new AbortController();
    await Promise.race([
      ended,
      sleep(graceMs, undefined, { signal: timer.signal }).catch(() => undefined),
    ]);
    timer.abort();
    for (const guest of running) if (guest.exit === undefined) guest.child.kill('SIGKILL');
    await ended;
  }

  #admit(): void {
    if (this.#stopping) throw new TeeSimError('TEESIM_STOPPING');
    const running = [...this.#guests.values()].filter((guest) => guest.exit === undefined).length;
    if (running + this.#launching >= CONTROL_LIMITS.guestsRunningMax) {
      throw new TeeSimError('TEESIM_LIMIT', 'too many guests are running', {
        fields: { expected: `at most ${CONTROL_LIMITS.guestsRunningMax}` },
      });
    }
  }

  async #start(request: LaunchRequest, program: MeasuredProgram): Promise<Guest> {
    this.#launched += 1;
    const guestId = `guest-${this.#launched}`;
    const hardware = this.#hardwareFor(request, program);
    const directory = join(this.#directory, guestId);
    mkdirSync(directory, { mode: 0o700 });
    const initdataPath = join(directory, 'initdata');
    writeFileSync(initdataPath, request.initdata, { mode: 0o600, flag: 'wx' });
    try {
      // Between admission and here the daemon may have begun to stop.
      if (this.#stopping) throw new TeeSimError('TEESIM_STOPPING');
      const child = spawnGuest(request, program, initdataPath);
      const exited = exitOf(guestId, child);
      const pid = await spawned(child, program);
      serveGuestLink(linkOf(child), hardware);
      const guest: Guest = {
        guestId,
        child,
        pid,
        program: program.name,
        chip: request.chip,
        hardware,
        exited,
        exit: undefined,
      };
      this.#guests.set(guestId, guest);
      void exited.then((exit) => this.#ended(guest, exit, directory));
      if (this.#stopping) child.kill('SIGKILL');
      return guest;
    } catch (error) {
      rmSync(directory, { recursive: true, force: true });
      throw error;
    }
  }

  #hardwareFor(request: LaunchRequest, program: MeasuredProgram): GuestHardware {
    const digest = createHash('sha256').update(request.initdata).digest();
    const inputs = {
      program: program.digest,
      vcpus: request.vcpus,
      configDigest: new Uint8Array(digest),
      chip: request.chip,
    };
    return guestHardware(this.#host, inputs, request.hardware, request.faults);
  }

  #ended(guest: Guest, exit: GuestExit, directory: string): void {
    guest.exit = exit;
    rmSync(directory, { recursive: true, force: true });
    const ended = [...this.#guests.values()].filter((other) => other.exit !== undefined);
    const surplus = ended.length - CONTROL_LIMITS.guestsEndedMax;
    for (const { guestId } of ended.slice(0, Math.max(0, surplus))) this.#guests.delete(guestId);
  }

  #get(guestId: string): Guest {
    const guest = this.#guests.get(guestId);
    if (guest !== undefined) return guest;
    throw new TeeSimError('TEESIM_GUEST_UNKNOWN', {
      fields: { guestId: guestId.slice(0, 64) },
    });
  }
}

function statusOf(guest: Guest): GuestStatus {
  return {
    guestId: guest.guestId,
    pid: guest.pid,
    program: guest.program,
    chip: guest.chip,
    tee: guest.hardware.tee,
    measurement: toHex(guest.hardware.measurement),
    rtmrs: guest.hardware.rtmrs.map(toHex),
    hostData: toHex(guest.hardware.configId),
    state: guest.exit === undefined ? 'running' : 'exited',
    exitCode: guest.exit?.exitCode ?? null,
    signal: guest.exit?.signal ?? null,
  };
}

/**
 * A Coordinator is long-lived and mostly idle, so a small V8 young generation saves 20 MB. Other
 * programs use the defaults.
 */
function nodeFlagsOf({ name }: MeasuredProgram): readonly string[] {
  return name.startsWith('coordinator') ? ['--max-semi-space-size=2'] : [];
}

/**
 * Node's compile cache, keyed by source digest. Like the installed packages next to it, it is not
 * measured: both rely on other users being unable to write to the repository. Without it, each
 * guest would load the type stripper, which costs 26 MB and most of its startup time.
 */
const COMPILE_CACHE: string = join(REPOSITORY_ROOT, 'node_modules/.cache/witan/compile-cache');

function spawnGuest(
  request: LaunchRequest,
  program: MeasuredProgram,
  initdataPath: string,
): ChildProcess {
  const opened: number[] = [];
  const output = (path: string | undefined): number | 'ignore' => {
    if (path === undefined) return 'ignore';
    const fd = openSync(path, 'a', 0o600);
    opened.push(fd);
    return fd;
  };
  try {
    const [command = process.execPath, ...args] = [
      ...request.through,
      process.execPath,
      ...nodeFlagsOf(program),
      '--import',
      POWER_MODULE,
      program.entryPath,
      ...program.args,
      ...request.args,
    ];
    return spawn(command, args, {
      cwd: request.cwd ?? program.rootPath,
      // The guest inherits only these two from the daemon's environment.
      env: {
        PATH: process.env['PATH'],
        [TIMING_VARIABLE]: process.env[TIMING_VARIABLE],
        ...request.env,
        NODE_COMPILE_CACHE: COMPILE_CACHE,
        [TSM_FD_VARIABLE]: String(LINK_FD),
        [POWER_FD_VARIABLE]: String(POWER_FD),
        [INITDATA_VARIABLE]: initdataPath,
      },
      stdio: ['ignore', output(request.stdoutPath), output(request.stderrPath), 'pipe', 'pipe'],
      // Use a separate session, so that Ctrl-C in the daemon's terminal reaches only the daemon.
      detached: true,
    });
  } catch (error) {
    throw launchFailed(program, error);
  } finally {
    for (const fd of opened) closeSync(fd);
  }
}

async function spawned(child: ChildProcess, program: MeasuredProgram): Promise<number> {
  await new Promise<void>((resolve, reject) => {
    child.once('spawn', resolve);
    child.once('error', (error) => reject(launchFailed(program, error)));
  });
  // Later errors are failed kills of a process that is gone.
  child.on('error', () => undefined);
  if (child.pid === undefined) throw launchFailed(program, undefined);
  for (const stream of child.stdio) stream?.on('error', () => undefined);
  return child.pid;
}

function exitOf(guestId: string, child: ChildProcess): Promise<GuestExit> {
  return new Promise((resolve) => {
    child.once('exit', (exitCode, signal) => resolve({ guestId, exitCode, signal }));
  });
}

function linkOf(child: ChildProcess): Duplex {
  const link = child.stdio[LINK_FD];
  if (link instanceof Duplex) return link;
  throw new TeeSimError('TEESIM_INTERNAL', 'the guest has no link');
}

function launchFailed(program: MeasuredProgram, cause: unknown): TeeSimError {
  return new TeeSimError('TEESIM_LAUNCH_FAILED', {
    fields: { program: program.name, entry: program.entryPath },
    cause,
  });
}
