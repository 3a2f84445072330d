/** Finds pods that are not confidential but use a held key, for which Kubernetes has no value. */
import { fromEach, namedObjects } from '../objects/named.ts';
import { KubernetesError } from '../errors.ts';
import { heldInPod } from '../inject/secret-uses.ts';
import type { RelatedObjects } from '../inject/injector.ts';
import { RUNTIME_CLASS_PREFIX } from '../objects/custom-kinds.ts';
import { mapIn, templatesOf, textIn } from '../objects/pods.ts';
import type { Report } from '../report.ts';
import type { Source } from '../yaml/source.ts';

/** @returns a warning for each such pod. For a command that applies, each is a problem instead. */
export function checkOrdinaryPods(
  sources: readonly Source[],
  { contentsIn, findHeldIn }: RelatedObjects,
  settings: { readonly namespace: string; readonly isApplied?: boolean | undefined },
  report: Report,
): readonly string[] {
  return fromEach(namedObjects(sources, settings.namespace), (object) =>
    templatesOf(object).flatMap(({ template }) => {
      const { kind, namespace, name } = object;
      const spec = mapIn(template, 'spec');
      if (textIn(spec, 'runtimeClassName')?.startsWith(RUNTIME_CLASS_PREFIX)) return [];
      const used = [...new Set(heldInPod(spec, contentsIn(namespace), findHeldIn(namespace)))];
      if (used.length === 0) return [];
      const found =
        `${kind} ${namespace}/${name} is not confidential, ` +
        `so it gets empty values for ${used.join(', ')}`;
      if (settings.isApplied !== true) return [found];
      const expected =
        'a confidential pod, or "secrets: [{ name: NAME, held: false }]" in the --config file';
      report(
        new KubernetesError('KUBERNETES_SECRET_NOT_HELD', { path: spec.path, expected, found }),
      );
      return [];
    }),
  );
}
