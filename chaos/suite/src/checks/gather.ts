/** Asks every replica for itself, and looks at what its host has, once a scenario is over. */
import { createPrivateKey } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { ReferenceValues } from '@witan/attestation';
import { ClientError, createClient, type Client } from '@witan/client';
import { describeError, toHex } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { approvalBytes } from '@witan/manifest';
import type { Operation } from '../operation.ts';
import type { ReplicaAddress } from '../work/program.ts';
import type { FinalState, KnownTransition, LastAnswers, Search, Usage } from './final-state.ts';
import { issuedBy } from './answers.ts';
import { secretsOf } from './needles.ts';
import { search } from './search.ts';

/** Long enough for a long history on a machine that does much else. */
const ANSWER_MS = 60_000;
/** Each receipt is a call of its own; the newest tell what the others would. */
const RECEIPTS_MAX = 200;

/** What is looked at. */
export interface GatherSettings {
  readonly places: readonly ReplicaAddress[];
  readonly coordinators: readonly ReferenceValues[];
  readonly operations: readonly Operation[];
  /** Logs and data of the replicas, and copies of them: files, and directories with all below. */
  readonly hostFiles?: readonly string[];
  /** Of the owner whose share opens the seed, to know what `hostFiles` must not hold. */
  readonly ownerKeyFile?: string;
  readonly usage?: readonly Usage[];
}

/**
 * Replicas that do not answer are named; the others may still know what those have lost.
 *
 * @throws ClientError where none answers
 */
export async function gather(settings: GatherSettings): Promise<FinalState> {
  const { places, coordinators, operations, usage } = settings;
  // In parallel, so that the timeouts of silent replicas do not add up.
  const replicas = places.map(({ slot, address }) => {
    const client = createClient({ endpoints: [address], coordinators, timeoutMs: ANSWER_MS });
    return { slot, client, answers: lastAnswers(slot, client, operations) };
  });
  await Promise.allSettled(replicas.map(({ answers }) => answers));
  const last: LastAnswers[] = [];
  const silent: string[] = [];
  let found: Search | undefined;
  try {
    for (const { slot, client, answers } of replicas) {
      try {
        last.push(await answers);
        found ??= await searchHost(client, settings);
      } catch (error) {
        const isLast = silent.length + 1 === places.length;
        if (!(error instanceof ClientError) || isLast) throw error;
        silent.push(`${slot}: ${describeError(error)}`);
      }
    }
  } finally {
    for (const { client } of replicas) client.close();
  }
  return {
    operations,
    last,
    silent,
    ...(found === undefined ? {} : { found }),
    ...(usage === undefined ? {} : { usage }),
  };
}

async function lastAnswers(
  slot: string,
  client: Client,
  operations: readonly Operation[],
): Promise<LastAnswers> {
  const issued = operations.flatMap((one) => issuedBy(one)?.answer.serial ?? []);
  const { revoked } = await client.getRevocations();
  const revokedAsOfMs = Date.now();
  const leaves = new Map<string, number>();
  for (const serial of receiptsOf(operations)) {
    leaves.set(serial, await leafOf(client, serial));
  }
  return {
    slot,
    history: await historyOf(client),
    serials: new Set((await client.getIdentities(issued)).map(({ serial }) => serial)),
    revoked: new Set(revoked.map(({ serial }) => serial)),
    revokedAsOfMs,
    leaves,
  };
}

/** @returns a number that no leaf has where the replica knows of no certificate */
async function leafOf(client: Client, serial: string): Promise<number> {
  try {
    return (await client.getReceipt({ kind: 'serial', serial })).receipt.index;
  } catch (error) {
    if (error instanceof ClientError && error.code === 'CLIENT_REQUEST_REFUSED') return -1;
    throw error;
  }
}

/** The newest certificates for which clients had receipts. */
export function receiptsOf(operations: readonly Operation[]): ReadonlySet<string> {
  const asked = operations.flatMap(({ name, asked: of, outcome }) =>
    name === 'receipt' && outcome.kind === 'ok' ? [of.serial] : [],
  );
  return new Set(asked.slice(-RECEIPTS_MAX));
}

async function historyOf(client: Client): Promise<readonly KnownTransition[]> {
  const { history } = await client.getHistory();
  return history.transitions.map((one, index) => {
    const { clusterId, previous: previousTransition, manifestDigest } = one;
    const signed = approvalBytes({ clusterId, previousTransition, manifestDigest });
    const change = toHex(nodeCrypto.hash('sha256', signed));
    return { transition: history.hashes[index] ?? '', change };
  });
}

async function searchHost(
  client: Client,
  { hostFiles, ownerKeyFile }: GatherSettings,
): Promise<Search | undefined> {
  if (hostFiles === undefined || ownerKeyFile === undefined) return undefined;
  const secrets = await secretsOf(client, createPrivateKey(await readFile(ownerKeyFile)));
  return secrets === undefined ? undefined : await search(hostFiles, secrets);
}
