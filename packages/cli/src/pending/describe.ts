/** Describes a change that waits for approvals. */
import type { PendingChange } from '@witan/client';
import { approvalRule, changeTypeOf, deployerOf, type ValidatedManifest } from '@witan/manifest';
import type { Output } from '../output/printer.ts';
import { pendingTypeOf } from './kinds.ts';

/** Describes a pending change as JSON, as text and as a short summary. */
export function describeChange(
  change: PendingChange,
  manifest: ValidatedManifest,
): {
  readonly json: Output['Approvals']['changes'][number];
  readonly text: string;
  readonly what: string;
  /** Number of currently valid approvals. */
  readonly count: number;
  /** Names of the owners who could still approve. */
  readonly missing: readonly string[];
} {
  const { id, action, needed } = change;
  const nowMs = Date.now();
  const nameOf = (fingerprint: string): string =>
    manifest.owners.find((owner) => owner.fingerprint === fingerprint)?.name ?? fingerprint;
  const asked = change.approvals.flatMap(({ owner }) => deployerOf(manifest, owner) ?? []);
  const ofOwners = change.approvals.filter(({ owner }) => !deployerOf(manifest, owner));
  const given = ofOwners.map(({ owner, expiresMs }) => ({
    owner: nameOf(owner),
    expires: new Date(expiresMs).toISOString(),
    expired: expiresMs < nowMs,
  }));
  const count = given.filter(({ expired }) => !expired).length;
  const { role } = approvalRule(manifest, changeTypeOf(action.kind).role);
  const missing = manifest.owners
    .filter(({ roles }) => roles.includes(role))
    .map(({ name }) => name)
    .filter((name) => !given.some(({ owner, expired }) => owner === name && !expired));
  const withdrawnBy = change.withdrawnBy.map(nameOf);
  const { what, json } = pendingTypeOf(action).describe(action);
  const lines = given.map(
    ({ owner, expires, expired }) =>
      `  approved   ${owner}, ${expired ? 'expired' : 'until'} ${expires}\n`,
  );
  lines.push(...asked.map(({ application, key }) => `  deploy key ${application}/${key.name}\n`));
  return {
    what,
    count,
    missing,
    json: {
      id,
      kind: action.kind,
      ...json,
      count,
      needed,
      approvals: given,
      missing,
      withdrawnBy,
    },
    text:
      `${id}\n  change     ${what}\n  approvals  ${count} of ${needed}\n${lines.join('')}` +
      `  missing    ${describeMissing(missing, needed - count)}\n` +
      (withdrawnBy.length === 0 ? '' : `  withdrawn  ${withdrawnBy.join(', ')}\n`),
  };
}

/** @param needed number of additional approvals required */
function describeMissing(missing: readonly string[], needed: number): string {
  if (missing.length === 0) return 'none';
  const names = missing.join(', ');
  return needed < missing.length ? `${needed} of ${names}` : names;
}
