/** Connects a pod's reporter to the Coordinators. */
import type { LiveCredentials } from '../../shared/live-credentials.ts';
import { clientFor, SHORT_ATTEMPT_MS, type Pod } from '../../shared/pod.ts';
import { CallReporter } from './reporter.ts';

/** Reports do not use the pod's signal, because the last one follows the shutdown. */
export function startReporter(pod: Pod, credentials: LiveCredentials): CallReporter {
  const reporter = new CallReporter({
    epoch: () => pod.cluster.floor?.epoch,
    send: async (calls, closed) => {
      const client = await clientFor(
        { ...pod, signal: closed, stderr: () => undefined },
        SHORT_ATTEMPT_MS,
      );
      const report = { workload: pod.initdata.workload, calls };
      // The signal ends only handshakes and pauses, not a call that is under way.
      const close = (): void => pod.connection.close();
      closed.addEventListener('abort', close);
      await client.reportCalls(report).finally(() => closed.removeEventListener('abort', close));
    },
  });
  // Owners tighten the rules only once they know that a silent workload makes no calls.
  const announce = ({ mesh }: LiveCredentials['current']): void => {
    if (mesh.applicationPeers.length > 0) reporter.record({ kind: 'started', name: '', port: 0 });
  };
  announce(credentials.current);
  credentials.onChange(announce);
  return reporter;
}
