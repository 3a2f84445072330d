/** What the same schedule needs of both systems, and how long either was away. */
import type { Link } from '../fixture/fixture.ts';

/** Between two questions whether a system is back: short, because the time is measured. */
export const POLL_MS = 50;

/** A group of three with clients that write all the time. */
export interface Contender {
  readonly system: 'witan' | 'etcd';
  readonly members: readonly string[];
  /** The member that leads now. Waits until one does. */
  leader(): Promise<string>;
  kill(member: string): Promise<void>;
  /** Another process for a member that was killed, on its disk. */
  start(member: string): Promise<void>;
  pause(member: string): Promise<void>;
  resume(member: string): Promise<void>;
  /** Part of the packets between a member and the others that vanish, 0 to 1, both ways. */
  lose(member: string, part: number): Promise<void>;
  /** Waits until all members take part again. */
  whole(): Promise<void>;
  /** When writes were acknowledged so far, by `nowMs`, in ascending order. */
  writes(): Promise<readonly number[]>;
  /** Ends all that was started. */
  close(): Promise<void>;
}

/** For `lose`: both directions between one member and the others. */
export function linksOf(member: string, members: readonly string[], loss: number): readonly Link[] {
  if (loss === 0) return [];
  return members
    .filter((other) => other !== member)
    .flatMap((other) => [
      { from: member, to: other, loss },
      { from: other, to: member, loss },
    ]);
}

/** How clients write to both systems: some at each member, each with one write at a time. */
export const RHYTHM = { clientsPerMember: 4, pauseMs: 50 } as const;

/** Milliseconds since 1970 with fractions, as programs of a cluster tell them. */
export function nowMs(): number {
  return performance.timeOrigin + performance.now();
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
