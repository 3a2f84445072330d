/** Finds stop signals that the guest policy refuses. */
import { clip } from '../errors.ts';
import { containersOf, keyPath } from '../fields.ts';
import { mapIn, textIn, type ConfidentialPod } from '../objects/pods.ts';
import type { Warning } from '../report.ts';

/** The names of `stop_signals` in rules.rego. */
const ALLOWED: readonly string[] = [
  'SIGINT',
  'SIGQUIT',
  'SIGKILL',
  'SIGTERM',
  'SIGWINCH',
  'SIGRTMIN+3',
];

/** Such a container runs normally until it is stopped, so this is no error. */
export function refusedStopSignals({ spec }: ConfidentialPod): readonly Warning[] {
  return containersOf(spec).flatMap((container) => {
    const lifecycle = mapIn(container, 'lifecycle');
    const signal = textIn(lifecycle, 'stopSignal');
    if (!signal || ALLOWED.includes(signal)) return [];
    const text =
      `the guest policy refuses the stopSignal ${clip(signal)}, so the container is killed ` +
      `without its grace period; use a preStop hook, or one of ${ALLOWED.join(', ')}`;
    return [{ path: keyPath(lifecycle.path, 'stopSignal'), text }];
  });
}
