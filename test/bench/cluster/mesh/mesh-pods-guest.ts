/**
 * The pods of `npm run bench -- mesh`, many in one measured program. They make the same requests as
 * initializers and run the renewers' own loop, but write no files. `--compare` also runs this file
 * among the sources of 0.3.0.
 *
 * Argument: the path of a JSON file with the settings below. Exits on SIGTERM.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError } from '@witan/client';
import type * as Sdk from '@witan/client';
import { Renewal } from '../../../../packages/initializer/src/renewer/renew.ts';
import type { CurrentCredentials } from '../../../../packages/initializer/src/shared/session.ts';
import { podFactory, type PodTemplate } from '../many-pods.ts';

/** What the pods do. */
export type PodLoad =
  /** Each loop starts a pod when the previous one has its first certificate. */
  | { readonly kind: 'loops'; readonly count: number }
  /** All pods start at `atMs`. Until `loopsUntilMs`, each process runs `loops` loops. */
  | {
      readonly kind: 'herd';
      readonly count: number;
      readonly atMs: number;
      readonly loops: number;
      readonly loopsUntilMs: number;
    }
  /** Pods start at a fixed rate. Each makes one attempt. */
  | { readonly kind: 'arrivals'; readonly count: number }
  /** Sidecars stay connected. By default, they renew only when they have to. */
  | {
      readonly kind: 'sidecars';
      readonly count: number;
      readonly renewMs?: number;
      readonly checkMs?: number;
      /** Divides the sidecars among these. The host data of each is the SHA-256 of its name. */
      readonly workloads?: readonly string[];
    };

/** Settings of the program. */
export interface PodSettings {
  readonly template: PodTemplate;
  readonly load: PodLoad;
}

/** One line of output. Times are Unix milliseconds. */
export interface PodLine {
  readonly kind:
    | 'issued'
    | 'renewed'
    | 'deferred'
    | 'failed'
    | 'connected'
    | 'lost'
    | 'told'
    | 'checked'
    /** A sidecar has all its connections, and its replica holds requests; or no longer. */
    | 'held'
    | 'unheld';
  readonly sentMs: number;
  readonly atMs: number;
  /** The endpoint, a sidecar's workload, or the last error. */
  readonly detail: string;
  /** For a first certificate: the connections and calls that were begun, except deferred ones. */
  readonly attempts?: number;
}

/** As in the initializer. */
const CHECK_MS = 60_000;
/** Sidecars that start concurrently. */
const STARTING_MAX = 16;

/** In 0.3.0, a proxy has no shared connection, and waits at two replicas. */
const { SharedConnection }: Partial<typeof Sdk> = await import('@witan/client');
const REPLICAS_EACH = SharedConnection ? 1 : 2;

const { template, load } = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8')) as PodSettings;
const createPod = podFactory(template);

function print(kind: PodLine['kind'], sentMs: number, detail = '', attempts?: number): void {
  const line: PodLine = { kind, sentMs, atMs: Date.now(), detail };
  process.stdout.write(`${JSON.stringify({ ...line, attempts })}\n`);
}

function nameError({ code, fields }: ClientError): string {
  return `${code} ${String(fields['reason'] ?? '')}`.trim();
}

async function firstCertificate(sentMs: number, isRetried: boolean): Promise<void> {
  const ended = new AbortController();
  let [failures, lastError] = [0, ''];
  const { client, issue } = createPod({
    signal: ended.signal,
    onEvent: (event) => {
      if (ended.signal.aborted || event.kind !== 'attempt-failed') return;
      const { retryAfterMs, reason = event.error.code } = event.error.fields;
      if (retryAfterMs === undefined) failures += 1;
      lastError = nameError(event.error);
      if (isRetried) return;
      if (retryAfterMs === undefined) print('failed', sentMs, String(reason));
      else print('deferred', sentMs);
      ended.abort();
    },
  });
  try {
    await issue();
    print('issued', sentMs, lastError, failures + 1);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (!ended.signal.aborted) print('failed', sentMs, nameError(error), failures);
  }
  client.close();
}

async function loops(count: number, untilMs = Infinity): Promise<void> {
  const loop = async (): Promise<void> => {
    while (Date.now() < untilMs) await firstCertificate(Date.now(), true);
  };
  await Promise.all(Array.from({ length: count }, loop));
}

