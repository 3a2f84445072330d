/**
 * A measured load generator that requests certificates in closed loops, and prints a line for each
 * request. The quickstart, drills, chaos, tests and benchmarks use it. It runs in a simulated
 * guest, is attested like any workload, and trusts none of its input.
 *
 * Argument: the path of a JSON file with the settings below. It stops on SIGTERM or after
 * `durationMs`, once in-flight requests have completed.
 */
import { createHash, generateKeyPairSync, X509Certificate, type KeyObject } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { EVIDENCE_KINDS, isAzureKind, parseReferenceValues } from '@witan/attestation';
import {
  ApprovedBuilds,
  ClientError,
  createClient,
  type Client,
  type Credentials,
} from '@witan/client';
import { describeError, JsonField } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { readClusterBinding, type FirstOwnersJson } from '@witan/manifest';
import { hasSlowReports, proveWith, simulatedProgramProvider } from '@witan/tee-sim';

/** Settings of the load generator. */
export interface LoadSettings {
  readonly endpoints: readonly string[];
  /** Reference values of the Coordinators, as in the manifest. */
  readonly coordinators: readonly unknown[];
  /** If present, the builds that these owners approve are accepted instead, as in a pod. */
  readonly approvers?: FirstOwnersJson;
  readonly workload: string;
  /** `kept`: one channel for all requests. `fresh`: a new attested channel for each. */
  readonly channel: 'kept' | 'fresh';
  /** Loops, each with one request at a time. */
  readonly concurrency: number;
  /** Default: until SIGTERM. */
  readonly durationMs?: number;
  /** Pause between two requests of one loop. Default 0. */
  readonly pauseMs?: number;
  /**
   * Records a history for consistency checks: each key is certified twice, and each line has a
   * `call`. The first loop may use any endpoint; the others ask one endpoint after the other.
   */
  readonly history?: {
    /** The slot at each endpoint. */
    readonly slots: readonly string[];
    readonly timeoutMs: number;
  };
}

type Failure = Pick<ClientError, 'code' | 'fields'>;

/** Digests are SHA-256, in hex. */
interface Issued {
  readonly serial: string;
  readonly root: string;
  readonly secrets: Readonly<Record<string, string>>;
  readonly generation: number;
  readonly notAfterMs: number;
}

/** A request in a history. Times are milliseconds of the machine's monotonic clock. */
interface Call {
  readonly name: 'issue' | 'renew';
  readonly client: string;
  /** Empty if any replica could answer. */
  readonly slot: string;
  readonly workload: string;
  readonly startedMs: number;
  readonly endedMs: number;
  readonly result: Issued | { readonly error: Failure; readonly attempts: readonly Failure[] };
}

/** One line of output. Times in milliseconds since 1970, with fractions. */
export type LoadLine =
  | { readonly kind: 'ready' }
  | {
      readonly kind: 'acknowledged';
      readonly serial: string;
      readonly sentMs: number;
      readonly acknowledgedMs: number;
      readonly call?: Call;
    }
  | {
      readonly kind: 'failed';
      readonly error: string;
      readonly sentMs: number;
      readonly atMs: number;
      readonly call?: Call;
    }
  | { readonly kind: 'done' };

const settings = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8')) as LoadSettings;
const coordinators = settings.coordinators.map((value, index) =>
  parseReferenceValues(value, `coordinators[${index}]`),
);
const fields = new JsonField(settings, '', ({ path }) => new TypeError(`invalid ${path}`)).object();
const builds = settings.approvers && new ApprovedBuilds(readClusterBinding(fields, nodeCrypto));
const provider = simulatedProgramProvider('load');
const { endpoints, workload, history, durationMs, pauseMs } = settings;
let running = true;
const stop = (): void => {
  running = false;
};
process.on('SIGTERM', stop);
if (durationMs !== undefined) setTimeout(stop, durationMs).unref();

