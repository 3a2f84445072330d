/**
 * `npm run bench -- recovery --state`: what a large state costs a cluster that works meanwhile. The
 * state grows by manifests of 1,000 workloads: a cluster keeps the newest 64, and two more for each
 * owner, which wait for another owner's approval.
 */
import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
} from 'node:crypto';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseReferenceValues } from '@witan/attestation';
import type { Client } from '@witan/client';
import { utf8 } from '@witan/core';
import { nodeCrypto, signJws, spkiFingerprint, spkiOf } from '@witan/keys';
import { approvalBytes, parseManifest, type Approval } from '@witan/manifest';
import { startDeployment, type Deployment } from '../../../packages/devcluster/src/deployment.ts';
import {
  allServe,
  clientOf,
  interruptionMs,
  startLoad,
  statusesOf,
  waitForStatuses,
  type Load,
} from '../../../packages/devcluster/src/harness.ts';
import {
  withWorkloads,
  type LargeManifest,
} from '../../../packages/devcluster/src/many-workloads.ts';
import { sleepMs } from '../../../packages/devcluster/src/processes.ts';
import { figure, type Figure } from './measure.ts';

/** Almost 1 MiB together. */
const WORKLOADS = 990;
const MIB: number = 1024 * 1024;
/** What is above waits for approvals. */
const HISTORY_MIB_MAX = 60;
const OWNERS = 22;
const PROPOSALS_EACH = 2;
/** Most that a state can be made to hold. */
export const STATE_MIB_MAX: number = Math.floor(
  HISTORY_MIB_MAX + (OWNERS * PROPOSALS_EACH * 95) / 100,
);
/** How long a replica does not run. */
const FROZEN_MS = 60_000;
/** Updates of a manifest under load, one after the other. */
const UPDATES = 6;
/** Leaders keep up to 32 MiB of their log for who comes back; who lacks more needs the state. */
const MISSED_MIB = 36;
const CATCH_UP_MS = 120_000;
/** Some twenty certificates a second: enough to see an interruption, and little work. */
const PAUSE_MS = 200;
const INTERRUPTED_MS_MAX = 1_000;
const STRENGTH_MS_MAX = 10_000;

/** What is asked for. */
export interface LargeStateSettings {
  readonly stateMiB: number;
  readonly slotCount: number;
  readonly progress: (text: string) => void;
}

