/** The host cannot hide a volume by the order in which it sends a container's mounts. */
import type { PodPolicy } from '../policy/document.ts';
import { ofApplications, resolvedMounts, type Problems } from './condition.ts';

/**
 * The rules order mounts by the depth of their paths. In most images /var/run is a link to /run,
 * so /var/run/app contains /run/app/data, although both have the same depth.
 */
export function mountOrderProblems(pod: PodPolicy): Problems {
  return ofApplications(pod, (container) => {
    const paths = resolvedMounts(container).map(([path]) => path);
    return paths.flatMap((inner) => {
      const outer = `/var${inner.slice(0, inner.lastIndexOf('/'))}`;
      return inner.startsWith('/run/') && paths.includes(outer)
        ? `has a mount at ${outer} that can hide ${inner}; write both paths with /run`
        : [];
    });
  });
}
