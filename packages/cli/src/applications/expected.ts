/** Compares an application file with the active manifest, for `witan verify`. */
import type { ExpectedPart } from '@witan/client';
import type { ValidatedManifest } from '@witan/manifest';
import { isActive } from './merge.ts';
import { otherSettings, partOf } from './parts.ts';

/**
 * The application matches if setting the file would change nothing.
 *
 * @param isPinned whether the cluster was verified before. If not, only its owners and Coordinators
 *   can tell it from one that the host has set up (I12)
 */
export function expectedApplication(
  application: string,
  source: ValidatedManifest,
  isPinned: boolean,
): ExpectedPart {
  const part = partOf(source, application);
  return {
    name: `application ${application}`,
    differencesFrom: (active) => [
      ...(isActive(active, application, part) ? [] : [`application ${application}`]),
      ...(isPinned ? [] : otherSettings(active, source)),
    ],
  };
}
