/**
 * The pods of `npm run bench -- mesh`, many in one measured program. They make the same requests as
 * initializers and run the renewers' own loop, but write no files. `--compare` also runs this file
 * among the sources of 0.3.0.
 *
 * Argument: the path of a JSON file with the settings below. Exits on SIGTERM.
 */
import { generateKeyPairSync, hash, type KeyObject } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { encodeEvidence, rememberingSignatures } from '@witan/attestation';
import {
  ApprovedBuilds,
  ClientError,
  createClient,
  type Client,
  type ClientOptions,
} from '@witan/client';
import type * as Sdk from '@witan/client';
import { createIncarnationIdentity, nodeCrypto } from '@witan/keys';
import {
  inProcessEvidenceProvider,
  loadOrCreateHierarchy,
  simulatedProgramProvider,
} from '@witan/tee-sim';
import { ConcurrencyLimiter } from '@witan/transport';
import { parseWorkloadInitdata } from '../../../../packages/initializer/src/shared/initdata.ts';
import { Renewal } from '../../../../packages/initializer/src/renewer/renew.ts';
import type { CurrentCredentials } from '../../../../packages/initializer/src/shared/session.ts';

/** What the pods do. */
export type PodLoad =
  /** Each loop starts a pod when the previous one has its first certificate. */
  | { readonly kind: 'loops'; readonly count: number }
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
  readonly endpoints: readonly string[];
  readonly initdataFile: string;
  /** For the evidence of other workloads than the one that this process was launched as. */
  readonly hardware: { readonly directory: string; readonly measurement: string };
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
  /** The endpoint, a sidecar's workload, or the error. */
  readonly detail: string;
}

/** As in the initializer. */
const OPERATION_MS = 120_000;
const CHECK_MS = 60_000;
/** Sidecars that start concurrently. */
const STARTING_MAX = 16;

/** In 0.3.0, a proxy has no shared connection, and waits at two replicas. */
const { SharedConnection }: Partial<typeof Sdk> = await import('@witan/client');
const REPLICAS_EACH = SharedConnection ? 1 : 2;

const {
  endpoints,
  initdataFile,
  load,
  hardware: simulated,
} = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8')) as PodSettings;
const initdata = parseWorkloadInitdata(readFileSync(initdataFile));
const { firstOwners, workload } = initdata;
const ownProvider = simulatedProgramProvider('pods');
/** The simulated CPU accepts 64 concurrent requests, so a report keeps its permit to the end. */
const hardware = new ConcurrencyLimiter(48, undefined, Infinity);
// Sharing these leaves more CPU time for the Coordinators, and saves them no work.
const { tlsKeyPem, tlsCertificatePem, spkiDer } = createIncarnationIdentity();
const identity = { privateKeyPem: tlsKeyPem, certificatePem: tlsCertificatePem, spkiDer };
const crypto = rememberingSignatures(nodeCrypto, 1_024);

function print(kind: PodLine['kind'], sentMs: number, detail = ''): void {
  const line: PodLine = { kind, sentMs, atMs: Date.now(), detail };
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

/** A workload, and the source of its evidence. */
type Guest = readonly [workload: string, provider: typeof ownProvider];

function guestsOf(names: readonly string[]): readonly Guest[] {
  const hierarchy = loadOrCreateHierarchy(simulated.directory, 'Genoa');
  const measurement = Buffer.from(simulated.measurement, 'hex');
  return names.map((name) => {
    const hostData = hash('sha256', name, 'buffer');
    return [name, inProcessEvidenceProvider(hierarchy, { measurement, hostData })];
  });
}

function connect(provider: Guest[1], options: Partial<ClientOptions>): Client {
  return createClient({
    endpoints,
    // As pods generated for Kubernetes, they learn the Coordinators' builds from the history.
    coordinators: [],
    approvedBuilds: new ApprovedBuilds({
      ...(firstOwners && { approvers: firstOwners }),
      ...initdata,
    }),
    identity,
    crypto,
    prover: {
      evidenceTypes: ['snp', 'tdx'],
      prove: (reportData, signal) =>
        hardware.run('', signal, async () => encodeEvidence(await provider.collect(reportData))),
    },
    timeoutMs: OPERATION_MS,
    ...(firstOwners && { firstOwners }),
    ...options,
  });
}

function newKey(): KeyObject {
  return generateKeyPairSync('ec', { namedCurve: 'prime256v1' }).privateKey;
}

async function firstCertificate(sentMs: number, isRetried: boolean): Promise<void> {
  const ended = new AbortController();
  const client = connect(ownProvider, {
    signal: ended.signal,
    onEvent: (event) => {
      if (isRetried || ended.signal.aborted || event.kind !== 'attempt-failed') return;
      const { retryAfterMs, reason = event.error.code } = event.error.fields;
      if (retryAfterMs === undefined) print('failed', sentMs, String(reason));
      else print('deferred', sentMs);
      ended.abort();
    },
  });
  try {
    await client.issueCredentials({ privateKey: newKey(), workload });
    print('issued', sentMs);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (!ended.signal.aborted) print('failed', sentMs, error.code);
  }
  client.close();
}

async function loop(): Promise<never> {
  for (;;) await firstCertificate(Date.now(), true);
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
  // A provider makes one report at a time. Behind a shared one, handshakes would time out.
  [name, provider]: Guest = [workload, simulatedProgramProvider('pods')],
): Promise<void> {
  const privateKey = newKey();
  const state = new Connections();
  const { shared } = state;
  const client = connect(provider, { onEvent: state.onEvent, ...(shared && { shared }) });
  const issue = async (kind: PodLine['kind']): Promise<CurrentCredentials> => {
    const sentMs = Date.now();
    const held = await client.issueCredentials({ privateKey, workload: name });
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
else if (load.kind === 'loops') await Promise.all(Array.from({ length: load.count }, loop));
else {
  const guests = load.workloads && guestsOf(load.workloads);
  let left = load.count;
  for (let lane = 0; lane < STARTING_MAX; lane += 1) {
    void (async () => {
      while (left-- > 0) await startSidecar(load, guests?.[left % guests.length]);
    })();
  }
}