function print(line: LoadLine): void {
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

function nowMs(): number {
  return performance.timeOrigin + performance.now();
}

function monotonicMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

function sha256(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex');
}

function summarize(credentials: Credentials, serial: string): Issued {
  const { rootCertificate, secretVersions, generation } = credentials;
  const secrets = [...secretVersions].flatMap(([name, versions]) =>
    versions.map(
      ({ version, secret }) => [`${name}.v${version}`, sha256(secret.expose())] as const,
    ),
  );
  // A missing value counts as another value.
  const imported = [...credentials.importedSecrets].map(
    ([name, current]) => [name, current ? sha256(current.secret.expose()) : 'none'] as const,
  );
  return {
    serial: serial.padStart(32, '0'),
    root: sha256(rootCertificate),
    secrets: Object.fromEntries([...secrets, ...imported]),
    generation,
    notAfterMs: credentials.notAfter,
  };
}

/** @throws any other error than a ClientError, because that is a bug of this program */
function toFailure(error: unknown): Failure {
  if (!(error instanceof ClientError)) throw error;
  return { code: error.code, fields: error.fields };
}

interface Channel {
  readonly client: Client;
  readonly caller: Pick<Call, 'client' | 'slot' | 'workload'>;
  /** The distinct codes and reasons of the current request's failed attempts. */
  readonly attempts: Failure[];
}

/** @param slot if not empty, only the endpoint at `offset` is used */
function connectTo(worker: number, offset: number, slot = ''): Channel {
  const first = offset % endpoints.length;
  const rotated = [...endpoints.slice(first), ...endpoints.slice(0, first)];
  const timeouts =
    hasSlowReports() || coordinators.some(({ tee }) => isAzureKind(tee))
      ? { timeoutMs: 60_000 }
      : { timeoutMs: 20_000, connectTimeoutMs: 3_000 };
  const attempts: Failure[] = [];
  const client = createClient({
    endpoints: slot === '' ? rotated : rotated.slice(0, 1),
    coordinators,
    ...(builds && { approvedBuilds: builds }),
    prover: { evidenceTypes: EVIDENCE_KINDS, prove: proveWith(provider) },
    ...(history ? { timeoutMs: history.timeoutMs } : timeouts),
    onEvent: (event) => {
      if (event.kind !== 'attempt-failed') return;
      const {
        code,
        fields: { reason = '' },
      } = event.error;
      const isKnown = attempts.some((one) => one.code === code && one.fields['reason'] === reason);
      if (!isKnown) attempts.push({ code, fields: { reason } });
    },
  });
  const caller = { client: `${workload}-${process.pid}-${worker}`, slot, workload };
  return { client, caller, attempts };
}

/** @returns whether the request was acknowledged */
async function ask(channel: Channel, name: Call['name'], privateKey: KeyObject): Promise<boolean> {
  const { client, caller, attempts } = channel;
  attempts.length = 0;
  const [sentMs, startedMs] = [nowMs(), monotonicMs()];
  const record = (result: Call['result']): { readonly call: Call } => ({
    call: { name, ...caller, startedMs, endedMs: monotonicMs(), result },
  });
  try {
    const credentials = await client.issueCredentials({ privateKey, workload });
    const serial = new X509Certificate(credentials.certificate).serialNumber.toLowerCase();
    const details = history && record(summarize(credentials, serial));
    print({ kind: 'acknowledged', serial, sentMs, acknowledgedMs: nowMs(), ...details });
    return true;
  } catch (error) {
    const details = history && record({ error: toFailure(error), attempts });
    print({ kind: 'failed', error: describeError(error), sentMs, atMs: nowMs(), ...details });
    return false;
  }
}

async function loop(worker: number): Promise<void> {
  const slots = history && worker > 0 ? history.slots : [''];
  const kept = new Map<string | undefined, Channel>();
  const askAt = async (turn: number, name: Call['name'], key: KeyObject): Promise<boolean> => {
    const slot = slots[turn % slots.length];
    const channel = kept.get(slot) ?? connectTo(worker, turn, slot);
    const isAcknowledged = await ask(channel, name, key);
    if (pauseMs !== undefined) await sleep(pauseMs);
    if (settings.channel === 'kept') kept.set(slot, channel);
    else channel.client.close();
    return isAcknowledged;
  };
  for (let turn = worker; running; turn += 1) {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
    const isIssued = await askAt(turn, 'issue', privateKey);
    if (history && isIssued && running) await askAt(turn + 1, 'renew', privateKey);
  }
  for (const { client } of kept.values()) client.close();
}

print({ kind: 'ready' });
await Promise.all(Array.from({ length: settings.concurrency }, (_, worker) => loop(worker)));
print({ kind: 'done' });
process.exit(0);
