/** A group of three etcd servers with their own defaults and fsync on. */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { freePorts } from './ports.ts';
import { killProcess } from './processes.ts';
import type { RunningSystem } from './system.ts';

const MEMBERS = 3;

/** What to do when there is no etcd. */
export const ETCD_MISSING =
  'etcd is not installed. On Debian: apt-get install etcd-server. Or run with --skip-etcd.';

/** First line of `etcd --version`; undefined when it is not installed. */
export function etcdVersion(): string | undefined {
  const { stdout, status } = spawnSync('etcd', ['--version'], { encoding: 'utf8' });
  return status === 0 ? stdout.split('\n')[0] : undefined;
}

/** Where a server runs. */
export interface EtcdLocation {
  /** host:port for clients. */
  readonly client: string;
  /** host:port for the other servers. */
  readonly peer: string;
  /** Command that puts a program there; empty for this process's own network. */
  readonly through: readonly string[];
}

/** Servers that can be stopped and started one by one. */
export interface EtcdSystem extends RunningSystem {
  /** Starts a member that has ended, on its data. */
  start(member: number): void;
  signal(member: number, signal: 'SIGSTOP' | 'SIGCONT'): void;
}

/** Where servers run, and where they say what is wrong. */
export interface EtcdOptions {
  /** Default: loopback. */
  readonly places?: readonly EtcdLocation[];
  /** A file descriptor. Default: standard error. */
  readonly log?: number;
}

/** Starts three servers. */
export async function startEtcd(directory: string, options: EtcdOptions = {}): Promise<EtcdSystem> {
  const home = await mkdtemp(join(directory, 'etcd-'));
  const places = options.places ?? (await loopback());
  const launch = (at: number): ChildProcess =>
    launchMember(home, places, at, options.log ?? 'inherit');
  const children = places.map((_, at) => launch(at));
  return {
    name: 'etcd',
    endpoints: places.map(({ client }) => client),
    kill: (member) => killProcess(children[member]),
    start: (member) => {
      children[member] = launch(member);
    },
    signal: (member, signal) => {
      children[member]?.kill(signal);
    },
    stop: async () => {
      await Promise.all(children.map(killProcess));
      await rm(home, { recursive: true, force: true });
    },
  };
}

const nameOf = (member: number): string => `member-${member + 1}`;

async function loopback(): Promise<readonly EtcdLocation[]> {
  const ports = await freePorts(2 * MEMBERS);
  return Array.from({ length: MEMBERS }, (_, at) => ({
    client: `127.0.0.1:${ports[at]}`,
    peer: `127.0.0.1:${ports[MEMBERS + at]}`,
    through: [],
  }));
}

function launchMember(
  home: string,
  places: readonly EtcdLocation[],
  member: number,
  log: number | 'inherit',
): ChildProcess {
  const initial = places.map(({ peer }, at) => `${nameOf(at)}=http://${peer}`).join(',');
  const { client = '', peer = '', through = [] } = places[member] ?? {};
  const options = [
    ['--name', nameOf(member)],
    ['--data-dir', join(home, nameOf(member))],
    ['--listen-client-urls', `http://${client}`],
    ['--advertise-client-urls', `http://${client}`],
    ['--listen-peer-urls', `http://${peer}`],
    ['--initial-advertise-peer-urls', `http://${peer}`],
    ['--initial-cluster', initial],
    ['--logger', 'zap'],
    ['--log-level', 'error'],
  ];
  const [command = 'etcd', ...args] = [...through, 'etcd', ...options.flat()];
  return spawn(command, args, { stdio: ['ignore', 'ignore', log] });
}
