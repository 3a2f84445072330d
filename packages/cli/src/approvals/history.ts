/**
 * `witan history`: every generation, who approved it, how it links to the one before; and every
 * full recovery (I7).
 */
import { recoveriesOf, type Client } from '@witan/client';
import { scopeOf, type Transition } from '@witan/manifest';
import { generationsOf, openHistory } from '../applications/history.ts';
import type { CommandContext } from '../context.ts';
import { SIMULATED_WARNING, table } from '../output/printer.ts';
import { describeRecoveries, ownerNames, recoveriesToJson } from '../trust/recoveries.ts';
import { trusted, type TrustOptions } from '../trust/trust.ts';
import { signersOf } from '../output/owner-names.ts';

/** Options of `witan history`. */
export interface HistoryOptions extends TrustOptions {
  /** Lists only the generations that changed this application. */
  readonly application?: string;
}

/** @throws CliError, ClientError */
export async function history(context: CommandContext, options: HistoryOptions): Promise<void> {
  const trust = await trusted(context, options);
  const { client } = trust;
  try {
    const { history: verified, recovered, simulated } = await client.getHistory();
    const recoveries = recoveriesOf(recovered);
    const ownerOf = ownerNames(trust);
    const scoped = await scopedSigners(client, verified.transitions, ownerOf);
    const nameOf = (key: string): string | undefined => ownerOf(key) ?? scoped.get(key);
    const all = verified.transitions.map((transition) => ({
      generation: transition.generation,
      epoch: transition.epoch,
      transitionHash: verified.hashes[transition.generation - 1] ?? '',
      previous: transition.previous,
      manifestDigest: transition.manifestDigest,
      approvedBy: transition.approvals.map(({ ownerFingerprint }) => ownerFingerprint),
      time: new Date(transition.timeMs).toISOString(),
    }));
    const { omittedUpTo } = verified;
    if (omittedUpTo !== undefined) {
      context.printer.note(
        `Up to generation ${omittedUpTo}, the cluster retains only the first transition, and ` +
          'those of owner changes, seed rotations and recoveries.\n',
      );
    }
    const changed = await changedGenerations(context, options, client);
    const records = all.filter(({ generation }) => changed?.has(generation) ?? true);
    const rows = records.map((record) => [
      String(record.generation),
      String(record.epoch),
      record.time,
      `${record.transitionHash.slice(0, 16)}…`,
      `${record.manifestDigest.slice(0, 16)}…`,
      record.approvedBy.map((owner) => nameOf(owner) ?? `${owner.slice(0, 12)}…`).join(', '),
    ]);
    const since = omittedUpTo === undefined ? '' : ` after generation ${omittedUpTo}`;
    const head = ['GEN', 'EPOCH', 'TIME (LEADER)', 'TRANSITION', 'MANIFEST', 'APPROVED BY'];
    context.printer.result<'History'>(
      { ok: true, simulated, transitions: records, recoveries: recoveriesToJson(recoveries) },
      `${simulated ? SIMULATED_WARNING : ''}${table([head, ...rows])}` +
        describeRecoveries(recoveries, nameOf) +
        `The chain is unbroken${since} and signed by the cluster.\n`,
    );
  } finally {
    client.close();
  }
}

/** Names each deploy key from the manifest that it last signed, so also after its removal. */
async function scopedSigners(
  client: Client,
  transitions: readonly Transition[],
  ownerOf: (fingerprint: string) => string | undefined,
): Promise<ReadonlyMap<string, string>> {
  const names = new Map<string, string>();
  const learn = async (at: number): Promise<void> => {
    const manifests = await client.getManifests({ from: at, to: at });
    for (const { fingerprint, name } of manifests.flatMap(signersOf)) names.set(fingerprint, name);
  };
  for (const transition of transitions.toReversed()) {
    const scope = scopeOf(transition);
    for (const { ownerFingerprint: key } of scope === undefined ? [] : transition.approvals) {
      if (ownerOf(key) !== undefined) continue;
      if (names.size === 0) await learn(transitions.at(-1)?.generation ?? 1);
      if (!names.has(key)) await learn(transition.generation);
      if (!names.has(key)) names.set(key, `${key.slice(0, 12)}… (for ${scope})`);
    }
  }
  return names;
}

/** @returns undefined if no application was named */
async function changedGenerations(
  context: CommandContext,
  options: HistoryOptions,
  client: Client,
): Promise<ReadonlySet<number> | undefined> {
  if (options.application === undefined) return undefined;
  const manifests = await openHistory(context, options, client);
  const { changed, oldest } = await generationsOf(manifests, options.application);
  if (oldest > 1) {
    context.printer.note(
      `Changes up to generation ${oldest} are not shown: earlier manifests are not available.\n`,
    );
  }
  return changed;
}
