/** A native guest: systemd and Kata's agent in namespaces of their own. */
import { execFile, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, openSync, closeSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import { until } from '@witan/suite';
import { closingParameters } from '../../packages/cli/src/kata/closing-parameters.ts';
import { guestLayer, nativeLayer } from './guest-root.ts';
import { componentsLayer } from './real/components.ts';
import type { Rig } from './rig.ts';
import { dial, type Connection } from './ttrpc.ts';

/** What the host gives a guest. */
export interface GuestOptions {
  /** Unique in this run. */
  readonly name: string;
  readonly initdata?: Uint8Array | undefined;
  /** The initdata whose digest the hardware has measured. Default: `initdata`. */
  readonly measured?: Uint8Array;
  /** Added to Kata's own kernel parameters. Default: those that close a stock guest. */
  readonly parameters?: readonly string[];
  /** Directories that the kernel or an extension provides. Default: the TEE driver's. */
  readonly directories?: readonly string[];
  /** Files of the guest to delete before it starts. */
  readonly removed?: readonly string[];
  /** Keeps the agent's short timeout, which is how it notices that a component has exited. */
  readonly shouldEnd?: boolean;
  /** Path of a network namespace. Default: a new one. */
  readonly network?: string;
  /** Runs the real guest components, with the room for images that such a machine has. */
  readonly real?: { readonly memoryMiB: number; readonly runShare: number } | undefined;
}

/** A guest that has started its agent, or has ended instead. */
export interface Guest {
  readonly directory: string;
  /** Undefined if the guest ended before its agent listened. */
  readonly agent: Connection | undefined;
  /** The path at which the test sees a file of the guest. */
  readonly pathOf: (path: string) => string;
  /** Runs a shell script as root in the guest's namespaces, and returns its output. */
  readonly shell: (script: string) => Promise<string>;
  readonly stop: () => Promise<void>;
}

export const TEE_DRIVER = '/sys/devices/platform/sev-guest';
const KATA_PARAMETERS = [
  'systemd.unit=kata-containers.target',
  'systemd.mask=systemd-networkd.service',
  'systemd.mask=systemd-networkd.socket',
];
const DOMAIN_NAME = 'sysctl.kernel.domainname=';
const BOOT_MS = 180_000;
const SECTOR_BYTES = 512;
/** The share of its memory that the kernel of a TDX guest leaves. */
const USABLE = 1856 / 2048;

/** The parameters that `witan evidence reference-values` adds for an SEV-SNP guest. */
export function closedGuest(hasCocoExtension = false): readonly string[] {
  return closingParameters({ tee: 'snp', hasCocoExtension, verityTable: undefined });
}

/** The disk on which Kata passes initdata to a guest. */
function initdataDisk(initdata: Uint8Array): Buffer {
  const packed = gzipSync(initdata);
  const disk = Buffer.alloc(Math.ceil((16 + packed.length) / SECTOR_BYTES) * SECTOR_BYTES);
  disk.write('initdata');
  disk.writeBigUInt64LE(BigInt(packed.length), 8);
  packed.copy(disk, 16);
  return disk;
}

/** Writes the files of `boot.sh`, which does with the parameters what a kernel would. */
function writeLaunch(directory: string, options: GuestOptions, words: readonly string[]): void {
  const { initdata, measured = initdata, directories = [TEE_DRIVER], removed = [] } = options;
  const write = (name: string, content: string | Uint8Array): void => {
    writeFileSync(join(directory, name), content);
  };
  const lines = (items: readonly string[]): string => items.map((one) => `${one}\n`).join('');
  for (const name of ['memory', 'shared']) mkdirSync(join(directory, name), { recursive: true });
  const domainName = words.findLast((word) => word.startsWith(DOMAIN_NAME)) ?? '';
  write('cmdline', `${words.join(' ')}\n`);
  write('domainname', domainName.slice(DOMAIN_NAME.length).replaceAll('"', ''));
  write('shared/environment', lines(words.filter((word) => /^\w+=/.test(word))));
  write('shared/host-data', measured ? createHash('sha256').update(measured).digest('hex') : '');
  write('directories', lines(directories));
  write('removed', lines(removed));
  write('console', '');
  const { real } = options;
  const size = (share = 1 / 2): string =>
    real ? `${Math.floor(real.memoryMiB * USABLE * share)}m` : '50%';
  write('sizes', `${size(real?.runShare)} ${size()}\n`);
  if (initdata !== undefined) write('initdata.img', initdataDisk(initdata));
}

/** Resolves when the agent listens or the guest has ended. */
export async function startGuest(rig: Rig, options: GuestOptions): Promise<Guest> {
  const directory = join(rig.directory, 'guests', options.name);
  const words = [...KATA_PARAMETERS, ...(options.parameters ?? closedGuest())];
  // The default of six seconds is too short for a busy machine.
  if (options.shouldEnd !== true) words.push('agent.launch_process_timeout=120');
  writeLaunch(directory, options, words);
  const top = options.real ? [componentsLayer(rig)] : [];
  const layers = [...top, nativeLayer(rig), guestLayer(rig), join(rig.cache, 'root')].join(':');
  const images = join(rig.directory, 'layers');
  mkdirSync(images, { recursive: true });
  const log = openSync(join(directory, 'boot.log'), 'w');
  const systemd = words.filter((word) => word.startsWith('systemd.'));
  const child = spawn(
    join(import.meta.dirname, 'guest/boot.sh'),
    [directory, layers, images, process.execPath, options.network ?? '', ...systemd],
    { stdio: ['ignore', log, log] },
  );
  closeSync(log);
  const ended = once(child, 'exit');
  const hasEnded = (): boolean => child.exitCode !== null || child.signalCode !== null;
  const agent = await until(`the agent in ${directory}`, BOOT_MS, async () =>
    hasEnded() ? null : await dial(join(directory, 'shared/agent.sock')).catch(() => undefined),
  );
  const init = (): string =>
    readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').trim();
  return {
    directory,
    pathOf: (path) => `/proc/${init()}/root${path}`,
    agent: agent ?? undefined,
    shell: async (script) => {
      const enter = ['--target', init(), '--mount', '--pid', '--net', '--uts', '--ipc'];
      const env = { PATH: '/usr/local/bin:/usr/sbin:/usr/bin' };
      const command = [...enter, '/bin/sh', '-ec', script];
      return (await promisify(execFile)('nsenter', command, { env, maxBuffer: 2 ** 28 })).stdout;
    },
    stop: async () => {
      child.kill('SIGKILL');
      await ended;
    },
  };
}
