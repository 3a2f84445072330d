/** Formats the floor keeper's state as text. */
import type { EndpointStatus, FloorKeeperView, ReplicaStatus } from '@witan/client';
import { fromBase64 } from '@witan/core';
import { decodeFloorCheckpoint, type FloorCheckpoint } from '@witan/manifest';

/** Describes the state that a checkpoint records. */
export function describeKeptState({ mark }: FloorCheckpoint): string {
  const index = mark.commitIndex.toLocaleString('en-US');
  return `epoch ${mark.epoch}, generation ${mark.generation}, index ${index}`;
}

/**
 * Describes a replica's report on its floor keeper: checkpoint, age and failure. The signature is
 * not checked; `witan floor get` does that.
 */
export function describeKeeper({ keptMark, ageMs, failure }: FloorKeeperView): string {
  const problem = failure === '' ? '' : `; fails with ${failure}`;
  if (keptMark === '') return `no checkpoint yet${problem}`;
  const { kept } = decodeFloorCheckpoint(fromBase64(keptMark));
  return `${describeKeptState(kept)}; seen ${Math.round(ageMs / 1000)} s ago${problem}`;
}

/** A replica with a floor keeper. */
export interface KeeperReport {
  readonly status: ReplicaStatus;
  readonly floorKeeper: FloorKeeperView;
}

/** The replica that most recently read the checkpoint; undefined if none has a floor keeper. */
export function newestKeeper(answers: readonly EndpointStatus[]): KeeperReport | undefined {
  const rank = ({ floorKeeper: { keptMark, ageMs } }: KeeperReport): number =>
    keptMark === '' ? Infinity : ageMs;
  return answers
    .flatMap((answer): readonly KeeperReport[] => {
      const status = answer.kind === 'ok' ? answer.status : undefined;
      const floorKeeper = status?.floorKeeper;
      return status === undefined || floorKeeper === undefined ? [] : [{ status, floorKeeper }];
    })
    .toSorted((left, right) => rank(left) - rank(right))[0];
}
