/** Starts etcd servers. */
import { spawn, type ChildProcess } from 'node:child_process';
import { freePorts } from './ports.ts';

/** One server. Addresses are host:port. */
export interface EtcdMember {
  readonly name: string;
  readonly client: string;
  readonly peer: string;
  /** A command prefix that enters its network namespace. */
  readonly through?: readonly string[];
}

/** Members at free ports. */
export async function loopbackMembers(count: number): Promise<readonly EtcdMember[]> {
  const ports = await freePorts(2 * count);
  return Array.from({ length: count }, (_, at) => ({
    name: `etcd-${at}`,
    client: `127.0.0.1:${ports[at]}`,
    peer: `127.0.0.1:${ports[count + at]}`,
  }));
}

/** The flags that a server and `etcdctl snapshot restore` have in common. */
export function memberFlags(
  member: EtcdMember,
  members: readonly EtcdMember[],
  directory: string,
): readonly string[] {
  return [
    `--name=${member.name}`,
    `--data-dir=${directory}/${member.name}`,
    `--initial-cluster=${members.map(({ name, peer }) => `${name}=http://${peer}`).join()}`,
    `--initial-advertise-peer-urls=http://${member.peer}`,
  ];
}

/** Starts a member with its data below `directory`. It uses TLS only if `flags` say so. */
export function launchEtcd(
  member: EtcdMember,
  members: readonly EtcdMember[],
  directory: string,
  options: { readonly flags?: Readonly<Record<string, string>>; readonly log?: number } = {},
): ChildProcess {
  const flags = Object.entries({
    'listen-client-urls': `http://${member.client}`,
    'advertise-client-urls': `http://${member.client}`,
    'listen-peer-urls': `http://${member.peer}`,
    logger: 'zap',
    'log-level': 'error',
    ...options.flags,
  }).map(([flag, value]) => `--${flag}=${value}`);
  const [command, ...args] = [...(member.through ?? []), 'etcd', ...flags];
  args.push(...memberFlags(member, members, directory));
  return spawn(command ?? 'etcd', args, { stdio: ['ignore', 'ignore', options.log ?? 'ignore'] });
}
