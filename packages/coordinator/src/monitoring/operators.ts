/** Wires up the Coordinator's process metrics and the metrics port. */
import { describeError } from '@witan/core';
import { systemClock } from '@witan/keys';
import type { EventLog, Metrics } from '@witan/telemetry';
import { processGauges } from './gauges.ts';
import { watchLoopDelay } from './loop-delay.ts';
import { openOperatorsPort } from './http-server.ts';
import { answer, type Routes } from './routes.ts';

/** Length of the window over which the longest event loop delay is reported. */
const LOOP_DELAY_WINDOW_MS = 60_000;

/** The data sources and listen address of the metrics port. */
export interface OperatorsOptions extends Pick<Routes, 'view'> {
  /** Listen address for health probes and metrics; undefined if disabled. */
  readonly listen: { readonly host: string; readonly port: number } | undefined;
  readonly log: EventLog;
  readonly metrics: Metrics;
}

/** The process metrics and the metrics port. */
export interface Operators {
  readonly close: () => void;
}

/** @throws TransportError LISTEN_FAILED where the settings name a port that is taken */
export async function openOperators(options: OperatorsOptions): Promise<Operators> {
  const { listen, log, metrics, view } = options;
  const delay = watchLoopDelay((seconds) => {
    log.warn('event loop stalled', { durationMs: Math.round(seconds * 1000) });
  }, LOOP_DELAY_WINDOW_MS);
  metrics.observe(() => processGauges(delay));
  if (listen === undefined) return { close: delay.stop };
  const routes: Routes = { view, metrics, now: () => systemClock.now() };
  const { port, close } = await openOperatorsPort({
    listen,
    answer: (url) => answer(routes, url),
    onError: (error) => {
      log.warn('metrics port request failed', { error: describeError(error) });
    },
  });
  log.info('listening on the metrics port', { port });
  return {
    close: () => {
      delay.stop();
      close();
    },
  };
}
