/** An immutable view of a Progress, for status reports. */
import type { Index } from '../types.ts';
import type { Progress, ProgressState } from './progress.ts';

/** A follower’s progress at one moment. */
export type ProgressStatus = {
  readonly match: Index;
  readonly next: Index;
  readonly state: ProgressState;
  readonly isLearner: boolean;
  readonly isPaused: boolean;
  readonly recentActive: boolean;
  readonly pendingSnapshot: Index;
  readonly inflightCount: number;
  readonly inflightFull: boolean;
};

/** A copy of a follower’s progress that is safe to hand out. */
export function progressStatus(progress: Progress): ProgressStatus {
  return {
    match: progress.match,
    next: progress.next,
    state: progress.state,
    isLearner: progress.isLearner,
    isPaused: progress.isPaused(),
    recentActive: progress.recentActive,
    pendingSnapshot: progress.pendingSnapshot,
    inflightCount: progress.inflights.count(),
    inflightFull: progress.inflights.isFull(),
  };
}
