/** The two clusters that the benchmark and the chaos suite compare, with default timeouts. */
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  allServe,
  clientOf,
  startDeployment,
  startLoad,
  type SlotSettings,
} from '@witan/devcluster';
import { startEtcd } from '../etcd-system.ts';
import { PATHS } from '../grpc/etcd-wire.ts';
import { GrpcClient } from '../grpc/grpc-client.ts';
import { Members } from '../members.ts';
import { putRequest } from '../scenarios/load.ts';
import { nowMs, type Request, type Subject } from './series.ts';

const LOAD_MS = 24 * 3_600_000;
/** Between two requests of a client. */
const PAUSE_MS = 50;

/** How a cluster and its clients run. */
export interface SubjectOptions {
  readonly clients: number;
  /** Whether each member has that many clients of its own. By default they know all members. */
  readonly isPerMember?: boolean;
  /**
   * etcd drops a write that it has forwarded to a failed leader, and reports that only after
   * seconds. Its clients retry sooner, so that the result shows the servers' failover time.
   */
  readonly etcdAttemptMs: number;
  readonly etcdRetryMs: number;
  readonly etcdLog?: string;
  /** Default: loopback. */
  readonly places?: readonly SlotSettings[];
  readonly signal?: AbortSignal;
}

/** The endpoints that each group of clients knows. */
function groupsOf(all: readonly string[], options: SubjectOptions): readonly (readonly string[])[] {
  return options.isPerMember === true ? all.map((one) => [one]) : [all];
}

/** Three Coordinators, and attested workloads that request certificates through the SDK. */
export async function startWitanSubject(
  directory: string,
  options: SubjectOptions,
): Promise<Subject> {
  // The simulated hardware counts the command that enters a namespace as an override.
  const allowOverrides = options.places !== undefined;
  const deployment = await startDeployment(directory, { ...options, allowOverrides });
  const { cluster } = deployment;
  const initdata = await deployment.initdata('orders');
  const loads = await Promise.all(
    groupsOf(cluster.endpoints, options).map((endpoints) =>
      startLoad(cluster, initdata, {
        endpoints,
        workload: 'orders',
        channel: 'kept',
        concurrency: options.clients,
        pauseMs: PAUSE_MS,
        durationMs: LOAD_MS,
      }),
    ),
  );
  const lines = async () => (await Promise.all(loads.map((load) => load.lines()))).flat();
  // A client keeps one connection, so one client per replica avoids a handshake for each poll.
  const watchers = await Promise.all(cluster.endpoints.map((one) => clientOf(cluster, [one])));
  const slotOf = (member: number): string => cluster.slots[member]?.slot ?? '';
  return {
    system: 'witan',
    healthy: async () => {
      const answers = await Promise.all(watchers.map((client) => client.getStatus()));
      const all = answers.flat().flatMap((answer) => (answer.kind === 'ok' ? [answer.status] : []));
      const leader = all.find(({ role }) => role === 'leader');
      if (leader === undefined || !allServe(cluster, all)) return undefined;
      if (all.some(({ term }) => term !== leader.term)) return undefined;
      return { leader: cluster.endpoints.indexOf(leader.endpoint), term: leader.term };
    },
    fail: async (member, fault) => {
      if (fault === 'kill') await cluster.killSlot(slotOf(member));
      else await cluster.signalSlot(slotOf(member), 'SIGSTOP');
    },
    heal: async (member, fault) => {
      if (fault === 'kill') await cluster.startSlot(slotOf(member));
      else await cluster.signalSlot(slotOf(member), 'SIGCONT');
    },
    requests: async () =>
      (await lines()).flatMap((line): readonly Request[] => {
        if (line.kind !== 'acknowledged' && line.kind !== 'failed') return [];
        const endedMs = line.kind === 'failed' ? line.atMs : line.acknowledgedMs;
        return [{ sentMs: line.sentMs, endedMs, isFailed: line.kind === 'failed' }];
      }),
    stopClients: async () => void (await Promise.all(loads.map((load) => load.stop()))),
    close: async () => {
      for (const client of watchers) client.close();
      await cluster.shutdown();
    },
  };
}

/** Three etcd servers, and clients that write a key. */
export async function startEtcdSubject(
  directory: string,
  options: SubjectOptions,
): Promise<Subject> {
  const log = await open(options.etcdLog ?? join(directory, 'etcd.log'), 'w');
  const placed = options.places?.map(({ address, through = [] }, at) => {
    const host = address.slice(0, address.lastIndexOf(':'));
    return { name: `etcd-${at}`, client: `${host}:2379`, peer: `${host}:2380`, through };
  });
  const servers = await startEtcd(directory, { log: log.fd, members: placed });
  const members = new Members(servers.endpoints);
  const requests: Request[] = [];
  const stopped = new AbortController();
  const clients = groupsOf(servers.endpoints, options).flatMap((endpoints) =>
    Array.from({ length: options.clients }, (_, at) =>
      writeToEtcd(endpoints, at, options, stopped.signal, (request) => requests.push(request)),
    ),
  );
  const stopClients = async (): Promise<void> => {
    stopped.abort();
    await Promise.all(clients);
  };
  return {
    system: 'etcd',
    healthy: async () => {
      if ((await members.following()) < servers.endpoints.length) return undefined;
      const leader = await members.leader();
      return leader < 0 ? undefined : { leader, term: await members.term() };
    },
    fail: async (member, fault) => {
      if (fault === 'kill') await servers.kill(member);
      else servers.signal(member, 'SIGSTOP');
    },
    heal: (member, fault) => {
      if (fault === 'kill') servers.start(member);
      else servers.signal(member, 'SIGCONT');
      return Promise.resolve();
    },
    requests: () => Promise.resolve(requests),
    stopClients,
    close: async () => {
      await stopClients();
      members.close();
      await servers.stop();
      await log.close();
    },
  };
}

/** One client. After a failed attempt it moves on to the next server. */
async function writeToEtcd(
  endpoints: readonly string[],
  first: number,
  { etcdAttemptMs, etcdRetryMs }: SubjectOptions,
  stopped: AbortSignal,
  onEnded: (request: Request) => void,
): Promise<void> {
  let at = first;
  const connect = (): GrpcClient => new GrpcClient(endpoints[at % endpoints.length] ?? '');
  let client = connect();
  let sentMs = nowMs();
  while (!stopped.aborted) {
    try {
      await client.call(PATHS.put, putRequest(first), etcdAttemptMs);
      onEnded({ sentMs, endedMs: nowMs(), isFailed: false });
      await sleep(PAUSE_MS);
      sentMs = nowMs();
    } catch {
      client.close();
      await sleep(etcdRetryMs);
      at += 1;
      client = connect();
    }
  }
  client.close();
}
