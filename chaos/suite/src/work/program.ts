/** Runs the load generator as the clients of a history, and reads its output. */
import type { LoadLine, LoadSettings } from '@witan/devcluster';
import type { ProgramSpec } from '@witan/tee-sim';
import type { Operation } from '../operation.ts';
import { callMs } from './caller.ts';
import { mayHaveHappened, outcomeOf } from './outcomes.ts';

/** A client's program, and the workload as which it is attested. */
export interface ClientProgram {
  readonly program: ProgramSpec;
  /** The manifest has to list the program there. */
  readonly workload: string;
  readonly args?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Absolute path that output is appended to. */
  readonly stdoutPath?: string;
  readonly stderrPath?: string;
}

/** Where a replica is reached. */
export interface ReplicaAddress {
  readonly slot: string;
  /** `host:port`. */
  readonly address: string;
}

/** Settings for clients that have certificates issued and renewed at every replica in turn. */
export function historySettings(
  places: readonly ReplicaAddress[],
  clients: Pick<LoadSettings, 'coordinators' | 'workload' | 'concurrency' | 'pauseMs'>,
): LoadSettings {
  return {
    ...clients,
    endpoints: places.map(({ address }) => address),
    channel: 'kept',
    history: { slots: places.map(({ slot }) => slot), timeoutMs: callMs() },
  };
}

/** @returns undefined if the line records no call, or was cut off */
export function parseOperation(text: string): Operation | undefined {
  let line: LoadLine;
  if (!text.startsWith('{"kind"')) return undefined;
  try {
    line = JSON.parse(text) as LoadLine;
  } catch {
    return undefined;
  }
  if (!('call' in line)) return undefined;
  const { workload, result, ...call } = line.call;
  const outcome =
    'error' in result
      ? outcomeOf(result.error, result.attempts.some(mayHaveHappened))
      : ({ kind: 'ok', answer: result } as const);
  return { ...call, asked: { workload }, outcome };
}
