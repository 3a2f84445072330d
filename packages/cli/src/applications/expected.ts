/** Compares an application file with the active manifest, for `witan verify`. */
import type { ExpectedPart } from '@witan/client';
import type { ValidatedManifest } from '@witan/manifest';
import { CliError } from '../errors.ts';
import { withApplication } from './merge.ts';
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
  const isActiveIn = (active: ValidatedManifest): boolean => {
    try {
      return withApplication(active, application, { part, source }) === active;
    } catch (error) {
      if (error instanceof CliError) return false;
      throw error;
    }
  };
  return {
    name: `application ${application}`,
    differencesFrom: (active) => [
      ...(isActiveIn(active) ? [] : [`application ${application}`]),
      ...(isPinned ? [] : otherSettings(active, source)),
    ],
  };
}
