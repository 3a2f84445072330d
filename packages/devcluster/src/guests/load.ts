/**
 * A measured load generator that requests certificates, in a closed loop or at a fixed rate (open
 * loop), and prints a line for each acknowledged request. The quickstart, tests and benchmarks use
 * it. It runs in a simulated guest, is attested like any workload, and trusts none of its input.
 *
 * Argument: the path of a JSON file with the settings below. It stops on SIGTERM or after
 * `durationMs`, once in-flight requests have completed.
 */
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { EVIDENCE_KINDS, isAzureKind, parseReferenceValues } from '@witan/attestation';
import { ApprovedBuilds, createClient, type Client } from '@witan/client';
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
  readonly durationMs: number;
  /** Pause between two requests of one loop. Default 0. */
  readonly pauseMs?: number;
  /**
   * Open-loop rate in requests per second, each on a new channel; replaces the loops. Latency is
   * measured from a request's scheduled time. A request fails if too many are in flight.
   */
  readonly ratePerSecond?: number;
}

/** One line of output. Times in milliseconds since 1970, with fractions. */
export type LoadLine =
  | { readonly kind: 'ready' }
  | {
      readonly kind: 'acknowledged';
      readonly serial: string;
      readonly sentMs: number;
      readonly acknowledgedMs: number;
    }
  | {
      readonly kind: 'failed';
      readonly error: string;
      readonly sentMs: number;
      readonly atMs: number;
    }
  | { readonly kind: 'done' };

const settings = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8')) as LoadSettings;
const coordinators = settings.coordinators.map((value, index) =>
  parseReferenceValues(value, `coordinators[${index}]`),
);
const fields = new JsonField(settings, '', ({ path }) => new TypeError(`invalid ${path}`)).object();
const builds = settings.approvers && new ApprovedBuilds(readClusterBinding(fields, nodeCrypto));
const provider = simulatedProgramProvider('load');
let running = true;
process.on('SIGTERM', () => {
  running = false;
});
setTimeout(() => {
  running = false;
}, settings.durationMs).unref();

function print(line: LoadLine): void {
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

function nowMs(): number {
  return performance.timeOrigin + performance.now();
}

function connectTo(offset: number): Client {
  const { endpoints } = settings;
  const first = offset % endpoints.length;
  return createClient({
    endpoints: [...endpoints.slice(first), ...endpoints.slice(0, first)],
    coordinators,
    ...(builds && { approvedBuilds: builds }),
    prover: {
      evidenceTypes: EVIDENCE_KINDS,
      prove: proveWith(provider),
    },
    ...(hasSlowReports() || coordinators.some(({ tee }) => isAzureKind(tee))
      ? { timeoutMs: 60_000 }
      : { timeoutMs: 20_000, connectTimeoutMs: 3_000 }),
  });
}

async function ask(client: Client, sentMs: number): Promise<void> {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  try {
    const { certificate } = await client.issueCredentials({
      privateKey,
      workload: settings.workload,
    });
    const serial = new X509Certificate(certificate).serialNumber.toLowerCase();
    print({ kind: 'acknowledged', serial, sentMs, acknowledgedMs: nowMs() });
  } catch (error) {
    print({ kind: 'failed', error: describeError(error), sentMs, atMs: nowMs() });
  }
}

async function loop(worker: number): Promise<void> {
  let client = connectTo(worker);
  for (let turn = 0; running; turn += 1) {
    await ask(client, nowMs());
    if (settings.pauseMs !== undefined) await sleep(settings.pauseMs);
    if (settings.channel === 'fresh') {
      client.close();
      client = connectTo(worker + turn + 1);
    }
  }
  client.close();
}

/**
 * Maximum in-flight requests; further requests fail. Handshakes share the CPU, so with too many at
 * once all of them would time out.
 */
const UNDER_WAY_MAX = 64;

async function atRate(ratePerSecond: number): Promise<void> {
  const startedMs = nowMs();
  const dueMs = (turn: number): number => startedMs + (turn * 1000) / ratePerSecond;
  const underWay = new Set<Promise<void>>();
  let turn = 0;
  const refuse = (error: string): void => {
    print({ kind: 'failed', error, sentMs: dueMs(turn), atMs: nowMs() });
  };
  for (; running; turn += 1) {
    // Timers are late by up to a millisecond or two; several requests may be due together.
    await sleep(Math.max(0, dueMs(turn) - nowMs()));
    if (underWay.size >= UNDER_WAY_MAX) {
      refuse('too many requests under way');
      continue;
    }
    const client = connectTo(turn);
    const asked = ask(client, dueMs(turn)).finally(() => {
      client.close();
      underWay.delete(asked);
    });
    underWay.add(asked);
  }
  // Count requests that were due but never sent as failures, so that they are not omitted.
  for (; dueMs(turn) < nowMs(); turn += 1) refuse('not sent in time');
  await Promise.all(underWay);
}

const { concurrency, ratePerSecond } = settings;
print({ kind: 'ready' });
await (ratePerSecond === undefined
  ? Promise.all(Array.from({ length: concurrency }, (_, worker) => loop(worker)))
  : atRate(ratePerSecond));
print({ kind: 'done' });
process.exit(0);
