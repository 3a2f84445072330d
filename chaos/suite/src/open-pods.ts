/** Clusters of pods for scenarios, each in a namespace of its own. */
import { join } from 'node:path';
import { readFile } from 'node:fs/promises';
import { gather } from './checks/gather.ts';
import { SuiteError } from './errors.ts';
import type { OpenFixture } from './open-fixture.ts';
import { Kubernetes } from './fixture/pods/kubernetes.ts';
import { runTemplate, type NodePower } from './fixture/pods/nodes.ts';
import type { PodFixture } from './fixture/pods/fixture.ts';
import { startPodFixture } from './fixture/pods/start.ts';
import { unpackVolume } from './fixture/pods/volumes.ts';

/** What a user says of the cluster that KUBECONFIG names. */
export interface PodChoice {
  /** What `npm run images` wrote. */
  readonly dist: string;
  /** Puts the images of the file `{}` on all nodes. Absent: they are there already. */
  readonly loadImages?: string;
  readonly power?: NodePower;
}

/** See the head of this file. */
export function openPods({ dist, loadImages, power }: PodChoice): OpenFixture {
  let ready: Promise<void> | undefined;
  return async ({ directory, signal }) => {
    ready ??= prepareNodes(join(dist, 'witan-images.tar'), loadImages);
    await ready;
    signal.throwIfAborted();
    const started = await startPodFixture({
      directory,
      dist,
      ...(power === undefined ? {} : { power }),
    });
    const { fixture, startWork } = started;
    return {
      fixture,
      startWork,
      gather: async (operations) => {
        const { places, referenceValues: coordinators, ownerKeyFile } = fixture;
        const hostFiles = await hostFilesOf(fixture, join(directory, 'volumes'));
        return await gather({ places, coordinators, operations, hostFiles, ownerKeyFile });
      },
      // Whatever is left of a pod is the affair of its node.
      close: async () => {
        await fixture.close();
        return [];
      },
    };
  };
}

/** @throws SuiteError SUITE_NO_KUBERNETES */
async function prepareNodes(archive: string, loadImages: string | undefined): Promise<void> {
  const found = await Kubernetes.missing();
  if (found !== undefined) {
    throw new SuiteError('SUITE_NO_KUBERNETES', {
      fields: { expected: 'a cluster that KUBECONFIG names', found },
    });
  }
  if (loadImages !== undefined) await runTemplate(loadImages, archive);
}

/** What the host of a cluster can read: logs, and the volumes as they are now. */
async function hostFilesOf(fixture: PodFixture, directory: string): Promise<readonly string[]> {
  for (const slot of fixture.slots) {
    const packed = await readFile(await fixture.copyDisk(slot), 'utf8');
    await unpackVolume(packed, join(directory, slot));
  }
  return [directory, ...(await fixture.logs()).values()];
}
