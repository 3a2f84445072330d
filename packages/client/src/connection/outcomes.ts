/** Records an operation's failures by endpoint, to explain why it got no response. */
import { RemoteError } from '@witan/transport';
import { ClientError } from '../errors.ts';
import { isUnconnected, type Failure } from './failures.ts';

/** The failed attempts of one operation. */
export class Outcomes {
  /** Whether each endpoint ever responded. */
  readonly #answered = new Map<string, boolean>();
  #telling: Failure | undefined;
  #hasReached = false;

  /** Whether any attempt got as far as a TCP connection. */
  get hasReached(): boolean {
    return this.#hasReached;
  }

  add(endpoint: string, failure: Failure): void {
    this.#hasReached ||= !isUnconnected(failure);
    const isAnswer = weightOf(failure) > 0;
    this.#answered.set(endpoint, isAnswer || this.#answered.get(endpoint) === true);
    const before = this.#telling;
    if (before === undefined || weightOf(failure) >= weightOf(before)) this.#telling = failure;
  }

  /** The most informative failure, with the endpoints that responded and those that did not. */
  error(): ClientError {
    const error = this.#telling?.error;
    if (error === undefined) return new ClientError('CLIENT_UNREACHABLE', { reason: 'DEADLINE' });
    if (error.code !== 'CLIENT_UNREACHABLE' || this.#answered.size < 2) return error;
    const which = (answered: boolean): string => {
      const some = [...this.#answered].filter(([, one]) => one === answered);
      return some.length === 0 ? 'none' : some.map(([endpoint]) => endpoint).join(' ');
    };
    const fields = { ...error.fields, answered: which(true), silent: which(false) };
    return new ClientError('CLIENT_UNREACHABLE', fields, error.cause);
  }
}

/** Ranks failures: a refusal, then a temporarily unavailable replica, then no response. */
function weightOf({ kind, error }: Failure): number {
  if (kind === 'refused') return 2;
  if (kind === 'deferred') return 1;
  return error.code === 'CLIENT_NOT_SERVED' || error.cause instanceof RemoteError ? 1 : 0;
}
