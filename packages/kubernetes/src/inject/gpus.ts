/** Makes Witan's containers send the evidence of the pod's GPUs with their requests. */
import { gpusOf } from '../policy/container/gpus.ts';
import type { Injector, InputContainer } from './injector.ts';

/** The number is measured. The manifest decides what the Coordinators require. */
export const gpus: Injector<{ readonly gpus: number }> = {
  summarize: ({ applications }) => ({ gpus: gpusOfPod(applications) }),
  inject({ applications, settings, measured }) {
    const count = gpusOfPod(applications);
    if (count > 0 && settings.attestsGpus === true) measured['gpus'] = count;
  },
};

/** The GPUs that Kubernetes allocates. Those of a finished init container are reused. */
function gpusOfPod(applications: readonly InputContainer[]): number {
  let [running, most] = [0, 0];
  for (const container of applications) {
    const own = gpusOf(container);
    most = Math.max(most, running + own);
    if (container.keepsRunning) running += own;
  }
  return most;
}
