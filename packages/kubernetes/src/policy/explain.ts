/** Evaluates recorded requests against a policy and reports which rule denies them. */
import { isObject } from '@witan/core';
import { type Fields } from '../fields.ts';
import { KubernetesError, clip } from '../errors.ts';
import type { PodPolicy } from './document.ts';
import { runAs, startBefore } from './earlier.ts';
import { openPolicy } from './engine.ts';
import { completed, MESSAGES } from './messages.ts';

/** A request with the name of its message, as the agent's own log has them. */
export interface RecordedRequest {
  readonly kind: string;
  readonly request: Fields;
}

/** The guest's decision on a request. */
export interface Answer {
  readonly kind: string;
  readonly allowed: boolean;
  /** The rule and, if it has several conditions, the failed ones. */
  readonly rule: string;
  readonly refusedBy: readonly string[];
}

/**
 * Reads requests: one as JSON, a list, or the lines of the agent's log. Each is an object with
 * `kind` and `request`, or a bare request whose fields tell its kind.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID
 */
export function readRequests(text: string, name: string): readonly RecordedRequest[] {
  const values = parse(text.trim().replace(/,$/, ''));
  const requests = values?.map(recorded).filter((one) => one === undefined || isOfHost(one));
  if (requests !== undefined && requests.length > 0 && requests.every((one) => one !== undefined)) {
    return requests;
  }
  throw new KubernetesError('KUBERNETES_FIELD_INVALID', {
    path: name,
    expected: 'requests as JSON: {"kind": "CreateContainerRequest", "request": {…}}',
    found: clip(text.trim()),
  });
}

/** The agent also logs its engine's results and the test query that it runs on a new policy. */
function isOfHost({ kind, request }: RecordedRequest): boolean {
  return kind !== 'AllowRequestsFailingPolicy' && typeof request['allowed'] !== 'boolean';
}

function parse(text: string): readonly unknown[] | undefined {
  for (const whole of [text, `[${text}]`, `[${text.split('\n').join(',')}]`]) {
    try {
      const value = JSON.parse(whole) as unknown;
      return Array.isArray(value) ? (value as readonly unknown[]) : [value];
    } catch {
      // Try the next format.
    }
  }
  return undefined;
}

function recorded(value: unknown): RecordedRequest | undefined {
  if (!isObject(value)) return undefined;
  const { kind, request } = value;
  if (typeof kind === 'string' && isObject(request)) return { kind, request };
  const keys = Object.keys(value);
  const fits = Object.entries(MESSAGES).filter(
    ([message, fields]) =>
      message.endsWith('Request') && keys.every((key) => Object.hasOwn(fields, key)),
  );
  // Of the messages that have all of its fields, choose the one with the fewest others.
  const [best] = fits.toSorted(
    ([, left], [, right]) => Object.keys(left).length - Object.keys(right).length,
  );
  return keys.length === 0 || best === undefined ? undefined : { kind: best[0], request: value };
}

/**
 * Evaluates the requests in order, assuming that the prerequisites of the first are met.
 * @param container the container that unknown ids belong to
 */
export function answersOf(
  pod: PodPolicy,
  requests: readonly RecordedRequest[],
  container?: string,
): readonly Answer[] {
  const engine = openPolicy(pod);
  const isWhole = requests.some(({ kind }) => kind === 'CreateSandboxRequest');
  return requests.map(({ kind, request }) => {
    const whole = completed(kind, request);
    if (!isWhole && kind === 'CreateContainerRequest') startBefore(engine, pod, whole);
    const id = whole['container_id'];
    const { names } = engine.state;
    const isKnown = typeof id !== 'string' || (isObject(names) && Object.hasOwn(names, id));
    if (!isKnown && container !== undefined) runAs(engine, pod, whole, container);
    const allowed = engine.allows(kind, whole);
    const refusedBy = allowed ? [] : engine.refusedBy(kind, whole);
    return { kind, allowed, rule: kind, refusedBy };
  });
}
