/** Which content and secrets the revision records of a deployer may name. */
import type { Crypto, Sha256Hex } from '@witan/core';
import {
  listedSecrets,
  notForDeployers,
  type Attachments,
  type RevisionRecord,
  type ValidatedManifest,
} from '@witan/manifest';
import { indexOf } from '../revisions/content.ts';
import { nextSecretVersion } from '../tables/deleted-secrets.ts';
import { recordOf } from '../tables/revision-table.ts';
import type { StateView } from '../view.ts';

/** The state before or after an update. */
export type Holdings = Pick<StateView, 'manifest' | 'revisions' | 'secrets'>;

function recordsOf(
  { manifest, revisions }: Holdings,
  application: string,
): ReadonlyMap<Sha256Hex | undefined, RevisionRecord> {
  const records = (manifest?.applications.get(application)?.revisions ?? []).flatMap((digest) => {
    const record = recordOf(revisions, application, digest);
    return record === undefined ? [] : [[digest, record] as const];
  });
  return new Map(records);
}

/** The digests of an application's records, and of all that they refer to. */
export function contentIn(state: Holdings, application: string): Set<Sha256Hex> {
  const digests = [...recordsOf(state, application)].flatMap(([digest, record]) => {
    const held = [...record.secrets.values()].map((one) => one?.value);
    return [digest, record.values, ...record.documents, ...held];
  });
  return new Set(digests.filter((one) => one !== undefined));
}

/** The content that an application has, was sent with a request, or its deployers have proposed. */
export function contentKnownTo(
  view: StateView,
  application: string,
  crypto: Crypto,
  sent?: Attachments,
): ReadonlySet<Sha256Hex> {
  const keys = view.manifest?.deployers.get(application)?.keys ?? [];
  const proposed = view.proposals
    .filter((one) => keys.some((key) => key.fingerprint === one.opener))
    .map(({ action }) => (action.kind === 'manifest' ? action.attachments : undefined));
  const attached = [sent, ...proposed].flatMap((one) =>
    one ? [...indexOf(one, crypto).keys()] : [],
  );
  return new Set([...contentIn(view, application), ...attached]);
}

/**
 * Digests are public. A record that lists another application's would make its content readable.
 *
 * @throws ManifestError DEPLOYER_NOT_ALLOWED
 */
export function checkContent(
  next: Holdings,
  application: string,
  known: ReadonlySet<Sha256Hex>,
): void {
  const foreign = [...contentIn(next, application)].find((digest) => !known.has(digest));
  if (foreign !== undefined) throw notForDeployers(`content ${foreign}`, application);
}

/** The secrets that the application lists or gives a value, and no other application does. */
export function secretsOwnedBy(
  { manifest, revisions }: Holdings,
  application: string,
): Set<string> {
  if (manifest === undefined) return new Set();
  const { own, others } = listedSecrets(manifest, application);
  const names = new Set(own);
  for (const { name, given } of revisions.definitions.values()) {
    if (given?.application === application) names.add(name);
    else if (given !== undefined) names.delete(name);
  }
  for (const name of others) names.delete(name);
  return names;
}

/**
 * Checks each record that is added or put to use. It may change only the application's own secrets,
 * and skip no version: a deleted secret's version becomes the minimum for all new names.
 *
 * @throws ManifestError DEPLOYER_NOT_ALLOWED
 */
export function checkSecrets(
  view: StateView,
  next: Holdings & { readonly manifest: ValidatedManifest },
  application: string,
): void {
  const [before, after] = [view, next].map((one) => one.manifest?.applications.get(application));
  const retained = recordsOf(view, application);
  const current = retained.get(before?.current)?.secrets;
  const owned = secretsOwnedBy(view, application);
  const { own: listed } = listedSecrets(next.manifest, application);
  const highest = new Map<string, number>();
  for (const [name, secret] of [...retained.values()].flatMap(({ secrets }) => [...secrets]))
    highest.set(name, Math.max(highest.get(name) ?? 0, secret?.version ?? 0));
  for (const [digest, { secrets }] of recordsOf(next, application)) {
    const [was, is] = [before, after].map((one) => one?.accepted.some((each) => each === digest));
    if (retained.has(digest) && digest !== after?.current && (was === true || is !== true))
      continue;
    // Deployers may finish the rollout that owners have approved last.
    if (was === true && digest === (before?.approved ?? before?.revisions)?.[0]) continue;
    for (const name of new Set([...secrets.keys(), ...(current?.keys() ?? [])])) {
      const [old, now] = [current?.get(name), secrets.get(name)];
      const versionMax = Math.max(nextSecretVersion(view, name), (highest.get(name) ?? 0) + 1);
      const isSame = old?.value === now?.value && old?.version === now?.version;
      // A dropped value stays stored, and would leave the share if no workload lists it.
      const isAllowed =
        owned.has(name) && (listed.has(name) || now !== undefined)
          ? (now?.version ?? 0) <= versionMax
          : isSame && (listed.has(name) || current?.has(name) === true);
      if (!isAllowed) throw notForDeployers(`secret ${name}`, application);
    }
  }
}
