/** Puts clients to work on a development cluster. */
import { createPrivateKey } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ReferenceValues } from '@witan/attestation';
import {
  coordinatorValues,
  DevClusterError,
  LOAD_PROGRAM,
  MeshPair,
  readReferenceValues,
  type Deployment,
} from '@witan/devcluster';
import { generateOwnerKeyPair } from '@witan/keys';
import { programNamed, type GuestStatus } from '@witan/tee-sim';
import { clockMs, type Operation } from '../operation.ts';
import { Caller } from './caller.ts';
import { OwnerLoad, WITHDRAWN_AT_TIMES } from './owner-load.ts';
import type { OwnerKeys } from './owners.ts';
import { historySettings, type ClientProgram, type ReplicaAddress } from './program.ts';
import { readAlways } from './readers.ts';
import { Recording } from './recording.ts';
import type { Work } from './work.ts';

/** What clients work on. */
export interface WorkSettings {
  readonly deployment: Deployment;
  /** For files of the clients; made where it is missing. */
  readonly directory: string;
  /** Where clients reach the replicas. Default: where the replicas reach each other. */
  readonly places?: readonly ReplicaAddress[];
  /** Starts a program where clients are. Default: like every guest of the cluster. */
  readonly launch?: (client: ClientProgram) => Promise<GuestStatus>;
}

const CLIENTS = 3;
/** Between two calls of one client. */
const ISSUE_PAUSE_MS = 80;
const WITHDRAWN_PAUSE_MS = 300;
const READ_PAUSE_MS = 8;
const REFRESH_MS = 100;
const MORE_MS = 60_000;

/** Starts all clients. Returns when the owners' first manifest is in force. */
export async function startWork(settings: WorkSettings): Promise<ClusterWork> {
  const { deployment, directory } = settings;
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const coordinators = await coordinatorValues(deployment.cluster);
  const keys = await ownerKeys(deployment, directory);
  const work = new ClusterWork({ settings, keys, coordinators });
  try {
    await work.begin();
  } catch (error) {
    await work.stop();
    throw error;
  }
  return work;
}

function coOwnerFile(directory: string): string {
  return join(directory, 'olga.key.pem');
}

/** The owner of the example, and another one, who may have worked here before. */
async function ownerKeys(deployment: Deployment, directory: string): Promise<OwnerKeys> {
  const file = coOwnerFile(directory);
  const { privateKeyPem } = generateOwnerKeyPair();
  const isNew = { mode: 0o600, flag: 'wx' };
  await writeFile(file, privateKeyPem.expose(), isNew).catch(() => undefined);
  const alice = createPrivateKey(await readFile(deployment.ownerKeyFile));
  const olga = createPrivateKey(await readFile(file));
  return new Map([
    ['alice', alice],
    ['olga', olga],
  ]);
}

interface Parts {
  readonly settings: WorkSettings;
  readonly keys: OwnerKeys;
  readonly coordinators: readonly ReferenceValues[];
}