/** The loops run in the same process, so that its code is as warm for the herd as for them. */
async function herd(plan: Extract<PodLoad, { kind: 'herd' }>): Promise<void> {
  void loops(plan.loops, plan.loopsUntilMs);
  await sleep(Math.max(0, plan.atMs - Date.now()));
  for (let pod = 0; pod < plan.count; pod += 1) void firstCertificate(plan.atMs, true);
  // Like the other loads, it runs until SIGTERM.
  setInterval(() => undefined, CHECK_MS);
}

/** Latency counts from the scheduled time, so a late start does not hide any. */
async function arrivals(perSecond: number): Promise<never> {
  for (let dueMs = Date.now(); ; dueMs += 1000 / perSecond) {
    if (dueMs > Date.now()) await sleep(dueMs - Date.now());
    void firstCertificate(dueMs, false);
  }
}

/** Prints the changes of one sidecar's connections. */
class Connections {
  readonly shared = SharedConnection && new SharedConnection();
  readonly #open = new Set<string>();
  #isWatched = false;
  #isHeld = false;

  readonly onEvent = (event: Sdk.ClientEvent): void => {
    if (event.kind === 'connected') {
      this.#open.add(event.endpoint);
      print('connected', Date.now(), event.endpoint);
    } else if (event.kind === 'attempt-failed') {
      // Deferred and cancelled calls keep their connection, and a failed handshake had none.
      const { reason = event.error.code } = event.error.fields;
      if (/^(OVERLOADED|CLIENT_ABORTED|CONNECT_|HANDSHAKE_|PEER_)/.test(String(reason))) return;
      // A shared connection also survives a refusal, and a missed short deadline.
      if (this.shared?.endpoint === event.endpoint) return;
      if (this.#open.delete(event.endpoint)) print('lost', Date.now(), event.endpoint);
    }
    this.#update();
  };

  answered({ isWatched }: Sdk.Trust): void {
    this.#isWatched = isWatched;
    this.#update();
  }

  closed(): void {
    this.#open.clear();
    this.#update();
  }

  #update(): void {
    const isHeld = this.#isWatched && this.#open.size >= REPLICAS_EACH;
    if (isHeld !== this.#isHeld) print(isHeld ? 'held' : 'unheld', Date.now());
    this.#isHeld = isHeld;
  }
}

/** Resolves when the sidecar has its first certificate. */
async function startSidecar(
  { renewMs, checkMs = CHECK_MS }: Extract<PodLoad, { kind: 'sidecars' }>,
  workload: string | undefined,
): Promise<void> {
  const state = new Connections();
  const { shared } = state;
  const pod = createPod({ onEvent: state.onEvent, ...(shared && { shared }) }, workload);
  const { client, workload: name } = pod;
  const issue = async (kind: PodLine['kind']): Promise<CurrentCredentials> => {
    const sentMs = Date.now();
    const held = await pod.issue();
    print(kind, sentMs, name);
    state.answered(held.trust);
    // A certificate is renewed after two thirds of its lifetime.
    return renewMs === undefined ? held : { ...held, notAfter: Date.now() + renewMs * 1.5 };
  };
  const first = await issue('issued');
  let { version } = first.trust;
  void new Renewal(first, {
    checkMs,
    signal: new AbortController().signal,
    stderr: (text) => print('failed', Date.now(), text),
    renew: () => issue('renewed'),
    trust: (request) => client.getTrust({ ...request, workload: name, isHedged: true }),
    writeTrust: (trust) => {
      if (trust.version !== version) print('told', Date.now(), name);
      else print('checked', Date.now());
      state.answered(trust);
      ({ version } = trust);
      return Promise.resolve();
    },
    disconnect: () => {
      (shared ?? client).close();
      state.closed();
    },
  }).run();
}

process.on('SIGTERM', () => process.exit(0));
if (load.kind === 'arrivals') await arrivals(load.count);
else if (load.kind === 'loops') await loops(load.count);
else if (load.kind === 'herd') await herd(load);
else {
  const { workloads } = load;
  let left = load.count;
  for (let lane = 0; lane < STARTING_MAX; lane += 1) {
    void (async () => {
      while (left-- > 0) await startSidecar(load, workloads?.[left % workloads.length]);
    })();
  }
}
