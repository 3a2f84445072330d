/** No application can change the files of other containers where the guest has unpacked them. */
import { reachesMovedImages } from '../objects/image-pull.ts';
import { ofApplications, resolvedMounts, type Guest, type Problems } from './condition.ts';

/** TOML can also spell the key with escapes. */
const MAY_MOVE = /work_dir|\\[ux]/i;

/** None if the images stay in /run, which no `hostPath` volume names. */
export function movedImageProblems({ pod, texts }: Guest): Problems {
  if (!MAY_MOVE.test(texts?.get('cdh.toml') ?? '')) return [];
  return ofApplications(pod, (container) =>
    resolvedMounts(container)
      .filter(([, { source = '' }]) => reachesMovedImages(source))
      .map(([path]) => `can reach the images in the work_dir of cdh.toml through ${path}`),
  );
}
