/** `witan endorsements push`: sends a bundle to Coordinators that cannot reach the vendors. */
import { setTimeout as sleep } from 'node:timers/promises';
import { pushEndorsements } from '@witan/client';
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
import { timeoutMsOf, type ClusterOptions, type CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { table, type Output } from '../../output/printer.ts';
import { openSigners } from '../../owner-keys/signer.ts';
import { withInputFile } from '../../temporary-file.ts';
import { endpointsOf } from '../../trust/connect.ts';
import { storedKeys } from '../../workspace/stored.ts';

/** A waiting replica closes its port for a moment as soon as it has what it needs. */
const ATTEMPTS_MAX = 4;
const RETRY_MS = 2_000;

/** Options of `push`. */
export interface PushOptions extends ClusterOptions {
  readonly ownerKey?: string;
}

type Row = Output['EndorsementsPush']['replicas'][number];

/** @throws CliError CLI_ENDORSEMENTS_NOT_PUSHED, CLI_FILE_UNREADABLE; EndorsementsError */
export async function endorsementsPush(
  context: CommandContext,
  file: string,
  options: PushOptions,
): Promise<void> {
  const source = { path: file, what: 'bundle', bytesMax: BUNDLE_BYTES_MAX };
  const items = readBundleItems(await withInputFile(source, readBundle));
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
  const replicas: Row[] = [];
  for (const endpoint of await endpointsOf(context, options)) {
    const send = async () =>
      await pushEndorsements({ ...push, address: await context.kubernetes.locate(endpoint) });
    replicas.push({ endpoint, ...(await outcomeOf(send, items)) });
  }
  const failed = replicas.filter(({ problems }) => problems.length > 0);
  const rows = replicas.map(({ endpoint, added, known }) => [endpoint, `${added}`, `${known}`]);
  const lines = failed.flatMap(({ endpoint, problems }) =>
    problems.map((one) => `${endpoint}: ${one}\n`),
  );
  context.printer.result<'EndorsementsPush'>(
    { ok: failed.length === 0, replicas },
    table([['ENDPOINT', 'ADDED', 'NOT NEEDED'], ...rows]) + lines.join(''),
  );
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

async function outcomeOf(
  send: () => ReturnType<typeof pushEndorsements>,
  items: readonly CachedItem[],
): Promise<Omit<Row, 'endpoint'>> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      const { outcomes, missing } = await send();
      const count = (outcome: string): number => outcomes.filter((one) => one === outcome).length;
      const refused = items.flatMap(({ content: { key } }, at) => {
        const outcome = outcomes[at] ?? 'unanswered';
        return outcome === 'added' || outcome === 'known' ? [] : [`${key} is ${outcome}`];
      });
      const problems = [...refused, ...missing.map((key) => `${key} is missing`)];
      return { added: count('added'), known: count('known'), problems };
    } catch (error) {
      if (!(error instanceof CodedError) || error instanceof CliError) throw error;
      const isRefused = error.code === 'REMOTE_ERROR' && error.fields['status'] !== 'UNAVAILABLE';
      if (isRefused || attempt === ATTEMPTS_MAX) {
        return { added: 0, known: 0, problems: [describeError(error)] };
      }
      await sleep(RETRY_MS);
    }
  }
}
