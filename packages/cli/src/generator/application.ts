/** Fits the workloads of one run of `witan generate` into the applications of the cluster. */
import { utf8 } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import { refuseForbiddenCalls } from '../applications/calls.ts';
import {
  checkApplicationName,
  parseManifestFile,
  parseStored,
} from '../manifests/manifest-file.ts';
import { withApplication, withNamedApplications } from '../applications/merge.ts';
import { contentsOf, documentOf, partOf, revisionOf, type Fields } from '../applications/parts.ts';
import { missingOption } from '../errors.ts';
import { readBase, type ManifestBase } from '../manifests/manifest-base.ts';
import { formatManifest } from '../manifests/manifest-text.ts';
import { loosenedBy, refuseDowngrades } from '../protections/downgrades.ts';
import type { ReferenceValuesFile } from '../reference-values/reference-values-file.ts';
import type { FormerManifest, FormerOptions } from '../manifests/former-manifest.ts';
import { checkKeptDecisions } from './kept-decisions.ts';

/** Options of `generate` about applications. */
export interface ApplicationOptions extends FormerOptions {
  /** Takes over workloads that belong to no application, or to one that was removed. */
  readonly adopt?: boolean;
  /** Secrets that other applications use too. */
  readonly shareSecret?: readonly string[];
  readonly newCluster?: string;
}

/** The manifest file of a run. */
export interface CompletedManifest {
  readonly text: string;
  /** The file as `set` reads it. */
  readonly own: ValidatedManifest;
  /** What the active manifest would be if it is still that of `--keep`. */
  readonly merged: ValidatedManifest;
  /** The manifest that it updates. */
  readonly kept: ValidatedManifest | undefined;
  readonly base: ManifestBase | undefined;
}

/** A launch digest or a measurement register. */
const MEASUREMENT = /\b[0-9a-f]{96}\b/g;

/**
 * @param draft a manifest with the generated workloads
 * @throws CliError CLI_USAGE, CLI_APPLICATION_CLASH, CLI_DOWNGRADE_REFUSED; ManifestError
 */
export async function completeManifest(
  draft: string,
  former: FormerManifest | undefined,
  values: ReferenceValuesFile,
  options: ApplicationOptions,
): Promise<CompletedManifest> {
  const { application, adopt = false, shareSecret = [], allowDowngrade = false } = options;
  const generated = parseStored(utf8(draft));
  // The first manifest of another cluster has none of this one's applications.
  const kept =
    options.newCluster === undefined ? former && parseStored(utf8(former.text)) : undefined;
  if (application === undefined) {
    if (adopt) throw missingOption({ option: '--adopt', expected: '--application NAME' });
    const own = kept === undefined ? generated : withNamedApplications(kept, generated, options);
    const text = own === generated ? draft : new TextDecoder().decode(own.bytes);
    return {
      text,
      own,
      kept,
      merged: own,
      base: await checkKeptDecisions(own, former, values, options),
    };
  }
  const text = applicationFile(generated, checkApplicationName(application), kept);
  const { manifest: own } = parseManifestFile(utf8(text));
  const part = partOf(own, application);
  const merged = kept ? withApplication(kept, application, { part, source: own }, options) : own;
  if (kept !== undefined) refuseForbiddenCalls(kept, merged);
  if (kept !== undefined && !allowDowngrade) refuseDowngrades(loosenedBy(kept, merged));
  const base = {
    manifest: own.digest,
    builtOn: kept === undefined ? [] : await revisionsOf(kept, application, options.keep ?? ''),
    allowDowngrade,
    sameGuestImages: false,
    guestImages: [...new Set(JSON.stringify(values.guests ?? []).match(MEASUREMENT))],
    upgradeDone: options.upgradeDone === true,
    adopt,
    shareSecret,
  };
  return { text, own, kept, merged, base };
}

function applicationFile(
  generated: ValidatedManifest,
  application: string,
  kept: ValidatedManifest | undefined,
): string {
  const contents = contentsOf(generated);
  const named = <Entry extends Fields>(entries: ReadonlyMap<string, Entry>): Map<string, Entry> =>
    new Map([...entries].map(([name, entry]) => [name, { application, ...entry }]));
  const ofCluster = kept && { coordinators: contentsOf(kept).settings['coordinators'] };
  const document = documentOf({
    ...contents,
    settings: { ...contents.settings, ...ofCluster },
    workloads: named(contents.workloads),
    services: named(contents.services),
  });
  return formatManifest({ application, ...document });
}

/** The kept file may be the output of an earlier run that was never set. */
async function revisionsOf(
  kept: ValidatedManifest,
  application: string,
  path: string,
): Promise<ManifestBase['builtOn']> {
  const earlier = await readBase(path);
  const before = earlier?.manifest === kept.digest ? earlier.builtOn : [];
  return [revisionOf(partOf(kept, application)), ...before];
}
