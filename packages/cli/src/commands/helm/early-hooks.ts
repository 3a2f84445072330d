/** The held values of hooks that run before an upgrade or a rollback. */
import type { KubeObject } from '../../kubernetes/objects.ts';
import { isNamed } from '../../revisions/held-values.ts';
import type { NewRevision, Revisions } from '../../revisions/store.ts';
import { digestOf } from '../../rollout/old-pods.ts';

/**
 * A hook that runs before an upgrade finds the previous Secrets, unless those are hooks too. A pod
 * that its record does not list gets the current values, which are the same unless an
 * upgrade has failed.
 */
export function withoutEarlyHooks(draft: NewRevision, objects: readonly KubeObject[]): NewRevision {
  const early = objects.filter(({ metadata }) => {
    const events = metadata.annotations?.['helm.sh/hook'] ?? '';
    return /pre-(?:upgrade|rollback)/.test(events) && !/post-(?:upgrade|rollback)/.test(events);
  });
  const secrets = early
    .filter(({ kind }) => kind === 'Secret')
    .map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
  const digests = new Set(early.map(digestOf));
  const pods = [...draft.pods].filter(
    ([digest, names]) => !digests.has(digest) || names.some((name) => isNamed(name, secrets)),
  );
  return { ...draft, pods: new Map(pods) };
}

/**
 * The pods of a failed revision may run with a new password, which plain Helm would give the hook.
 *
 * @param listed the draft without its early hooks
 */
export function warningOnEarlyHooks(
  draft: NewRevision,
  listed: NewRevision,
  { current, accepted }: Pick<Revisions, 'current' | 'accepted'>,
): string | undefined {
  const failed = accepted.filter(({ base }) => base === current?.digest);
  const used = [...draft.pods].flatMap(([pod, names]) => (listed.pods.has(pod) ? [] : names));
  const changed = [...new Set(used)].filter((name) => {
    const value = current?.secrets.get(name)?.value;
    return failed.some(({ secrets }) => value && value !== (secrets.get(name)?.value ?? value));
  });
  if (changed.length === 0) return undefined;
  return (
    `Warning: a failed upgrade changed ${changed.join(', ')}. Pre-upgrade hooks get the value of ` +
    'the last successful revision. If they cannot log in, run witan helm rollback first.'
  );
}
