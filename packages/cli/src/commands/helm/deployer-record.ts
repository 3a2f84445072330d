/** What an owner's command takes from a release that a deployer has changed (I13). */
import { objectsIn, titleOf } from '../../kubernetes/objects.ts';
import { describeRendering, describeValues } from '../../revisions/describe.ts';
import { renderingOf, type RecordedRendering } from '../../revisions/rendering.ts';
import type { Revision } from '../../revisions/revision.ts';
import type { Revisions } from '../../revisions/store.ts';
import { changedClaims, requireConsent } from '../../rollout/deployers.ts';
import type { Next } from '../../rollout/revision-steps.ts';
import { hasHiddenValues } from './record.ts';
import type { ReleaseJob } from './release.ts';
import { reusesValues } from './values.ts';

/** Before the rendering, because charts run values as templates. @throws CliError */
export function checkReusedValues(
  { given, options, session }: ReleaseJob,
  revisions: Revisions,
): void {
  const {
    current,
    approved: [last],
  } = revisions;
  if (current === undefined || !revisions.distrustsDeployers || !reusesValues(given)) return;
  if (revisions.isTrusted(current)) {
    // It may be a deployer's proposal, whose values need not yield the objects that owners saw.
    if (hasHiddenValues(current))
      requireConsent(['the reused values that approvers cannot see'], options);
    return;
  }
  // A hidden string may have changed, so equal lists prove nothing unless they are empty.
  if ([current, last].every((one) => Object.keys(one?.helm?.shownValues ?? {}).length === 0))
    return;
  const changes = describeValues(last, current);
  session.steps.noteOnce(['The values to reuse are a deployer’s.', ...changes].join('\n'));
  requireConsent(['the reused values'], options);
}

/** The record answers the chart's `lookup`, and lists the kept objects. @throws CliError */
export async function checkRendered(
  { helm, options }: ReleaseJob,
  next: Next,
  rendering: RecordedRendering,
): Promise<void> {
  const { revisions, revision } = next;
  const {
    current,
    approved: [last],
  } = revisions;
  if (current === undefined || revisions.isTrusted(current) || revision === last) return;
  const titlesIn = ({ files = [], kept = [] }: Partial<RecordedRendering> = {}): string[] =>
    objectsIn([...files, ...kept], helm.namespace).map(titleOf);
  const known = titlesIn(await renderingOf(revisions, last));
  const added = titlesIn(rendering).filter((one) => !known.includes(one));
  requireConsent([...changedClaims(next), ...added], options);
}

/** `witan helm leave` installs a record's objects with the owner's rights. @throws CliError */
export async function checkLeaving(
  { options, session }: ReleaseJob,
  revisions: Revisions,
  current: Revision,
): Promise<void> {
  if (revisions.isTrusted(current)) return;
  const changes = await describeRendering(revisions, revisions.approved[0], current);
  session.steps.noteOnce(['The objects to install are a deployer’s.', ...changes].join('\n'));
  requireConsent(['the objects to install'], options);
}
