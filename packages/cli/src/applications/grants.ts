/** Changes of the manifest's `deployers`. The results depend only on the arguments. */
import { isDeepStrictEqual } from 'node:util';
import { fromUtf8, utf8 } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import { CliError, missingOption, wrongOption } from '../errors.ts';
import { parseStored } from '../manifests/manifest-file.ts';
import { formatManifest } from '../manifests/manifest-text.ts';
import { unknownName } from '../unknown-name.ts';
import { applicationsOf, contentsOf } from './parts.ts';

/** A public key to add. */
export interface DeployKey {
  readonly name: string;
  readonly publicKey: string;
  readonly fingerprint: string;
}

interface Grant {
  readonly keys: readonly { readonly name: string; readonly publicKey: unknown }[];
  readonly threshold: number;
  readonly paused?: boolean | undefined;
}

/** @throws CliError CLI_APPLICATION_UNKNOWN, CLI_USAGE; ManifestError */
export function withKeys(
  active: ValidatedManifest,
  application: string,
  given: readonly DeployKey[],
  threshold: number | undefined,
): ValidatedManifest {
  const known = applicationsOf(active);
  if (!known.includes(application)) {
    const message = 'the manifest has no such application; its owners have to install it first';
    throw unknownName('CLI_APPLICATION_UNKNOWN', message, { found: application, known });
  }
  const listed = active.deployers.get(application)?.keys ?? [];
  const added = given.filter((key) => !listed.some((one) => one.fingerprint === key.fingerprint));
  const taken = added.find((key) => listed.some((one) => one.name === key.name));
  if (taken !== undefined) {
    const expected = 'a new name; rename the file, or revoke the other key first';
    throw wrongOption({ option: '--key', expected, found: taken.name });
  }
  const grants = grantsOf(active);
  const before = grants.get(application) ?? { keys: [], threshold: 1 };
  const keys = [...before.keys, ...added.map(({ name, publicKey }) => ({ name, publicKey }))];
  grants.set(application, { ...before, keys, threshold: threshold ?? before.threshold });
  return withGrants(active, grants);
}

/**
 * @param names undefined for all keys
 * @throws CliError CLI_USAGE; ManifestError
 */
export function withoutKeys(
  active: ValidatedManifest,
  application: string,
  names: readonly string[] | undefined,
  threshold: number | undefined,
): ValidatedManifest {
  const grants = grantsOf(active);
  const before = grantOf(grants, application);
  const known = before.keys.map(({ name }) => name);
  const found = names?.find((name) => !known.includes(name));
  if (found !== undefined)
    throw unknownName('CLI_USAGE', 'the application has no such deploy key', { found, known });
  const keys = before.keys.filter(({ name }) => names?.includes(name) === false);
  if (keys.length > 0 && keys.length < (threshold ?? before.threshold)) {
    const expected = `at most ${keys.length}, the number of keys that stay`;
    throw missingOption({ option: '--threshold', expected, found: String(threshold ?? 'nothing') });
  }
  if (keys.length === 0) grants.delete(application);
  else grants.set(application, { ...before, keys, threshold: threshold ?? before.threshold });
  return withGrants(active, grants);
}

/** @param application undefined for all @throws CliError CLI_USAGE */
export function withPaused(
  active: ValidatedManifest,
  application: string | undefined,
  isPaused: boolean,
): ValidatedManifest {
  const grants = grantsOf(active);
  for (const name of application === undefined ? [...grants.keys()] : [application])
    grants.set(name, { ...grantOf(grants, name), paused: isPaused || undefined });
  return withGrants(active, grants);
}

/**
 * A saved manifest must not undo a later grant, revocation or pause (I15).
 *
 * @throws CliError CLI_TRANSITION_STALE
 */
export function refuseOtherGrants(
  active: ValidatedManifest,
  next: ValidatedManifest,
  latestTransition: string,
): void {
  const changed = [...new Set([...active.deployers.keys(), ...next.deployers.keys()])].filter(
    (name) => !isDeepStrictEqual(active.deployers.get(name), next.deployers.get(name)),
  );
  if (changed.length === 0) return;
  const message =
    'the manifest has other deployers than the active one; save that with witan manifest and ' +
    'edit it, use witan application grant or revoke, or insist with --previous';
  const fields = { applications: changed.join(', '), latestTransition };
  throw new CliError('CLI_TRANSITION_STALE', message, { fields });
}

/**
 * During a recovery, no cluster can say whether a grant was narrowed since the file was saved.
 *
 * @throws CliError CLI_TRANSITION_STALE
 */
export function refuseWiderGrants(known: ValidatedManifest, next: ValidatedManifest): void {
  const wider = [...next.deployers].flatMap(([application, { keys, threshold, paused }]) => {
    const before = known.deployers.get(application);
    const listed = before?.keys.map((one) => one.fingerprint) ?? [];
    return [
      ...keys.filter((one) => !listed.includes(one.fingerprint)).map(({ name }) => `key ${name}`),
      ...(threshold < (before?.threshold ?? 0) ? ['a lower threshold'] : []),
      ...(before?.paused === true && !paused ? ['no pause'] : []),
    ].map((what) => `${what} for ${application}`);
  });
  if (wider.length === 0) return;
  const message =
    'the manifest allows deployers more than the last one that was verified; correct the ' +
    'file, and use witan application grant or resume after the recovery';
  throw new CliError('CLI_TRANSITION_STALE', message, { fields: { found: wider.join(', ') } });
}

function grantsOf(manifest: ValidatedManifest): Map<string, Grant> {
  const { deployers = {} } = contentsOf(manifest).settings;
  return new Map(Object.entries(deployers as Readonly<Record<string, Grant>>));
}

function grantOf(grants: ReadonlyMap<string, Grant>, found: string): Grant {
  const grant = grants.get(found);
  if (grant !== undefined) return grant;
  const names = { found, known: [...grants.keys()] };
  throw unknownName('CLI_USAGE', 'no application of this name has deploy keys', names);
}

function withGrants(
  active: ValidatedManifest,
  grants: ReadonlyMap<string, Grant>,
): ValidatedManifest {
  const deployers = grants.size === 0 ? undefined : Object.fromEntries(grants);
  const text = JSON.stringify({ ...(JSON.parse(fromUtf8(active.bytes)) as object), deployers });
  const next = parseStored(utf8(formatManifest(JSON.parse(text) as object)));
  return isDeepStrictEqual(next.deployers, active.deployers) ? active : next;
}
