/**
 * Clients of a cluster on Kubernetes: attested ones in a pod, and in this process readers of each
 * replica and an owner who competes with himself.
 */
import { createPrivateKey, type KeyObject } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { Operation } from '../../operation.ts';
import { until } from '../../until.ts';
import { Caller } from '../../work/caller.ts';
import { Author, update, writeManifest, type Draft } from '../../work/owners.ts';
import { readAlways, readHistory } from '../../work/readers.ts';
import { Recording } from '../../work/recording.ts';
import { Rounds } from '../../work/rounds.ts';
import type { Work } from '../../work/work.ts';
import { ClientPod } from './client-pod.ts';
import type { Owner } from './owner.ts';
import type { PodStage } from './stage.ts';

const READ_PAUSE_MS = 25;
const UPDATE_PAUSE_MS = 300;
const MORE_MS = 120_000;

/** See above. */
export class PodWork implements Work {
  readonly #stage: PodStage;
  readonly #owner: Owner;
  readonly #recording = new Recording();
  readonly #ended = new AbortController();
  readonly #loops: Promise<void>[] = [];
  readonly #pod: ClientPod;
  readonly #rounds = new Rounds();

  constructor(stage: PodStage, owner: Owner, program: string) {
    this.#stage = stage;
    this.#owner = owner;
    this.#pod = new ClientPod(owner.cluster, program, this.#recording.add);
  }

  get ownerKeyFiles(): readonly string[] {
    return [this.#stage.ownerKeyFile];
  }

  /** Returns when the clients in the pod are heard. */
  async begin(): Promise<void> {
    await this.#pod.begin();
    const { signal } = this.#ended;
    for (const { slot, address } of this.#stage.places) {
      const reader = this.#caller(`reader-${slot}`, slot, [address]);
      this.#loops.push(readAlways(reader, this.#recording.serials, READ_PAUSE_MS, signal));
    }
    const key = createPrivateKey(await readFile(this.#stage.ownerKeyFile));
    this.#loops.push(this.#compete(await this.#author(), key));
  }

  /** Before a node is switched off: its clients go on elsewhere. */
  async leaveNode(node: string): Promise<void> {
    await this.#pod.leave(node);
  }

  async whileOwnersRest<Value>(body: (manifestFile: string) => Promise<Value>): Promise<Value> {
    return await this.#rounds.between(async () => {
      const file = this.#owner.path('newest-manifest.json');
      const caller = this.#caller('owner-rests', '');
      await writeManifest(caller, file).finally(() => {
        caller.close();
      });
      return await body(file);
    });
  }

  async operations(): Promise<readonly Operation[]> {
    return await this.#recording.all();
  }

  async more(count: number): Promise<void> {
    await this.#recording.more(count, MORE_MS);
  }

  async stop(): Promise<readonly Operation[]> {
    this.#ended.abort();
    await Promise.all([this.#pod.end(), ...this.#loops]);
    return await this.#recording.all();
  }

  #caller(client: string, slot: string, endpoints?: readonly string[]): Caller {
    const every = this.#stage.places.map(({ address }) => address);
    const { referenceValues: coordinators } = this.#stage;
    const connection = { endpoints: endpoints ?? every, coordinators };
    return new Caller({ client, slot, connection, record: this.#recording.add });
  }

  /** Two updates build on the same transition, so one of them has to be refused. */
  async #compete(author: Author, key: KeyObject): Promise<void> {
    const { signal } = this.#ended;
    const reader = this.#caller('owner-0', '');
    const callers = [this.#caller('owner-1', ''), this.#caller('owner-2', '')];
    const change = (): Promise<void> => changeAtOnce(author, reader, callers, key);
    await this.#rounds.play(change, UPDATE_PAUSE_MS, signal);
    for (const caller of [reader, ...callers]) caller.close();
  }

  async #author(): Promise<Author> {
    const draft = JSON.parse(await readFile(this.#stage.manifestFile, 'utf8')) as Draft;
    const { client } = this.#caller('owner-begins', '');
    try {
      return await until('the active manifest', MORE_MS, () =>
        client.getDeployment().then(
          ({ clusterId }) => new Author(clusterId, draft),
          () => undefined,
        ),
      );
    } finally {
      client.close();
    }
  }
}

async function changeAtOnce(
  author: Author,
  reader: Caller,
  callers: readonly Caller[],
  key: KeyObject,
): Promise<void> {
  const newest = await readHistory(reader);
  if (newest === undefined) return;
  const { transition } = newest;
  await Promise.all(callers.map((caller) => update(caller, author.next(transition), [key])));
}
