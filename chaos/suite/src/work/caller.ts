/** One client that makes one call at a time, and notes what became of it. */
import { ClientError, createClient, type Client, type ClientOptions } from '@witan/client';
import { hasSlowReports } from '@witan/tee-sim';
import { clockMs, type ActionName, type Actions, type Answers } from '../operation.ts';
import type { Operation, Outcome } from '../operation.ts';
import { mayHaveHappened, outcomeOf } from './outcomes.ts';

/** Every call has this long, with all its attempts. */
const CALL_MS = 3_000;
/** Added if reports are slow. A handshake waits for up to four, and gets half of the time. */
const SLOW_REPORTS_MS = 9_000;

/** The timeout of a call. */
export function callMs(): number {
  return CALL_MS + (hasSlowReports() ? SLOW_REPORTS_MS : 0);
}

/** Calls that change nothing, whatever becomes of them. */
const READS: ReadonlySet<ActionName> = new Set<ActionName>(['lookUp', 'readHistory', 'receipt']);

/** Who calls whom, and where the result goes. */
export interface CallerOptions {
  readonly client: string;
  /** The slot whose replica is asked; empty where any may answer. */
  readonly slot: string;
  readonly connection: Omit<ClientOptions, 'timeoutMs' | 'connectTimeoutMs' | 'onEvent'>;
  readonly record: (operation: Operation) => void;
}

/** See above. */
export class Caller {
  readonly client: Client;
  readonly #options: CallerOptions;
  #isOpen = false;

  constructor(options: CallerOptions) {
    this.#options = options;
    this.client = createClient({
      ...options.connection,
      timeoutMs: callMs(),
      onEvent: (event) => {
        if (event.kind === 'attempt-failed') this.#isOpen ||= mayHaveHappened(event.error);
      },
    });
  }

  /** @returns the answer, or undefined where there is none */
  async call<Name extends ActionName>(
    name: Name,
    asked: Actions[Name],
    run: (client: Client) => Promise<Answers[Name]>,
  ): Promise<Answers[Name] | undefined> {
    const { client, slot, record } = this.#options;
    this.#isOpen = false;
    const startedMs = clockMs();
    const outcome = await run(this.client).then(
      (answer): Outcome<Answers[Name]> => ({ kind: 'ok', answer }),
      (error: unknown) => {
        if (!(error instanceof ClientError)) throw error;
        return outcomeOf(error, this.#isOpen && !READS.has(name));
      },
    );
    const endedMs = clockMs();
    // The parts belong together by their types above, which a union of operations cannot say.
    record({ name, client, slot, asked, startedMs, endedMs, outcome } as Operation);
    return outcome.kind === 'ok' ? outcome.answer : undefined;
  }

  close(): void {
    this.client.close();
  }
}
