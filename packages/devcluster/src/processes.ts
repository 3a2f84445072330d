/** The simulated hardware as a process of its own. */
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import {
  cachedEntry,
  connectTeeSim,
  modulePath,
  TIMING_VARIABLE,
  timingOf,
  type TeeSimClient,
} from '@witan/tee-sim';
import { DevClusterError } from './errors.ts';
import type { Layout } from './layout.ts';

/** Generating its RSA keys takes seconds, and much longer on a loaded machine. */
const START_MS = 120_000;
const POLL_MS = 50;

/** Resolves after a delay. */
export function sleepMs(delayMs: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, delayMs);
  });
}

/** Starts the daemon and connects to it. Making its keys takes a second or two the first time. */
export async function startTeeSim(
  layout: Layout,
  options: { readonly exitWithParent: boolean; readonly allowOverrides?: boolean },
): Promise<{ readonly client: TeeSimClient; readonly pid: number }> {
  const timing = timingOf(process.env);
  const main = await cachedEntry(modulePath('packages/tee-sim/src/main.ts', 'hardware'));
  const log = await open(layout.teeLog, 'a', 0o600);
  const flags = [
    ...(options.exitWithParent ? ['--exit-with-parent'] : []),
    ...(options.allowOverrides === true ? ['--allow-overrides'] : []),
  ];
  const child = spawn(process.execPath, [main, 'serve', '--directory', layout.tee, ...flags], {
    detached: true,
    stdio: ['ignore', log.fd, log.fd],
    env: {
      PATH: process.env['PATH'] ?? '',
      NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'],
      WITAN_TEST_BUNDLES: process.env['WITAN_TEST_BUNDLES'],
      ...(timing !== 'instant' && { [TIMING_VARIABLE]: timing }),
    },
  });
  let exited = false;
  child.once('exit', () => {
    exited = true;
  });
  child.unref();
  await log.close();
  const untilMs = performance.now() + START_MS;
  while (performance.now() < untilMs && !exited) {
    try {
      const client = await connectTeeSim(layout.tee);
      return { client, pid: child.pid ?? 0 };
    } catch {
      await sleepMs(POLL_MS);
    }
  }
  // Kill it, because the caller would not know about a process that starts late.
  if (!exited) child.kill('SIGKILL');
  const message = 'the simulated TEE did not start; check its log';
  throw new DevClusterError('DEVCLUSTER_START_FAILED', message, { fields: { log: layout.teeLog } });
}

/**
 * Whether a process is this directory's simulator daemon. After a reboot, the PID may belong to an
 * unrelated program, which must not be killed.
 */
export function isTeeSim(pid: number, layout: Layout): boolean {
  if (!isRunning(pid)) return false;
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0').includes(layout.tee);
  } catch {
    // Without /proc, only the PID is known.
    return process.platform !== 'linux';
  }
}

/** Whether a process exists. */
export function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
