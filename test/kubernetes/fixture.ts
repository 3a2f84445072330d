/** The cluster under test as its owner works with it: through `witan` and kubectl alone. */
import { until, type Kubernetes, type Owner } from '@witan/suite';
import { measure, type LoadResult } from './load.ts';

/** What the workloads print of what they hold, and of whom they talked to. */
export interface WorkloadReport {
  readonly root?: string;
  readonly secret?: string;
  /** Names in the own certificate, as the other end saw it. */
  readonly self?: string;
  readonly peer?: string;
  readonly error?: string;
}

const TELL_MS = 60_000;

export class KubernetesFixture {
  readonly owner: Owner;
  readonly cluster: Kubernetes;
  /** What the load saw of each phase so far. */
  readonly seen: LoadResult[] = [];

  constructor(owner: Owner) {
    this.owner = owner;
    this.cluster = owner.cluster;
  }

  /**
   * Does something to the cluster while the load asks for certificates.
   *
   * @throws Error if no certificate follows, or a request failed without `mayFail`
   */
  async during(name: string, body: () => Promise<void>, mayFail = false): Promise<void> {
    const startedMs = Date.now();
    process.stdout.write(`${name} ...`);
    await body();
    const endedMs = Date.now();
    process.stdout.write(` ${((endedMs - startedMs) / 1000).toFixed(1)} s\n`);
    // At once: the next step may replace the pod that has the lines.
    const seen = await measure(this.cluster, { name, startedMs, endedMs });
    this.seen.push(seen);
    if (seen.failed > 0 && !mayFail) throw new Error(`${seen.failed} requests failed`);
  }

  /** What a workload's newest pod said when all went well for the first time. */
  async told(workload: string): Promise<WorkloadReport> {
    return await until(`a word of ${workload}`, TELL_MS, async () => {
      const text = await this.cluster.kubectl('logs', `deployment/${workload}`, '-c', workload);
      const lines = text.split('\n').filter((one) => one.startsWith('{') && one.endsWith('}'));
      return lines
        .map((line) => JSON.parse(line) as WorkloadReport)
        .find(({ error }) => error === undefined);
    });
  }
}
