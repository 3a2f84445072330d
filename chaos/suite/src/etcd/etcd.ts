/** etcd's own three servers, and clients that write to them as others do to Witan. */
import { setTimeout as sleep } from 'node:timers/promises';
import { GrpcClient, Members, PATHS, putRequest, startEtcd, type EtcdSystem } from '@witan/bench';
import type { FixtureNetwork } from '../fixture/processes/network.ts';
import { until } from '../until.ts';
import { linksOf, nowMs, POLL_MS, RHYTHM, type Contender } from './contender.ts';

const CLIENT_PORT = 2379;
const PEER_PORT = 2380;
const START_MS = 30_000;
/**
 * A write that a server has passed to a leader that is gone is lost, and etcd tells after seconds.
 * Clients give it up earlier, so that it is the servers' time that is measured and not theirs.
 */
const WRITE_MS = 500;

const MEMBERS = ['etcd-0', 'etcd-1', 'etcd-2'];

/** How servers are started. */
export interface EtcdContenderOptions {
  /** For their data. */
  readonly directory: string;
  /** A file descriptor for what they say. */
  readonly log: number;
  /** Default: loopback, where nothing can be cut. */
  readonly makeNetwork?: (members: readonly string[]) => Promise<FixtureNetwork>;
}

/** Starts servers and clients. */
export async function startEtcdContender(options: EtcdContenderOptions): Promise<Contender> {
  const { directory, log, makeNetwork } = options;
  const network = await makeNetwork?.(MEMBERS);
  const places = network?.places.map(({ address, through = [] }) => {
    const host = address.slice(0, address.lastIndexOf(':'));
    return { client: `${host}:${CLIENT_PORT}`, peer: `${host}:${PEER_PORT}`, through };
  });
  const servers = await startEtcd(directory, {
    log,
    ...(places === undefined ? {} : { places }),
  });
  const contender = new EtcdContender(servers, network);
  try {
    await contender.whole();
    contender.beginWrites();
    return contender;
  } catch (error) {
    await contender.close();
    throw error;
  }
}

class EtcdContender implements Contender {
  readonly system = 'etcd';
  readonly members: readonly string[] = MEMBERS;
  readonly #servers: EtcdSystem;
  readonly #network: FixtureNetwork | undefined;
  readonly #status: Members;
  readonly #acknowledged: number[] = [];
  readonly #loops: Promise<void>[] = [];
  readonly #ended = new AbortController();

  constructor(servers: EtcdSystem, network: FixtureNetwork | undefined) {
    this.#servers = servers;
    this.#network = network;
    this.#status = new Members(servers.endpoints);
  }

  beginWrites(): void {
    for (const endpoint of this.#servers.endpoints) {
      for (let client = 0; client < RHYTHM.clientsPerMember; client += 1) {
        this.#loops.push(this.#write(endpoint, this.#loops.length));
      }
    }
  }

  async leader(): Promise<string> {
    return MEMBERS[await this.#status.untilLeader(START_MS)] ?? '';
  }

  async kill(member: string): Promise<void> {
    await this.#servers.kill(MEMBERS.indexOf(member));
  }

  async start(member: string): Promise<void> {
    this.#servers.start(MEMBERS.indexOf(member));
    await Promise.resolve();
  }

  async pause(member: string): Promise<void> {
    this.#servers.signal(MEMBERS.indexOf(member), 'SIGSTOP');
    await Promise.resolve();
  }

  async resume(member: string): Promise<void> {
    this.#servers.signal(MEMBERS.indexOf(member), 'SIGCONT');
    await Promise.resolve();
  }

  async lose(member: string, part: number): Promise<void> {
    await this.#network?.setLinks(linksOf(member, MEMBERS, part));
  }

  async whole(): Promise<void> {
    const isWhole = async (): Promise<true | undefined> =>
      (await this.#status.following()) === MEMBERS.length || undefined;
    await until('three servers with one leader', START_MS, isWhole, POLL_MS);
  }

  async writes(): Promise<readonly number[]> {
    return await Promise.resolve(this.#acknowledged);
  }

  async close(): Promise<void> {
    this.#ended.abort();
    this.#status.close();
    await this.#servers.stop();
    await Promise.all(this.#loops);
    await this.#network?.close();
  }

  async #write(endpoint: string, number: number): Promise<void> {
    const { signal } = this.#ended;
    let client = new GrpcClient(endpoint);
    for (let turn = number; !signal.aborted; turn += this.#loops.length) {
      try {
        await client.call(PATHS.put, putRequest(turn), WRITE_MS);
        this.#acknowledged.push(nowMs());
      } catch {
        client.close();
        client = new GrpcClient(endpoint);
      }
      await sleep(RHYTHM.pauseMs, undefined, { signal }).catch(() => undefined);
    }
    client.close();
  }
}
