/** A cluster, its host, and clients that can be put to work on it: all that a scenario needs. */
import { join } from 'node:path';
import { coordinatorValues } from '@witan/devcluster';
import type { FinalState } from './checks/final-state.ts';
import { gather } from './checks/gather.ts';
import { ProcessWatch } from './checks/processes.ts';
import type { Operation } from './operation.ts';
import type { CheckResult } from './report/run-report.ts';
import { startProcessFixture, type ProcessFixtureOptions } from './fixture/processes/fixture.ts';
import type { Ability, ClusterFixture } from './fixture/fixture.ts';
import { startWork } from './work/start.ts';
import type { Work } from './work/work.ts';

/** See the head of this file. */
export interface Opened {
  readonly fixture: ClusterFixture;
  readonly startWork: () => Promise<Work>;
  /** Asks every replica for what it has, once the clients have stopped. */
  readonly gather: (operations: readonly Operation[]) => Promise<FinalState>;
  /** Ends the cluster, and looks at what is left of it. */
  readonly close: () => Promise<readonly CheckResult[]>;
}

/** What is opened. */
export interface OpenSettings {
  /** What the scenario will do to the cluster. */
  readonly needs: readonly Ability[];
  /** For everything that is made; empty. */
  readonly directory: string;
  readonly seed: number;
  readonly signal: AbortSignal;
}

/** Starts a cluster. */
export type OpenFixture = (settings: OpenSettings) => Promise<Opened>;

/** Clusters of processes on this machine. */
export function openProcesses(
  choice: Pick<ProcessFixtureOptions, 'coordinator' | 'network'> = {},
): OpenFixture {
  return async (settings) => {
    const fixture = await startProcessFixture({ ...choice, ...settings });
    const { deployment, places, ownerKeyFile } = fixture;
    const { cluster } = deployment;
    const { directory } = settings;
    const coordinators = await coordinatorValues(cluster);
    const watch = new ProcessWatch(() => Promise.resolve(cluster.slots));
    const hostFiles = [join(cluster.layout.directory, 'slots'), join(directory, 'copies')];
    return {
      fixture,
      startWork: () =>
        startWork({
          deployment,
          directory: join(directory, 'clients'),
          places,
          launch: (client) => fixture.launchClient(client),
        }),
      gather: async (operations) => {
        const usage = await watch.stop();
        const host = { hostFiles, ownerKeyFile, usage };
        return await gather({ places, coordinators, operations, ...host });
      },
      close: async () => {
        await watch.stop();
        await fixture.close();
        return [await watch.checkLeft()];
      },
    };
  };
}
