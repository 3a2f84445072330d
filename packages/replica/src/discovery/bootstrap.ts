/** Bootstraps a cluster: creates the genesis and its seed, and delivers it to the first voters. */
import { describeError, Secret, type Crypto, type Random, type SlotName } from '@witan/core';
import type { PeerIdentity } from '../identity.ts';
import { within, type Scheduler } from '../scheduler.ts';
import { clusterIdOf } from '../seeds/cluster-id.ts';
import { SEED_BYTES } from '../seeds/seed-chain.ts';
import type { Genesis } from './genesis.ts';
import type { PeerStatus } from './peer-status.ts';
import type { DiscoveryCalls } from './probe-peers.ts';

/** Call timeout, in milliseconds. */
const ANSWER_MS = 2_000;

/** Creates the genesis of a new cluster of these incarnations. */
export function createGenesis(
  { random, crypto }: { readonly random: Random; readonly crypto: Crypto },
  slots: readonly SlotName[],
  members: readonly PeerIdentity[],
): Genesis {
  const seed = new Secret(random.bytes(SEED_BYTES));
  return { clusterId: clusterIdOf(crypto, seed), seed, slots, members };
}

/**
 * Delivers a genesis to the listed incarnations that do not have it yet.
 *
 * @returns whether one of them may have just accepted it
 */
export async function deliverGenesis(
  options: {
    readonly peers: Pick<DiscoveryCalls, 'deliverGenesis'>;
    readonly scheduler: Scheduler;
    readonly onEvent: (event: string, fields: Readonly<Record<string, string>>) => void;
  },
  genesis: Genesis,
  answers: ReadonlyMap<SlotName, PeerStatus>,
): Promise<boolean> {
  const { peers, scheduler, onEvent } = options;
  let mayBeTaken = false;
  const lacking = [...answers].filter(([, { kind, self, cluster }]) => {
    const isListed = genesis.members.some((member) => member.incarnation === self.incarnation);
    const isReopening = genesis.reopening !== undefined;
    const lacksIt = kind === 'new' || kind === (isReopening ? 'sealed' : 'unsettled');
    return isListed && lacksIt && cluster?.clusterId !== genesis.clusterId;
  });
  await Promise.all(
    lacking.map(async ([slot, { self }]) => {
      const call = peers.deliverGenesis(slot, self.incarnation, genesis).catch((error: unknown) => {
        onEvent('sending the bootstrap state failed', { peer: slot, error: describeError(error) });
      });
      const answer = await within(scheduler, ANSWER_MS, call);
      // Without an answer the outcome is unknown: probe again before another bootstrap.
      mayBeTaken ||= answer?.accepted ?? true;
      if (answer === undefined) return;
      const { accepted, code } = answer;
      onEvent('bootstrap state sent', { peer: slot, accepted: String(accepted), code });
    }),
  );
  return mayBeTaken;
}
