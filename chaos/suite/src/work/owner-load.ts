/**
 * Two owners who change the manifest all the time: at the same moment, so that one of them has to
 * be refused, or one approval after the other. At times they withdraw a workload for a while.
 */
import { createPublicKey, type KeyObject } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DevClusterError, LOAD_PROGRAM, type Deployment } from '@witan/devcluster';
import { publicKeyPemOf } from '@witan/keys';
import type { Caller } from './caller.ts';
import { IMPORTED_NAME, importSecret } from './imported.ts';
import {
  approve,
  Author,
  fingerprintOf,
  update,
  writeManifest,
  type Draft,
  type OwnerKeys,
} from './owners.ts';
import { readHistory } from './readers.ts';
import { Rounds } from './rounds.ts';

const PAUSE_MS = 300;
/** One round in so many is approved one by one. */
const APPROVE_EVERY = 3;
/** Of so many rounds, these leave a workload out: early ones, so that short runs have them. */
const WITHDRAW_EVERY = 16;
const WITHDRAWN_FROM = 4;
const WITHDRAWN_UNTIL = 9;
/** Nobody but a client of this suite is attested as this workload of the example. */
export const WITHDRAWN_AT_TIMES: string = 'receipts';

/** How to reach the cluster, and where files go. */
export interface OwnersSettings {
  readonly deployment: Deployment;
  readonly directory: string;
  readonly keys: OwnerKeys;
  readonly signal: AbortSignal;
  readonly caller: (client: string) => Caller;
}

/** See above. */
export class OwnerLoad {
  readonly #settings: OwnersSettings;
  readonly #author: Author;
  readonly #reader: Caller;
  readonly #rounds = new Rounds();

  private constructor(settings: OwnersSettings, author: Author) {
    this.#settings = settings;
    this.#author = author;
    this.#reader = settings.caller('owners');
  }

  /** Sets a manifest that lists the clients' program, and an owner more whom changes need. */
  static async open(settings: OwnersSettings): Promise<OwnerLoad> {
    const { deployment, keys } = settings;
    const measurement = await deployment.cluster.tee.measure(LOAD_PROGRAM);
    const draft = JSON.parse(await readFile(deployment.manifestFile, 'utf8')) as Draft;
    const caller = settings.caller('owners');
    try {
      const before = await caller.client.getDeployment();
      if (before.kind !== 'settled') throw new Error('the example deployment has a manifest');
      const known = new Set<string>(before.manifest.owners.map(({ fingerprint }) => fingerprint));
      const active = [...keys.values()].filter((key) => known.has(fingerprintOf(key)));
      await importSecret(caller.client, active);
      const author = new Author(before.clusterId, sharedDraft(draft, keys, measurement));
      const done = await update(caller, author.next(before.transitionHash), active);
      if (done !== undefined) return new OwnerLoad(settings, author);
      const message = 'the owners could not set the manifest for the clients';
      const fields = { expected: 'a cluster that serves', found: 'the update was not confirmed' };
      throw new DevClusterError('DEVCLUSTER_STEP_FAILED', message, { fields });
    } finally {
      caller.close();
    }
  }

  /** Works until the signal aborts. */
  async run(): Promise<void> {
    const { keys, signal, caller } = this.#settings;
    const owners = [...keys].map((owner) => ({ owner, caller: caller(owner[0]) }));
    await this.#rounds.play((round) => this.#change(round, owners), PAUSE_MS, signal);
    for (const one of owners) one.caller.close();
    this.#reader.close();
  }

  /** See `Work`. */
  async whileTheyRest<Value>(body: (manifestFile: string) => Promise<Value>): Promise<Value> {
    const file = join(this.#settings.directory, 'manifest.json');
    return await this.#rounds.between(async () => {
      await writeManifest(this.#reader, file);
      return await body(file);
    });
  }

  async #change(
    round: number,
    owners: readonly { readonly owner: readonly [string, KeyObject]; readonly caller: Caller }[],
  ): Promise<void> {
    const newest = await readHistory(this.#reader);
    if (newest === undefined) return;
    const turn = round % WITHDRAW_EVERY;
    const isWithdrawn = turn >= WITHDRAWN_FROM && turn < WITHDRAWN_UNTIL;
    const withdrawn = isWithdrawn ? [WITHDRAWN_AT_TIMES] : [];
    if (round % APPROVE_EVERY === 0) {
      const change = this.#author.next(newest.transition, withdrawn);
      for (const { owner, caller } of owners) await approve(caller, change, owner);
      return;
    }
    const keys = owners.map(({ owner: [, key] }) => key);
    const competing = owners.map(({ caller }) =>
      update(caller, this.#author.next(newest.transition, withdrawn), keys),
    );
    await Promise.all(competing);
  }
}

/** The example's manifest, with both owners, the clients' program and an imported secret. */
function sharedDraft(draft: Draft, keys: OwnerKeys, measurement: string): Draft {
  const listed = Object.entries(draft.workloads).map(([name, workload]) => {
    const { referenceValues = [] } = workload as { referenceValues?: readonly Listed[] };
    const values = referenceValues.map((one) =>
      one.tee === 'snp'
        ? { ...one, measurement: [...new Set([...one.measurement, measurement])] }
        : one,
    );
    return [
      name,
      { ...workload, referenceValues: values, importedSecrets: [IMPORTED_NAME] },
    ] as const;
  });
  const others = [...keys].slice(1).map(([name, key]) => {
    const publicKey = publicKeyPemOf(createPublicKey(key));
    return { name, publicKey, roles: ['update'] };
  });
  const owners = [...draft.owners, ...others];
  const shared = { ...draft, workloads: Object.fromEntries(listed), owners };
  return { ...shared, updateThreshold: keys.size };
}

interface Listed {
  readonly tee: string;
  readonly measurement: readonly string[];
}
