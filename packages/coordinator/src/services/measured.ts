/** Records the duration of unary requests, and counts refused ones by error code. */
import type { Metrics } from '@witan/telemetry';
import { PublicError, type ServiceRegistration } from '@witan/transport';

/** Wraps the unary handlers of a service. */
export function measured<Claims>(
  { service, methods }: ServiceRegistration<Claims>,
  metrics: Metrics,
): ServiceRegistration<Claims> {
  const wrapped = methods.map((entry): typeof entry => {
    if (entry.kind !== 'unary') return entry;
    const handle: typeof entry.handle = async (request, call) => {
      const startedMs = performance.now();
      try {
        return await entry.handle(request, call);
      } catch (error) {
        if (error instanceof PublicError) metrics.count('refusals', 1, ['request', error.code]);
        throw error;
      } finally {
        const durationMs = performance.now() - startedMs;
        metrics.time('request_duration_seconds', durationMs, [entry.method.name]);
      }
    };
    return { ...entry, handle };
  });
  return { service, methods: wrapped };
}
