/** The kubelet resolves environment variables, so the host sees those that come from a Secret. */
import { KubernetesError, clip } from '../errors.ts';
import { HELD_ANNOTATION } from '../held/secrets.ts';
import { secretVariables } from '../held/uses.ts';
import type { Injector, PodDraft } from './injector.ts';

/** Changes nothing in the pod: warns of such variables, and refuses those from a held key. */
export const hostVariables: Injector = { inject };

function inject({ applications, source, findHeld, warnings }: PodDraft): void {
  const seen = new Set<string>();
  for (const container of applications) {
    for (const { path, name, secret, key } of secretVariables(container, source.contents)) {
      if (findHeld(secret)?.has(key) === true) {
        throw new KubernetesError('KUBERNETES_SECRET_NOT_HELD', {
          path,
          expected: `a file instead of the variable, or ${HELD_ANNOTATION} without this key`,
          found: `environment variable ${clip(name)}, which would be empty`,
        });
      }
      const value = Buffer.from(source.contents('Secret', secret)?.get(key) ?? []).toString();
      if (!value.startsWith('sealed.')) seen.add(`${clip(name)} (Secret ${clip(secret)})`);
    }
  }
  if (seen.size === 0) return;
  warnings.push(
    `the host sees and can change the environment variables ${[...seen].join(', ')}; ` +
      `mount the Secret as files and mark it with ${HELD_ANNOTATION}`,
  );
}
