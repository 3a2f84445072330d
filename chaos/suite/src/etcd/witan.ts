/** Three Coordinators, and workloads that have certificates issued by them. */
import { allServe, startLoad, type Load } from '@witan/devcluster';
import { startProcessFixture, type ProcessFixture } from '../fixture/processes/fixture.ts';
import { leaderOf } from '../fixture/fixture.ts';
import { until } from '../until.ts';
import { linksOf, POLL_MS, RHYTHM, type Contender } from './contender.ts';

const WHOLE_MS = 60_000;
/** More than any run; clients are ended before. */
const FOREVER_MS = 2 ** 31 - 1;
const WORKLOAD = 'orders';

/** Starts a cluster with the example deployment, and clients at each of its slots. */
export async function startWitanContender(
  directory: string,
  signal: AbortSignal,
): Promise<Contender> {
  const fixture = await startProcessFixture({ directory, signal });
  try {
    const { cluster } = fixture.deployment;
    const initdata = await fixture.deployment.initdata(WORKLOAD);
    const loads = await Promise.all(
      cluster.endpoints.map((endpoint) =>
        startLoad(cluster, initdata, {
          endpoints: [endpoint],
          workload: WORKLOAD,
          channel: 'kept',
          concurrency: RHYTHM.clientsPerMember,
          pauseMs: RHYTHM.pauseMs,
          durationMs: FOREVER_MS,
        }),
      ),
    );
    return new WitanContender(fixture, loads);
  } catch (error) {
    await fixture.close();
    throw error;
  }
}

class WitanContender implements Contender {
  readonly system = 'witan';
  readonly #fixture: ProcessFixture;
  readonly #loads: readonly Load[];

  constructor(fixture: ProcessFixture, loads: readonly Load[]) {
    this.#fixture = fixture;
    this.#loads = loads;
  }

  get members(): readonly string[] {
    return this.#fixture.slots;
  }

  async leader(): Promise<string> {
    const ask = async (): Promise<string | undefined> =>
      leaderOf(await this.#fixture.statuses())?.slot;
    return await until('a leader', WHOLE_MS, ask, POLL_MS);
  }

  kill(member: string): Promise<void> {
    return this.#fixture.kill(member);
  }

  start(member: string): Promise<void> {
    return this.#fixture.start(member);
  }

  pause(member: string): Promise<void> {
    return this.#fixture.pause(member);
  }

  resume(member: string): Promise<void> {
    return this.#fixture.resume(member);
  }

  lose(member: string, part: number): Promise<void> {
    return this.#fixture.setLinks(linksOf(member, this.members, part));
  }

  async whole(): Promise<void> {
    const isWhole = async (): Promise<true | undefined> =>
      allServe(this.#fixture, await this.#fixture.statuses()) || undefined;
    await until('every slot to vote', WHOLE_MS, isWhole, POLL_MS);
  }

  async writes(): Promise<readonly number[]> {
    const all = await Promise.all(this.#loads.map((load) => load.acknowledged()));
    return all
      .flat()
      .map(({ acknowledgedMs }) => acknowledgedMs)
      .toSorted((a, b) => a - b);
  }

  /** The clients are guests of the fixture's hardware and end with it. */
  close(): Promise<void> {
    return this.#fixture.close();
  }
}
