/**
 * What clients asked of the cluster and what they heard: the history from which every verdict is
 * drawn. Times are milliseconds of `clockMs`, which all processes of one machine share.
 */

/** Now, by the machine's monotonic clock: no fault and no correction of its clock moves it. */
export function clockMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** What a call asked for, and what an answer to it said. Digests and serial numbers are hex. */
export interface Actions {
  /** A workload asks for its first certificate. */
  readonly issue: { readonly workload: string };
  /** The same again, for the same key. */
  readonly renew: { readonly workload: string };
  /** Whether one replica knows a certificate. */
  readonly lookUp: { readonly serial: string };
  /** An owner builds another manifest on the transition that is the newest one for them. */
  readonly update: {
    readonly previous: string;
    /** Names the change: SHA-256 of what its owners sign. */
    readonly change: string;
    /** Workloads of the example that the manifest leaves out. */
    readonly withdrawn: readonly string[];
  };
  /** One replica's newest transition. */
  readonly readHistory: object;
  /** An owner approves a change, which waits for another's approval or has it already. */
  readonly approve: {
    readonly previous: string;
    readonly change: string;
    readonly withdrawn: readonly string[];
    readonly owner: string;
  };
  /** Proof that a certificate is in the audit log. */
  readonly receipt: { readonly serial: string };
  /** An owner hands in a recovery share. */
  readonly share: { readonly owner: string };
  /** One workload talks to another over one connection, for as long as clients work. */
  readonly talk: { readonly to: string };
}

/** What an answer says, by what was asked. Generations are those of the newest manifest by then. */
export interface Answers {
  readonly issue: IssuedAnswer;
  readonly renew: IssuedAnswer;
  readonly lookUp: { readonly isKnown: boolean; readonly generation: number };
  readonly update: { readonly transition: string; readonly generation: number };
  readonly readHistory: { readonly transition: string; readonly generation: number };
  readonly approve: { readonly isComplete: boolean };
  readonly receipt: { readonly leaf: number; readonly generation: number };
  readonly share: { readonly received: number };
  readonly talk: { readonly messages: number };
}

interface IssuedAnswer {
  readonly serial: string;
  /** SHA-256 of the root that the certificate chains to. */
  readonly root: string;
  /** SHA-256 of each secret that came with it, by name and version: `database.v1`. */
  readonly secrets: Readonly<Record<string, string>>;
  /** The manifest by which it was issued. */
  readonly generation: number;
  /** Unix milliseconds. */
  readonly notAfterMs: number;
}

/** What a call asked for. */
export type ActionName = keyof Actions;

/** How a call ended. */
export type Outcome<Answer> =
  | { readonly kind: 'ok'; readonly answer: Answer }
  /** The cluster said no: the call had no effect and never will have one. */
  | { readonly kind: 'refused'; readonly code: string; readonly detail?: string }
  /** Nobody knows whether it had an effect, or will have one. */
  | { readonly kind: 'unknown'; readonly code: string; readonly detail?: string };

/** One call of one client. */
export type Operation = {
  readonly [Name in ActionName]: {
    readonly name: Name;
    /** Who called; each client makes one call at a time. */
    readonly client: string;
    /** The slot whose replica was asked first; empty where the client chose by itself. */
    readonly slot: string;
    readonly asked: Actions[Name];
    readonly startedMs: number;
    readonly endedMs: number;
    readonly outcome: Outcome<Answers[Name]>;
  };
}[ActionName];