/** Sets one large manifest after the other, as owners. */
class Updates {
  readonly #client: Client;
  readonly #key: KeyObject;
  /** From the first of these manifests on, two owners have to approve the next. */
  readonly #others = Array.from(
    { length: OWNERS },
    () => generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey,
  );
  readonly #draft: LargeManifest;
  #count = 0;
  /** Of each manifest. */
  bytes = 0;

  constructor(client: Client, key: KeyObject, manifest: string) {
    this.#client = client;
    this.#key = key;
    const draft = withWorkloads(manifest, WORKLOADS);
    this.#draft = { ...draft, updateThreshold: 2 } as typeof draft;
    for (const [at, other] of this.#others.entries()) {
      const publicKey = createPublicKey(other).export({ type: 'spki', format: 'pem' });
      this.#draft.owners.push({ name: `owner-${at}`, publicKey, roles: ['update'] });
    }
  }

  /** Sets as many manifests. */
  async setMiB(size: number): Promise<void> {
    for (let set = 0; set < size * MIB; set += this.bytes) await this.set();
  }

  /** Fills the state up behind a manifest: with that, whatever waited before is gone. */
  async fill(stateMiB: number): Promise<void> {
    const room = (stateMiB - HISTORY_MIB_MAX) * MIB;
    const owners = this.#others.flatMap((key) => Array.from({ length: PROPOSALS_EACH }, () => key));
    for (const [at, owner] of owners.entries()) {
      if (at * this.bytes >= room) return;
      const { change, manifest, approvals } = await this.#next([owner]);
      for (const approval of approvals) {
        await this.#client.approve({ ...change, action: { kind: 'manifest', manifest }, approval });
      }
    }
  }

  async set(): Promise<void> {
    const [other] = this.#others;
    const owners = this.#count === 0 || other === undefined ? [this.#key] : [this.#key, other];
    const { change, manifest, approvals } = await this.#next(owners);
    await this.#client.setManifest({ ...change, manifest, approvals });
  }

  /** Another manifest, with the approvals of some. */
  async #next(owners: readonly KeyObject[]) {
    const { clusterId, transitionHash } = await this.#client.getDeployment();
    this.#count += 1;
    const certificateLifetimeSeconds = 3_600 + this.#count;
    const changed = { ...this.#draft.workloads['bulk-0'], certificateLifetimeSeconds };
    const workloads = { ...this.#draft.workloads, 'bulk-0': changed };
    const bytes = utf8(JSON.stringify({ ...this.#draft, workloads }));
    this.bytes = bytes.byteLength;
    const manifest = parseManifest(bytes, { parseReferenceValues, crypto: nodeCrypto });
    const change = { clusterId, previousTransition: transitionHash };
    const content = approvalBytes({ ...change, manifestDigest: manifest.digest });
    const approvals = await Promise.all(owners.map((key) => approved(key, content)));
    return { change, manifest, approvals };
  }
}

async function approved(key: KeyObject, content: Uint8Array): Promise<Approval> {
  const owner = spkiFingerprint(spkiOf(createPublicKey(key)));
  const expiresSeconds = Math.floor(Date.now() / 1000) + 3_600;
  const header = { algorithm: 'ES256', expiresSeconds, owner, use: 'witan-approval+jws' } as const;
  return { ownerFingerprint: owner, signature: await signJws(key, header, content) };
}

/** What happened to the cluster in a span of time. */
interface Span {
  readonly name: string;
  readonly interruptedMs: number;
  readonly elections: number;
  /** Longest time for which a replica did nothing else. */
  readonly blockedMs: number;
}

class SpanRecorder {
  readonly #deployment: Deployment;
  readonly #load: Load;
  readonly #progress: LargeStateSettings['progress'];

  constructor(deployment: Deployment, load: Load, progress: LargeStateSettings['progress']) {
    this.#deployment = deployment;
    this.#load = load;
    this.#progress = progress;
  }

  /** @param frozen a slot that is stopped meanwhile, or has been: it says nothing of the rest */
  async watch(name: string, act: () => Promise<void>, frozen?: string): Promise<Span> {
    const before = await this.#term();
    const fromMs = Date.now();
    await act();
    // Until a client is served again, if none is.
    await this.#load.reach((await this.#load.acknowledged()).length + 10);
    const untilMs = Date.now();
    const span = {
      name,
      interruptedMs: interruptionMs(await this.#load.acknowledged(), fromMs, untilMs),
      elections: (await this.#term()) - before,
      blockedMs: await this.#blockedMs(frozen),
    };
    const { interruptedMs, elections, blockedMs } = span;
    this.#progress(
      `${name}: ${((untilMs - fromMs) / 1000).toFixed(1)} s, ${elections} elections, ` +
        `interrupted ${interruptedMs.toFixed(0)} ms, blocked ${blockedMs.toFixed(0)} ms\n`,
    );
    return span;
  }

  async #term(): Promise<number> {
    return Math.max(...(await statusesOf(this.#deployment.cluster)).map(({ term }) => term));
  }

  async #blockedMs(frozen: string | undefined): Promise<number> {
    const others = this.#deployment.cluster.slots.filter(({ slot }) => slot !== frozen);
    const delays = others.map(async ({ operators = '' }) => {
      const metrics = await (await fetch(`http://${operators}/metrics`)).text();
      return Number(/^witan_event_loop_delay_seconds (.+)$/m.exec(metrics)?.[1]) * 1000;
    });
    return Math.max(...(await Promise.all(delays)));
  }
}

/** @returns milliseconds until all slots vote, and have what was committed when this began */
async function fullStrength({ cluster }: Deployment): Promise<number> {
  const startedMs = Date.now();
  const committed = Math.max(...(await statusesOf(cluster)).map(({ commitIndex }) => commitIndex));
  const isWhole = `all slots vote and have applied ${committed}`;
  await waitForStatuses(
    cluster,
    isWhole,
    (all) => allServe(cluster, all) && all.every(({ appliedIndex }) => appliedIndex >= committed),
    CATCH_UP_MS,
  );
  return Date.now() - startedMs;
}

/** Slot of a replica that does not lead, nor serve the load, which asks the first one. */
async function followerOf({ cluster }: Deployment): Promise<string> {
  const others = (await statusesOf(cluster)).filter(({ slot }) => slot !== cluster.slots[0]?.slot);
  const follower = others.find(({ role }) => role === 'voter');
  if (follower === undefined) throw new Error('a cluster that serves has followers');
  return follower.slot;
}

/** Runs everything once; it takes minutes. */
export async function measureLargeState(settings: LargeStateSettings): Promise<readonly Figure[]> {
  const { stateMiB, slotCount, progress } = settings;
  const directory = await mkdtemp(join(tmpdir(), 'witan-bench-'));
  const deployment = await startDeployment(directory, { slotCount, operators: true });
  const { cluster, manifestFile, ownerKeyFile } = deployment;
  const client = await clientOf(cluster, cluster.endpoints, 60_000);
  try {
    const key = createPrivateKey(await readFile(ownerKeyFile));
    const updates = new Updates(client, key, await readFile(manifestFile, 'utf8'));
    const load = await startLoad(cluster, await deployment.initdata('orders'), {
      workload: 'orders',
      channel: 'kept',
      concurrency: 4,
      pauseMs: PAUSE_MS,
      durationMs: 3_600_000,
    });
    await load.reach(10);
    const recorder = new SpanRecorder(deployment, load, progress);
    const spans: Span[] = [];
    const back: number[] = [];
    const grown = `a state that grows to ${stateMiB} MiB`;
    const grow = async (): Promise<void> => {
      await updates.setMiB(Math.min(stateMiB, HISTORY_MIB_MAX));
      await updates.fill(stateMiB);
    };
    spans.push(await recorder.watch(grown, grow));
    const repeated = async (): Promise<void> => {
      for (let update = 0; update < UPDATES; update += 1) await updates.set();
    };
    spans.push(await recorder.watch(`${UPDATES} updates of 1,000 workloads`, repeated));
    const frozen = await followerOf(deployment);
    const missed = async (): Promise<void> => {
      await cluster.signalSlot(frozen, 'SIGSTOP');
      const frozenMs = Date.now();
      await updates.setMiB(MISSED_MIB);
      await updates.fill(stateMiB);
      await sleepMs(Math.max(0, frozenMs + FROZEN_MS - Date.now()));
    };
    spans.push(await recorder.watch('a follower is frozen for a minute', missed, frozen));
    const thaw = async (): Promise<void> => {
      await cluster.signalSlot(frozen, 'SIGCONT');
      back.push(await fullStrength(deployment));
    };
    spans.push(await recorder.watch('it comes back', thaw, frozen));
    const lost = await followerOf(deployment);
    const restart = async (): Promise<void> => {
      await cluster.killSlot(lost);
      await rm(cluster.layout.data(lost), { recursive: true });
      await cluster.startSlot(lost);
      back.push(await fullStrength(deployment));
    };
    const name = 'a follower starts without its disk';
    spans.push(await recorder.watch(name, restart, frozen));
    await sleepMs(1_000);
    await load.stop();
    return [...spans.flatMap(figuresOf), ...figuresOfReturns(back)];
  } finally {
    client.close();
    await cluster.shutdown();
    await rm(directory, { recursive: true, force: true });
  }
}

function figuresOf({ name, interruptedMs, elections, blockedMs }: Span): readonly Figure[] {
  return [
    figure(`${name}: interrupted`, 'ms', 'lower', [interruptedMs], INTERRUPTED_MS_MAX),
    figure(`${name}: elections`, '', 'lower', [elections], 0),
    figure(`${name}: a replica blocked`, 'ms', 'lower', [blockedMs]),
  ];
}

function figuresOfReturns([frozen = Number.NaN, lost = Number.NaN]: readonly number[]) {
  return [
    figure('frozen replica back, to full strength', 'ms', 'lower', [frozen], STRENGTH_MS_MAX),
    figure('no disk, to full strength', 'ms', 'lower', [lost], STRENGTH_MS_MAX),
  ];
}
