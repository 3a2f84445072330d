/**
 * The clients of `npm run bench -- mesh --herd N`, as a measured program: first loops that say what
 * rate the cluster reaches, then many clients at one moment, each with a key, an identity and a
 * channel of its own, that ask as initializers do, until they are served or time is up. One process
 * does both, so that its code is as warm for the herd as for the rate.
 *
 * Arguments: the path of a JSON file with the settings below. Ends by itself.
 */
import { generateKeyPairSync } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { encodeEvidence, parseReferenceValues } from '@witan/attestation';
import { ClientError, createClient } from '@witan/client';
import { describeError, backoffMs } from '@witan/core';
import { nodeRandom } from '@witan/keys';
import { simulatedProgramProvider } from '@witan/tee-sim';

/** What the program is told to do. Times in milliseconds since 1970. */
export interface HerdSettings {
  readonly endpoints: readonly string[];
  /** Reference values of the Coordinators, as in the manifest. */
  readonly coordinators: readonly unknown[];
  readonly workload: string;
  /** Loops, each with one request at a time, until `loopsUntilMs`. */
  readonly loops: number;
  readonly loopsUntilMs: number;
  /** Clients that begin at `herdAtMs`. */
  readonly herd: number;
  readonly herdAtMs: number;
  /** A client that is not served by then has failed. */
  readonly herdUntilMs: number;
}

/** One line of output: what became of one client. Times in milliseconds since 1970. */
export interface HerdLine {
  readonly part: 'loop' | 'herd';
  readonly served: boolean;
  readonly atMs: number;
  /** Connections and calls that were begun, over all replicas, except deferred ones. */
  readonly attempts: number;
  /** What failed last, where something did. */
  readonly error: string;
}

/** As in the initializer: for one operation, and between two. */
const OPERATION_MS = 120_000;
const BACKOFF = { minMs: 500, maxMs: 15_000 };

const settings = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8')) as HerdSettings;
const coordinators = settings.coordinators.map((value, index) =>
  parseReferenceValues(value, `coordinators[${index}]`),
);
const provider = simulatedProgramProvider('herd');
/** All pods of this process share one simulated processor, which takes 64 requests at once. */
const lanes: Promise<unknown>[] = Array.from({ length: 60 }, () => Promise.resolve());
let nextLane = 0;

async function prove(reportData: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
  nextLane = (nextLane + 1) % lanes.length;
  const before = lanes[nextLane] ?? Promise.resolve();
  const evidence = before.then(async () => await provider.collect(reportData, { signal }));
  lanes[nextLane] = evidence.catch(() => undefined);
  return encodeEvidence(await evidence);
}

/** One pod: asks until it has its credentials, or until `untilMs`. */
async function pod(part: HerdLine['part'], untilMs: number): Promise<void> {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  let [attempts, error] = [0, ''];
  const finish = (served: boolean): void => {
    const line: HerdLine = { part, served, atMs: Date.now(), attempts, error };
    process.stdout.write(`${JSON.stringify(line)}\n`);
  };
  for (let round = 1; ; round += 1) {
    const client = createClient({
      endpoints: settings.endpoints,
      coordinators,
      prover: { evidenceTypes: ['snp', 'tdx'], prove },
      timeoutMs: Math.max(1, Math.min(OPERATION_MS, untilMs - Date.now())),
      onEvent: (event) => {
        if (event.kind !== 'attempt-failed') return;
        if (event.error.fields['retryAfterMs'] === undefined) attempts += 1;
        error = named(event.error);
      },
    });
    try {
      await client.issueCredentials({ privateKey, workload: settings.workload });
      attempts += 1;
      finish(true);
      return;
    } catch (caught) {
      error = named(caught);
    } finally {
      client.close();
    }
    const delayMs = backoffMs(round, BACKOFF, nodeRandom);
    if (Date.now() + delayMs >= untilMs) {
      finish(false);
      return;
    }
    await sleep(delayMs);
  }
}

/** Code and reason: what can be counted. */
function named(error: unknown): string {
  if (!(error instanceof ClientError)) return describeError(error);
  return `${error.code} ${String(error.fields['reason'] ?? '')}`.trim();
}

async function loop(): Promise<void> {
  while (Date.now() < settings.loopsUntilMs) await pod('loop', settings.herdAtMs);
}

await Promise.all(Array.from({ length: settings.loops }, loop));
await sleep(Math.max(0, settings.herdAtMs - Date.now()));
const pods = Array.from({ length: settings.herd }, () => pod('herd', settings.herdUntilMs));
await Promise.all(pods);
process.exit(0);
