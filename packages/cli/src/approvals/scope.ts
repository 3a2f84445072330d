/** Decides whether a manifest is signed as a whole, or only in the scope that changes. */
import type { SettledDeployment } from '@witan/client';
import { bytesEqual } from '@witan/core';
import {
  changedFields,
  deployerOf,
  DEPLOYERS_SCOPE,
  jsonOf,
  ownerOnlyFields,
  REVISIONS_SINCE,
  withScope,
  type ValidatedManifest,
} from '@witan/manifest';
import { changedApplications } from '../applications/parts.ts';
import { CliError } from '../errors.ts';

/** The one scope in which two manifests differ, and the manifest that the cluster would set. */
function onlyScope(
  active: ValidatedManifest,
  next: ValidatedManifest,
): { readonly scope: string; readonly bytes: Uint8Array } | undefined {
  if (active.stateVersion < REVISIONS_SINCE) return undefined;
  const changed = changedApplications(active, next);
  const scope = changed.length === 0 ? DEPLOYERS_SCOPE : changed[0];
  if (scope === undefined || changed.length > 1) return undefined;
  const [before, wanted] = [jsonOf(active.bytes), jsonOf(next.bytes)];
  // The same manifest in other bytes gives new pods a later anchor.
  if (changedFields(before, wanted).length === 0) return undefined;
  const bytes = withScope(before, wanted, scope);
  return changedFields(jsonOf(bytes), wanted).length === 0 ? { scope, bytes } : undefined;
}

/** A single owner without deployers has nobody to wait for, and signs the whole manifest. */
export function usualScope(
  { manifest: active }: SettledDeployment,
  next: ValidatedManifest,
): string | undefined {
  if (active.deployers.size > 0) return onlyScope(active, next)?.scope;
  const only = active.updateThreshold > 1 ? onlyScope(active, next) : undefined;
  return only && bytesEqual(only.bytes, next.bytes) ? only.scope : undefined;
}

/**
 * The fields for which a deploy key has to ask the owners; none for any other key.
 *
 * @throws CliError CLI_OWNERS_NEEDED if there are any, unless the key can and may propose them
 */
export function fieldsToPropose(
  active: ValidatedManifest,
  next: ValidatedManifest,
  signer: string | undefined,
  mayPropose: boolean,
): readonly string[] {
  const application = deployerOf(active, signer)?.application;
  if (application === undefined) return [];
  const paths = ownerOnlyFields(active, next, application);
  const fields = { application, changed: paths.join(', ') || 'the formatting' };
  if (onlyScope(active, next)?.scope !== application) {
    const message = 'a deploy key may change only its own application; have the owners run this';
    throw new CliError('CLI_OWNERS_NEEDED', message, { fields });
  }
  if (paths.length > 0 && !mayPropose) throw new CliError('CLI_OWNERS_NEEDED', { fields });
  return paths;
}
