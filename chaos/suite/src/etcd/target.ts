/** A cluster under a schedule of faults, and how long it was unavailable. */
import type { Subject } from '@witan/bench';
import type { Link } from '../fixture/fixture.ts';
import type { FixtureNetwork } from '../fixture/processes/network.ts';

/** The members' names in the network. */
export const MEMBERS: readonly string[] = ['member-0', 'member-1', 'member-2'];

/** The clients of both systems. */
export const CLIENTS = { clients: 4, isPerMember: true, etcdAttemptMs: 500, etcdRetryMs: 50 };

/** Witan or etcd. Without a network, it runs on loopback. */
export interface Target {
  readonly subject: Subject;
  readonly network?: FixtureNetwork | undefined;
}

/** Both directions between one member and the others. */
export function linksOf(member: string, members: readonly string[], loss: number): readonly Link[] {
  if (loss === 0) return [];
  return members
    .filter((other) => other !== member)
    .flatMap((other) => [
      { from: member, to: other, loss },
      { from: other, to: member, loss },
    ]);
}

/** The longest time without a write that touches the span. @param writes ascending */
export function gapMs(writes: readonly number[], fromMs: number, untilMs: number): number {
  let longest = 0;
  let before = writes[0] ?? fromMs;
  // What has not come yet is missing up to now.
  for (const at of [...writes, Math.max(untilMs, writes.at(-1) ?? untilMs)]) {
    if (at > fromMs && before < untilMs) longest = Math.max(longest, at - before);
    before = at;
  }
  return longest;
}
