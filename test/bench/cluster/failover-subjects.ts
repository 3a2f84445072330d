/** The two clusters of `npm run bench -- failover`, both with their default timeouts. */
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { startDeployment } from '../../../packages/devcluster/src/deployment.ts';
import { allServe, clientOf, startLoad } from '../../../packages/devcluster/src/harness.ts';
import { GrpcClient, Members, PATHS, putRequest, startEtcd } from '../src/index.ts';
import { CLIENTS, nowMs, PAUSE_MS, type Request, type Subject } from './failover.ts';

const LOAD_MS = 24 * 3_600_000;
/**
 * etcd drops a write that it has forwarded to a failed leader, and reports that only after seconds.
 * Its clients retry sooner, so that the result shows the servers' failover time.
 */
const ETCD_ATTEMPT_MS = 200;
const ETCD_RETRY_MS = 5;

/** Three Coordinators, and attested workloads that request certificates through the SDK. */
export async function startWitanSubject(directory: string): Promise<Subject> {
  const deployment = await startDeployment(directory);
  const { cluster } = deployment;
  const load = await startLoad(cluster, await deployment.initdata('orders'), {
    workload: 'orders',
    channel: 'kept',
    concurrency: CLIENTS,
    pauseMs: PAUSE_MS,
    durationMs: LOAD_MS,
  });
  // A client keeps one connection, so one client per replica avoids a handshake for each poll.
  const watchers = await Promise.all(cluster.endpoints.map((one) => clientOf(cluster, [one])));
  const slotOf = (member: number): string => cluster.slots[member]?.slot ?? '';
  return {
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
      (await load.lines()).flatMap((line): readonly Request[] => {
        if (line.kind !== 'acknowledged' && line.kind !== 'failed') return [];
        const endedMs = line.kind === 'failed' ? line.atMs : line.acknowledgedMs;
        return [{ sentMs: line.sentMs, endedMs, isFailed: line.kind === 'failed' }];
      }),
    stopClients: async () => void (await load.stop()),
    close: async () => {
      for (const client of watchers) client.close();
      await cluster.shutdown();
    },
  };
}

/** Three etcd servers, and clients that write a key. */
export async function startEtcdSubject(directory: string): Promise<Subject> {
  const log = await open(join(directory, 'etcd.log'), 'w');
  const servers = await startEtcd(directory, { log: log.fd });
  const members = new Members(servers.endpoints);
  const requests: Request[] = [];
  const stopped = new AbortController();
  const clients = Array.from({ length: CLIENTS }, (_, at) =>
    writeToEtcd(servers.endpoints, at, stopped.signal, (request) => requests.push(request)),
  );
  const stopClients = async (): Promise<void> => {
    stopped.abort();
    await Promise.all(clients);
  };
  return {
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
  stopped: AbortSignal,
  onEnded: (request: Request) => void,
): Promise<void> {
  let at = first;
  const connect = (): GrpcClient => new GrpcClient(endpoints[at % endpoints.length] ?? '');
  let client = connect();
  let sentMs = nowMs();
  while (!stopped.aborted) {
    try {
      await client.call(PATHS.put, putRequest(first), ETCD_ATTEMPT_MS);
      onEnded({ sentMs, endedMs: nowMs(), isFailed: false });
      await sleep(PAUSE_MS);
      sentMs = nowMs();
    } catch {
      client.close();
      await sleep(ETCD_RETRY_MS);
      at += 1;
      client = connect();
    }
  }
  client.close();
}
