/** `witan endorsements push`: sends a bundle to Coordinators that cannot reach the vendors. */
import { setTimeout as sleep } from 'node:timers/promises';
import { pushEndorsements, type Client, type PushResult } from '@witan/client';
import { CodedError, describeError } from '@witan/core';
import {
  addEndorsementsBytes,
  BUNDLE_BYTES_MAX,
  encodeEndorsementList,
  ENDORSEMENTS_PER_MESSAGE_MAX,
  readBundle,
  readBundleItems,
  type CachedItem,
} from '@witan/evidence';
import { approveWith } from '../../checks/owner-keys.ts';
import { timeoutMsOf, type CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { table, type Output } from '../../output/printer.ts';
import { openSigners } from '../../owner-keys/signer.ts';
import { withInputFile } from '../../temporary-file.ts';
import { endpointsOf } from '../../trust/connect.ts';
import { storedKeys } from '../../workspace/stored.ts';
import { clientFor, type StatusOptions } from '../../trust/status-client.ts';

const RETRY_MS = 1_000;
const SKIPPED =
  'A replica without a manifest takes only its own items, and changes between variants of ' +
  'Intel’s documents only for a first owner. Push again once the cluster serves.\n';

/** Options of `push`. */
export interface PushOptions extends Omit<StatusOptions, 'watch'> {
  readonly ownerKey?: string;
}

interface Replica {
  readonly send: () => Promise<PushResult>;
  readonly attest: () => Promise<string | undefined>;
}

type Row = Output['EndorsementsPush']['replicas'][number];

/** @throws CliError CLI_ENDORSEMENTS_NOT_PUSHED, CLI_FILE_UNREADABLE; EndorsementsError */
export async function endorsementsPush(
  context: CommandContext,
  file: string,
  options: PushOptions,
): Promise<void> {
  const source = { path: file, what: 'bundle', bytesMax: BUNDLE_BYTES_MAX };
  // In this order, AMD's issuers precede the certificates that need them.
  const items = readBundleItems(await withInputFile(source, readBundle)).toSorted((a, b) =>
    a.content.key < b.content.key ? -1 : 1,
  );
  const paths =
    options.ownerKey === undefined ? await storedKeys(context, options) : [options.ownerKey];
  const keys = (await openSigners(context, paths.slice(0, 1))).map((signer) => ({
    name: signer.source,
    fingerprint: signer.fingerprint,
    keyKind: signer.kind,
    signer,
  }));
  const push = {
    lists: listsOf(items),
    sign: async (binding: Uint8Array) =>
      (await approveWith(keys, addEndorsementsBytes(binding)))[0],
    timeoutMs: timeoutMsOf(options),
  };
  const { client } = await clientFor(context, options);
  const replicas: Row[] = [];
  for (const endpoint of await endpointsOf(context, options)) {
    const replica: Replica = {
      send: async () =>
        await pushEndorsements({ ...push, address: await context.kubernetes.locate(endpoint) }),
      attest: () => attest(client, endpoint),
    };
    const outcome = await outcomeOf(replica, items, push.timeoutMs, context.signal);
    replicas.push({ endpoint, ...outcome });
  }
  const failed = replicas.filter(({ problems }) => problems.length > 0);
  const rows = replicas.map(({ endpoint, added, known, skipped }) =>
    [endpoint, added, known, skipped].map(String),
  );
  const lines = failed.flatMap(({ endpoint, problems }) =>
    problems.map((one) => `${endpoint}: ${one}\n`),
  );
  context.printer.result<'EndorsementsPush'>(
    { ok: failed.length === 0, replicas },
    table([['ENDPOINT', 'ADDED', 'KNOWN', 'SKIPPED'], ...rows]) + lines.join(''),
  );
  if (replicas.some(({ skipped }) => skipped > 0)) context.printer.note(SKIPPED);
  if (failed.length === 0) return;
  const fields = { endpoints: failed.map(({ endpoint }) => endpoint) };
  throw new CliError('CLI_ENDORSEMENTS_NOT_PUSHED', { fields });
}

/** An empty bundle still makes a request, whose response names the missing items. */
function listsOf(items: readonly CachedItem[]): readonly Uint8Array[] {
  const size = ENDORSEMENTS_PER_MESSAGE_MAX;
  return Array.from({ length: Math.max(1, Math.ceil(items.length / size)) }, (_, at) =>
    encodeEndorsementList(items.slice(at * size, (at + 1) * size)),
  );
}

/** @returns the incarnation at an endpoint. @throws ClientError */
async function attest(client: Client, endpoint: string): Promise<string | undefined> {
  for (const one of await client.getStatus()) {
    if (one.kind === 'failed' && one.endpoint === endpoint) throw one.error;
    if (one.kind === 'ok' && one.status.endpoint === endpoint) return one.status.incarnation;
  }
  return undefined;
}

/**
 * Succeeds only if the key that acknowledged the items is then attested. A replica that was waiting
 * for them starts with another key, so it gets them twice.
 */
async function outcomeOf(
  { send, attest: attested }: Replica,
  items: readonly CachedItem[],
  timeoutMs: number,
  signal: AbortSignal,
): Promise<Omit<Row, 'endpoint'>> {
  const endsAtMs = performance.now() + timeoutMs;
  let counts: Pick<Row, 'added' | 'known' | 'skipped'> | undefined;
  const row = (...problems: string[]) => ({ added: 0, known: 0, skipped: 0, ...counts, problems });
  let result: PushResult | undefined;
  for (;;) {
    let problem = 'the attested replica is not the one that took the bundle';
    try {
      result ??= await send();
      const { outcomes, incarnation } = result;
      const count = (outcome: string): number => outcomes.filter((one) => one === outcome).length;
      counts ??= { added: count('added'), known: count('known'), skipped: count('skipped') };
      const problems = problemsOf(result, items);
      if (problems.length > 0 || (await attested()) === incarnation) return row(...problems);
      result = undefined;
    } catch (error) {
      if (!(error instanceof CodedError) || error instanceof CliError) throw error;
      problem = describeError(error);
      if (error.code === 'REMOTE_ERROR' && error.fields['status'] !== 'UNAVAILABLE') {
        return row(problem);
      }
    }
    if (signal.aborted || performance.now() + RETRY_MS > endsAtMs) return row(problem);
    await sleep(RETRY_MS);
  }
}

function problemsOf({ outcomes, missing }: PushResult, items: readonly CachedItem[]): string[] {
  const refused = items.flatMap(({ content: { key } }, at) => {
    const outcome = outcomes[at] ?? 'unanswered';
    return ['added', 'known', 'skipped'].includes(outcome) ? [] : [`${key} is ${outcome}`];
  });
  return [...refused, ...missing.map((key) => `${key} is missing`)];
}
