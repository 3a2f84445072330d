/** What the proxies of the mesh report about their traffic, and who may read it. */
import { CanonicalWriter, field, type ClusterId } from '@witan/core';

/** The kinds of reports, each with its class. */
export const CALL_KINDS = {
  /** A connection to the Service `name`. */
  service: 'carried',
  /** A connection to a pod address, which the workload `name` answered. */
  pod: 'carried',
  /** A connection that the egress entry `name` allowed. */
  egress: 'carried',
  /** A connection to a Service, host name or address that no rule allows. */
  connection: 'denied',
  /** A name that did not resolve. */
  lookup: 'denied',
  /** A caller from outside the mesh, at the pod's own port. */
  ingress: 'denied',
  /** A pod is reporting, even if it makes no call. */
  started: 'status',
  /** A carried call was not recorded, because there were too many. */
  overflow: 'status',
} as const;

/** One thing that a proxy did, however often. */
export interface ReportedCall {
  readonly kind: keyof typeof CALL_KINDS;
  /** Untrusted: the pod's programs can choose it. Empty if the kind has none. */
  readonly name: string;
  /** 0 if the kind has none. */
  readonly port: number;
}

/** A report as the Coordinators keep it. */
export interface ObservedCall extends ReportedCall {
  /** The workload that reported it, by its evidence. */
  readonly workload: string;
  /** When it was last reported, in Unix milliseconds. */
  readonly timeMs: number;
}

/** Calls in one report, and in one page of a response. */
export const CALLS_PER_MESSAGE_MAX: number = 1024;
/** Distinct carried calls of one workload: as many as its rules can list. */
export const CARRIED_CALLS_MAX: number = 768;
/** Distinct denied calls of one workload, for each kind. */
export const DENIED_CALLS_MAX: number = 64;

const NAME_CHARS_MAX = 253;
const OTHER_CHARACTERS = /[^a-z0-9_.:/*?-]/g;

/** A name without characters that mean something to a terminal or a browser. */
export function reportableName(name: string): string {
  return name.toLowerCase().slice(0, NAME_CHARS_MAX).replaceAll(OTHER_CHARACTERS, '?');
}

/** @returns undefined unless every field is valid */
export function readReportedCall(
  given: Omit<ReportedCall, 'kind'> & { readonly kind: string },
): ReportedCall | undefined {
  const { name, port } = given;
  const kind = (Object.keys(CALL_KINDS) as ReportedCall['kind'][]).find(
    (one) => one === given.kind,
  );
  if (kind === undefined || name.length > NAME_CHARS_MAX || port > 65_535) return undefined;
  if (CALL_KINDS[kind] === 'status' && (name !== '' || port !== 0)) return undefined;
  return name === reportableName(name) ? { kind, name, port } : undefined;
}

/** Equal for reports of the same call by one workload. */
export function callKey({ kind, name, port }: ReportedCall): string {
  return `${kind} ${port} ${name}`;
}

/** What an owner signs to read the calls. The signature is useless on any other connection. */
export function readCallsBytes(clusterId: ClusterId, channelBinding: Uint8Array): Uint8Array {
  const writer = new CanonicalWriter().text('witan/read-calls/v1');
  field.clusterId.write(writer, clusterId);
  return writer.bytes(channelBinding).finish();
}
