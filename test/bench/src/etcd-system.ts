/** A group of three etcd servers with their own defaults and fsync on. */
import { spawnSync, type ChildProcess } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { launchEtcd, loopbackMembers, type EtcdMember } from '@witan/devcluster/servers';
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

/** Servers that can be stopped and started one by one. */
export interface EtcdSystem extends RunningSystem {
  /** Starts a member that has ended, on its data. */
  start(member: number): void;
  signal(member: number, signal: 'SIGSTOP' | 'SIGCONT'): void;
}

/** Where servers run, and where they say what is wrong. */
export interface EtcdOptions {
  /** Default: loopback. */
  readonly members?: readonly EtcdMember[] | undefined;
  /** A file descriptor. Default: standard error. */
  readonly log?: number;
}

/** Starts three servers. */
export async function startEtcd(directory: string, options: EtcdOptions = {}): Promise<EtcdSystem> {
  const home = await mkdtemp(join(directory, 'etcd-'));
  const { members = await loopbackMembers(MEMBERS), log = process.stderr.fd } = options;
  const launch = (member: EtcdMember): ChildProcess => launchEtcd(member, members, home, { log });
  const children = members.map(launch);
  return {
    name: 'etcd',
    endpoints: members.map(({ client }) => client),
    kill: (member) => killProcess(children[member]),
    start: (member) => {
      const ended = members[member];
      if (ended !== undefined) children[member] = launch(ended);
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
