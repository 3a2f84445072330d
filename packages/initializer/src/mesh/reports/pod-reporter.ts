/** Connects a pod's reporter to the Coordinators. */
import type { LiveCredentials } from '../../shared/live-credentials.ts';
import { allowingForVtpm, clientFor, type Pod } from '../../shared/pod.ts';
import { CallReporter } from './reporter.ts';

const TIMEOUT_MS = 5000;

/** Reports do not use the pod's signal, because the last one follows the shutdown. */
export function startReporter(pod: Pod, credentials: LiveCredentials): CallReporter {
  const reporter = new CallReporter({
    epoch: () => pod.cluster.floor?.epoch,
    send: async (calls) => {
      const timeoutMs = await allowingForVtpm(pod, TIMEOUT_MS);
      const own = { signal: AbortSignal.timeout(timeoutMs), stderr: () => undefined };
      const client = await clientFor({ ...pod, ...own }, timeoutMs);
      const report = { workload: pod.initdata.workload, calls };
      await client.reportCalls(report);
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
