/** Which fields of its requests a host can change without being refused. */
import type { PolicyEngine } from '../../src/policy/engine.ts';
import type { HostedPod } from '../host/types.ts';
import { lifeOf } from '../host.ts';
import { mutantsOf } from './mutations.ts';

/** Every mutant of every request of a pod's life. @returns message and place of those allowed */
export function leftOpen(engine: PolicyEngine, pod: HostedPod): ReadonlySet<string> {
  return new Set(openPlaces(engine, pod));
}

/** The same, each as soon as it is found. */
export function* openPlaces(engine: PolicyEngine, pod: HostedPod): Generator<string> {
  const open = new Set<string>();
  const seen = new Set<string>();
  for (const { kind, request, about } of lifeOf(pod)) {
    const before = engine.state;
    // Of containers, the sandbox and the first one that is none are enough.
    const key = `${kind} ${about === 'SANDBOX' ? about : ''}`;
    for (const mutant of seen.has(key) ? [] : mutantsOf(request)) {
      const place = `${kind} ${mutant.place}`;
      if (open.has(place)) continue;
      engine.state = before;
      if (!engine.allows(kind, mutant.request)) continue;
      open.add(place);
      yield place;
    }
    seen.add(key);
    engine.state = before;
    engine.allows(kind, request);
  }
}
