/** The routes of the metrics port. Every handler answers synchronously from the current state. */
import { healthOf } from './health.ts';
import { CLUSTER_PAGE, PAGE_HEADERS, type Metrics } from '@witan/telemetry';
import { json, type Answer } from './http-server.ts';
import { pageState } from './page-state.ts';
import { vaultHealth, vaultLeader } from './vault-health.ts';
import type { ReplicaView } from './view.ts';

/** The data sources of the routes. */
export interface Routes {
  /** Undefined while the replica starts. */
  readonly view: () => ReplicaView | undefined;
  readonly metrics: Pick<Metrics, 'exposition'>;
  /** Milliseconds since 1970. */
  readonly now: () => number;
}

const headers = PAGE_HEADERS;
const page: Answer = {
  status: 200,
  contentType: 'text/html; charset=utf-8',
  body: CLUSTER_PAGE,
  headers,
};

type Handler = (routes: Routes, query: URLSearchParams) => Answer;

const HANDLERS: ReadonlyMap<string, Handler> = new Map<string, Handler>([
  ['/', () => page],
  ['/state', ({ view, now }) => ({ ...json(200, { ...pageState(view(), now()) }), headers })],
  ['/livez', () => json(200, { live: true })],
  ['/startupz', ({ view }) => startup(view())],
  ['/readyz', ({ view }) => readiness(view())],
  ['/metrics', ({ metrics }) => exposition(metrics)],
  ['/v1/sys/health', ({ view, now }, query) => vaultHealth(view(), query, now())],
  ['/v1/sys/leader', ({ view }) => vaultLeader(view())],
]);

/** @param url path and query of the request */
export function answer(routes: Routes, url: string): Answer {
  const [path = '', query = ''] = url.split('?', 2);
  const handler = HANDLERS.get(path);
  if (handler !== undefined) return handler(routes, new URLSearchParams(query));
  return json(404, { expected: [...HANDLERS.keys()], found: path.slice(0, 80) });
}

/** Prometheus text format 0.0.4, which the content type must name. */
function exposition(metrics: Routes['metrics']): Answer {
  const contentType = 'text/plain; version=0.0.4; charset=utf-8';
  return { status: 200, contentType, body: metrics.exposition() };
}

/** Started means listening for peers. Everything after that depends on the other replicas. */
function startup(view: ReplicaView | undefined): Answer {
  const started = view !== undefined;
  return json(started ? 200 : 503, { started, ...aboutReplica(view) });
}

function readiness(view: ReplicaView | undefined): Answer {
  const health = healthOf(view);
  return json(health.ready ? 200 : 503, { ...health, ...aboutReplica(view) });
}

function aboutReplica(view: ReplicaView | undefined): Readonly<Record<string, unknown>> {
  if (view === undefined) return {};
  const { slot, phase, simulated } = view;
  return { slot, phase, simulated };
}