/** Clients of a development cluster. */
export class ClusterWork implements Work {
  readonly #parts: Parts;
  readonly #places: readonly ReplicaAddress[];
  readonly #recording = new Recording();
  readonly #ended = new AbortController();
  readonly #loops: Promise<void>[] = [];
  readonly #guests: string[] = [];
  #owners: OwnerLoad | undefined;
  #mesh: { readonly pair: MeshPair; readonly startedMs: number } | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
    const { places, deployment } = parts.settings;
    this.#places = places ?? deployment.cluster.slots;
  }

  get ownerKeyFiles(): readonly string[] {
    const { deployment, directory } = this.#parts.settings;
    return [deployment.ownerKeyFile, coOwnerFile(directory)];
  }

  /** See `startWork`. */
  async begin(): Promise<void> {
    const { settings, keys } = this.#parts;
    const { signal } = this.#ended;
    const endpoints = this.#places.map(({ address }) => address);
    const caller = (client: string): Caller => this.#caller(client, '', endpoints);
    const [serving, calling] = [this.#filesOf('orders'), this.#filesOf('storefront')];
    await Promise.all([serving, calling].map((directory) => this.#initialize(directory)));
    const pair = await MeshPair.open(serving, calling, 'orders');
    this.#mesh = { pair, startedMs: clockMs() };
    this.#owners = await OwnerLoad.open({ ...settings, keys, signal, caller });
    await this.#ask('orders', CLIENTS, ISSUE_PAUSE_MS);
    await this.#ask(WITHDRAWN_AT_TIMES, 1, WITHDRAWN_PAUSE_MS);
    for (const { slot, address } of this.#places) {
      const reader = this.#caller(`reader-${slot}`, slot, [address]);
      this.#loops.push(readAlways(reader, this.#recording.serials, READ_PAUSE_MS, signal));
    }
    this.#loops.push(this.#owners.run(), this.#refresh());
  }

  async whileOwnersRest<Value>(body: (manifestFile: string) => Promise<Value>): Promise<Value> {
    if (this.#owners === undefined) throw new Error('the owners began with the work');
    return await this.#owners.whileTheyRest(body);
  }

  async operations(): Promise<readonly Operation[]> {
    return await this.#recording.all();
  }

  async more(count: number): Promise<void> {
    await this.#recording.more(count, MORE_MS);
  }

  async stop(): Promise<readonly Operation[]> {
    const { tee } = this.#parts.settings.deployment.cluster;
    this.#ended.abort();
    for (const guest of this.#guests) await tee.signal(guest, 'SIGTERM').catch(() => undefined);
    for (const guest of this.#guests) await tee.wait(guest).catch(() => undefined);
    await Promise.all(this.#loops);
    await this.#endMesh();
    return await this.#recording.all();
  }

  /** The connection has to be there still, and a new one has to be accepted. */
  async #endMesh(): Promise<void> {
    if (this.#mesh === undefined) return;
    const { pair, startedMs } = this.#mesh;
    this.#mesh = undefined;
    const { messages, survived } = pair;
    const isAccepted = await pair.accepts(this.#filesOf('storefront'));
    pair.close();
    const code = survived ? 'CONNECTION_REFUSED' : 'CONNECTION_LOST';
    const failed = { kind: 'unknown', code, detail: `after ${messages} messages` } as const;
    this.#recording.add({
      name: 'talk',
      client: 'storefront',
      slot: '',
      asked: { to: 'orders' },
      startedMs,
      endedMs: clockMs(),
      outcome: survived && isAccepted ? { kind: 'ok', answer: { messages } } : failed,
    });
  }

  /** What a workload's initializer writes. */
  #filesOf(workload: string): string {
    return join(this.#parts.settings.directory, 'pods', workload);
  }

  #caller(client: string, slot: string, endpoints: readonly string[]): Caller {
    const { coordinators } = this.#parts;
    const { add } = this.#recording;
    return new Caller({ client, slot, connection: { endpoints, coordinators }, record: add });
  }

  /** Starts a measured program that has certificates issued all the time. */
  async #ask(workload: string, concurrency: number, pauseMs: number): Promise<void> {
    const { deployment, directory } = this.#parts.settings;
    const { coordinators } = await readReferenceValues(deployment.cluster);
    const settings = historySettings(this.#places, {
      coordinators,
      workload,
      concurrency,
      pauseMs,
    });
    const base = join(directory, `${workload}-${process.pid}-${this.#guests.length}`);
    await writeFile(`${base}.json`, JSON.stringify(settings));
    this.#recording.follow(`${base}.out`);
    const output = { stdoutPath: `${base}.out`, stderrPath: `${base}.err` };
    const args = [`${base}.json`];
    const guest = await this.#launch({ program: LOAD_PROGRAM, workload, args, ...output });
    this.#guests.push(guest);
  }

  /** @param directory as `filesOf` gives it */
  async #initialize(directory: string): Promise<void> {
    const program = programNamed('initializer');
    if (program === undefined) throw new Error('the initializer is in the table of programs');
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const log = `${directory}.log`;
    const endpoints = this.#places.map(({ address }) => address).join(',');
    const guest = await this.#launch({
      program,
      workload: basename(directory),
      args: ['--timeout', '30'],
      env: { WITAN_ENDPOINTS: endpoints, WITAN_OUTPUT: directory },
      stdoutPath: log,
      stderrPath: log,
    });
    const { exitCode } = await this.#parts.settings.deployment.cluster.tee.wait(guest);
    if (exitCode === 0) return;
    const fields = { log, expected: 'exit code 0', found: String(exitCode) };
    const message = 'a workload got no certificate';
    throw new DevClusterError('DEVCLUSTER_STEP_FAILED', message, { fields });
  }

  /** @returns the guest's id */
  async #launch(client: ClientProgram): Promise<string> {
    const { deployment, launch } = this.#parts.settings;
    if (launch !== undefined) return (await launch(client)).guestId;
    const { workload, ...what } = client;
    const initdata = await deployment.initdata(workload);
    const chip = `chip-${workload}`;
    return (await deployment.cluster.tee.launch({ ...what, tee: 'snp', initdata, chip })).guestId;
  }

  /** Readers ask for what the measured programs were given. */
  async #refresh(): Promise<void> {
    while (!this.#ended.signal.aborted) {
      await this.#recording.refresh();
      await sleep(REFRESH_MS);
    }
  }
}
