/** A floor store in memory, for clients that keep nothing between runs. */
import { recordsToWrite, type FloorStore, type PinnedDeployment } from './store.ts';

/** Creates a store that begins with the given records. */
export function memoryFloorStore(initial: readonly PinnedDeployment[] = []): FloorStore {
  const records = new Map(initial.map((record) => [record.clusterId, record]));
  return {
    list: () => Promise.resolve([...records.values()]),
    load: (clusterId) => Promise.resolve(records.get(clusterId)),
    // An exception in here rejects the promise.
    save: (deployment) =>
      new Promise((resolve) => {
        for (const record of recordsToWrite([...records.values()], deployment)) {
          records.set(record.clusterId, record);
        }
        resolve();
      }),
  };
}
