/** Approvals of one scope of the manifest, by the owners or by an application's deployers. */
import { bytesEqual, utf8, field, type Crypto, type Sha256Hex } from '@witan/core';
import { deployerOf } from '../document/deployers.ts';
import { identityOf } from '../document/json.ts';
import { areInOtherNamespaces, newOverlaps } from '../document/overlaps.ts';
import { manifestDigest } from '../document/parse.ts';
import { ownerOnlyFields } from '../document/release.ts';
import { jsonOf, scopePart, withScope } from '../document/scopes.ts';
import type { ValidatedManifest } from '../document/types.ts';
import { ManifestError } from '../errors.ts';
import type { Approval, ApprovalRules } from './approvals.ts';
import { parseDetachedJws } from './jws.ts';
import type { ScopeStatement } from './statement.ts';
import { SCOPE_BASES_MAX } from '../limits.ts';
import { decodeRecord } from '../records.ts';

/** The transitions that scoped approvals build on. */
export interface Scopes {
  /** The newest transition that owners signed as a whole. New pods start from it. */
  readonly anchor: Readonly<{ generation: number; transitionHash: Sha256Hex; epoch: number }>;
  /** Hash of the anchor, or of a later change of `deployers`. */
  readonly basis: Sha256Hex;
  /** Hash of the last transition of each application that has changed since the basis. */
  readonly bases: ReadonlyMap<string, Sha256Hex>;
}

const BASES = field.list(
  SCOPE_BASES_MAX,
  field.struct<{ scope: string; base: Sha256Hex }>({ scope: field.text(63), base: field.digest }),
);

/** The canonical encoding of `Scopes`. */
export const SCOPES_FIELDS: field.Fields<Scopes> = {
  anchor: field.struct<Scopes['anchor']>({
    generation: field.u64,
    transitionHash: field.digest,
    epoch: field.u64,
  }),
  basis: field.digest,
  bases: {
    write: (writer, all) =>
      BASES.write(
        writer,
        [...all].map(([scope, base]) => ({ scope, base })),
      ),
    read: (reader) => new Map(BASES.read(reader).map(({ scope, base }) => [scope, base])),
  },
};

export function encodeScopes(scopes: Scopes): Uint8Array {
  return field.encode(field.struct<Scopes>(SCOPES_FIELDS), scopes);
}

/** @throws ManifestError RECORD_MALFORMED */
export function decodeScopes(bytes: Uint8Array): Scopes {
  return decodeRecord(
    'scopes',
    bytes,
    SCOPE_BASES_MAX * 128,
    field.struct<Scopes>(SCOPES_FIELDS).read,
  );
}

/** The scopes of a state whose newest transition is signed as a whole. */
export function scopesAt({ generation, transitionHash, epoch }: Scopes['anchor']): Scopes {
  return { anchor: { generation, transitionHash, epoch }, basis: transitionHash, bases: new Map() };
}

/** The state that a scoped change applies to. */
export interface ScopedState extends Pick<ScopeStatement, 'clusterId' | 'epoch'> {
  readonly manifest: ValidatedManifest;
  readonly scopes: Scopes;
}

type Approved = { readonly approvals: readonly Approval[] };

/** What the first approval claims to sign. This verifies nothing. */
export function statementIn({ approvals: [first] }: Approved): ScopeStatement | undefined {
  return first && parseDetachedJws(first.signature)?.statement;
}

/** The scope of a transition, request or proposal; undefined if it is signed as a whole. */
export function scopeOf(approved: Approved): string | undefined {
  return statementIn(approved)?.scope;
}

export function authorityOf({ textBeside }: ValidatedManifest, crypto: Crypto): Sha256Hex {
  return manifestDigest(utf8(identityOf(jsonOf(utf8(textBeside)))), crypto);
}

/** What to sign so that a scope becomes as it is in `next`. */
export function statementFor(
  { clusterId, epoch, manifest: active, scopes }: ScopedState,
  next: ValidatedManifest,
  scope: string,
  crypto: Crypto,
): ScopeStatement {
  return {
    clusterId,
    epoch,
    anchor: scopes.anchor.generation,
    scope,
    base: scopes.bases.get(scope) ?? scopes.basis,
    ...digestsOf(active, next, scope, crypto),
  };
}

/** With the overlaps, two changes that claim the same name or secret cannot both stay valid. */
export function digestsOf(
  active: ValidatedManifest,
  next: ValidatedManifest,
  scope: string,
  crypto: Crypto,
): Pick<ScopeStatement, 'authority' | 'part'> {
  const overlaps = newOverlaps(active, next, scope)
    .filter(([own, other]) => !areInOtherNamespaces(own, other))
    .map(([, { kind, name, workload }]) => `${kind} ${name} ${workload.name}`);
  const text = identityOf([scopePart(jsonOf(next.bytes), scope), overlaps.toSorted()]);
  return { authority: authorityOf(active, crypto), part: manifestDigest(utf8(text), crypto) };
}

/** The keys whose approvals add up with this one: the owners, or one application's deployers. */
export function signersLike(active: ValidatedManifest, fingerprint?: string): ApprovalRules {
  const deployer = deployerOf(active, fingerprint);
  if (deployer === undefined) return active;
  const owners = deployer.keys.map((key) => ({ ...key, roles: ['update' as const] }));
  return { owners, updateThreshold: deployer.threshold };
}

/**
 * Checks that an update stays within the scope of its approvals, and within their signers' rights.
 * The caller verifies the signatures against `signersLike` the first one.
 *
 * @throws ManifestError APPROVAL_SCOPE_EXCEEDED, DEPLOYER_NOT_ALLOWED, MANIFEST_DUPLICATE_KEY
 */
export function checkScope(
  active: ValidatedManifest,
  next: ValidatedManifest,
  scope: string,
  approvals: readonly Approval[],
): void {
  const isWithin =
    approvals.every((one) => scopeOf({ approvals: [one] }) === scope) &&
    bytesEqual(withScope(jsonOf(active.bytes), jsonOf(next.bytes), scope), next.bytes);
  if (!isWithin) {
    const fields = { path: 'approvals', expected: `a change of ${scope} alone`, found: 'another' };
    throw new ManifestError('APPROVAL_SCOPE_EXCEEDED', fields);
  }
  const own = deployerOf(active, approvals[0]?.ownerFingerprint)?.application;
  if (own === undefined) return;
  const [path] = own === scope ? ownerOnlyFields(active, next, own) : [scope];
  if (path !== undefined) throw notForDeployers(path, own);
}

export function notForDeployers(path: string, application: string): ManifestError {
  const fields = {
    path,
    expected: "the owners' approval",
    found: `a deploy key of ${application}`,
  };
  return new ManifestError('DEPLOYER_NOT_ALLOWED', fields);
}
