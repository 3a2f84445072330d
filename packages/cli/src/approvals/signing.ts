/**
 * Signs an approval with a local key or externally. For external signing, the exact bytes are
 * written to a file; the signature is read from another file and verified before it is sent.
 */
import { bytesEqual, decodeTextFile, durationSeconds, unwrapToken, utf8 } from '@witan/core';
import { nodeCrypto, readForeignSignature, signingHint } from '@witan/keys';
import {
  approvalRule,
  detachedJws,
  isJwsValid,
  jwsAlgorithmOf,
  parseSigningInput,
  signingInput,
  withStatement,
  type Approval,
  type ApprovalHeader,
  type ApprovalUse,
  type Owner,
  type ValidatedManifest,
} from '@witan/manifest';
import { clockOffset } from '../checks/clocks.ts';
import type { CommandContext } from '../context.ts';
import { CliError, wrongOption } from '../errors.ts';
import { readInput, readNormalized, refuseExisting, writeOutput } from '../files.ts';
import { openSigner } from '../owner-keys/signer.ts';
import { STANDARD_STREAM } from '../stdio/streams.ts';
import { nearestNames } from '../unknown-name.ts';

/** Where the signature comes from. */
export interface SigningOptions {
  /** A private key: a file path or a PKCS #11 URI. */
  readonly key?: string;
  /** Name of the owner who signs elsewhere. */
  readonly owner?: string;
  /** File with the bytes to sign: written, or with `attach` read again. */
  readonly prepare?: string;
  /** File with a signature that was made elsewhere. */
  readonly attach?: string;
  readonly expiresIn?: string;
}

/** The content to sign. */
export interface ToSign {
  readonly content: Uint8Array;
  readonly use: ApprovalUse;
  readonly action: 'update' | 'membership';
  /** Whether deploy keys may sign too. */
  readonly deployers?: boolean;
  /** Human-readable description. */
  readonly summary: string;
  /** Default lifetime of the approval, usually `7d`. */
  readonly usual?: (owner: Owner) => string;
}

/** An approval, or the file that has to be signed for one. */
export type Signed =
  | { readonly kind: 'signed'; readonly approval: Approval; readonly owner: Owner }
  | { readonly kind: 'prepared'; readonly path: string; readonly owner: Owner };

type ActiveManifest = ValidatedManifest;

const SECONDS_MAX = 30 * 86_400;
/** Tolerance for a local clock that is behind the leader's. */
const SKEW_SECONDS = 300;

/** @throws CliError CLI_USAGE unless it is like `90m`, `12h` or `7d`, at most 30 days */
export function secondsOf(text: string): number {
  const seconds = Math.ceil(durationSeconds(text) ?? 0);
  if (seconds >= 60 && seconds <= SECONDS_MAX) return Math.min(seconds, SECONDS_MAX - SKEW_SECONDS);
  const fields = { option: '--expires-in', expected: '1m to 30d, such as 12h', found: text };
  throw wrongOption(fields);
}

/**
 * @throws CliError CLI_USAGE, CLI_KEY_NOT_AN_OWNER, CLI_SIGNATURE_INVALID, CLI_PREPARED_STALE, and
 *   of files; KeysError
 */
export async function signAs(
  context: CommandContext,
  options: SigningOptions,
  active: ActiveManifest,
  what: ToSign,
): Promise<Signed> {
  const { key: path, owner: name, prepare, attach } = options;
  const isLocal = path !== undefined && name === undefined && prepare === undefined;
  if (isLocal && attach === undefined) return await signHere(context, path, options, active, what);
  if (path !== undefined || prepare === undefined) {
    const expected = '--owner-key FILE, or --prepare FILE with --owner NAME or with --attach FILE';
    const found = 'a different combination';
    throw new CliError('CLI_USAGE', 'no key and no signature was given', {
      fields: { expected, found },
    });
  }
  if (attach !== undefined) return await attachTo(prepare, attach, active, what);
  const owner = keysOf(active, what).find((one) => one.name === name);
  if (owner === undefined || !mayApprove(owner, active, what)) {
    throw notAnOwner(`--owner ${name ?? ''}`, active, what, name ?? 'no name', name);
  }
  return await prepareAt(context, prepare, owner, options, what);
}

async function signHere(
  context: CommandContext,
  path: string,
  options: SigningOptions,
  active: ActiveManifest,
  what: ToSign,
): Promise<Signed> {
  const signer = await openSigner(context, path);
  const found = signer.fingerprint;
  const owner = keysOf(active, what).find(({ fingerprint }) => fingerprint === found);
  if (owner === undefined || !mayApprove(owner, active, what)) {
    throw notAnOwner(signer.source, active, what, found);
  }
  const jws = await signer.sign(headerFor(context, owner, options, what), what.content);
  const signature = withStatement(jws, what.content);
  return { kind: 'signed', owner, approval: { ownerFingerprint: found, signature } };
}

/** A deploy key goes by APPLICATION/NAME. */
function keysOf(active: ActiveManifest, { deployers = false }: ToSign): readonly Owner[] {
  const others = [...(deployers ? active.deployers : [])].flatMap(([application, { keys }]) =>
    keys.map((key): Owner => ({ ...key, name: `${application}/${key.name}`, roles: ['update'] })),
  );
  return [...active.owners, ...others];
}

/** A withdrawal may be of any change, so an owner with any role that approves may withdraw. */
function mayApprove(owner: Owner, active: ActiveManifest, { action, use }: ToSign): boolean {
  if (use === 'witan-revocation+jws') {
    return owner.roles.includes('update') || owner.roles.includes('membership');
  }
  return owner.roles.includes(approvalRule(active, action).role);
}

/** @param name the owner's name, where the user gave one instead of a key */
function notAnOwner(
  path: string,
  active: ActiveManifest,
  { action }: ToSign,
  found: string,
  name?: string,
): CliError {
  const { role } = approvalRule(active, action);
  const able = active.owners.filter(({ roles }) => roles.includes(role));
  const expected = able.map(({ name, fingerprint }) => `${name} ${fingerprint}`).join(', ');
  const fields = { path, role, expected, found };
  const names = able.map((owner) => owner.name);
  const nearest = name === undefined ? [] : nearestNames(name, names);
  const message = 'this key or name does not belong to an owner who may approve this change';
  return new CliError('CLI_KEY_NOT_AN_OWNER', message, { fields, nearest });
}

function headerFor(
  context: CommandContext,
  owner: Owner,
  options: SigningOptions,
  { use, usual }: ToSign,
): ApprovalHeader {
  const seconds = secondsOf(options.expiresIn ?? usual?.(owner) ?? '7d');
  return {
    algorithm: jwsAlgorithmOf(owner.keyKind),
    expiresSeconds: Math.floor(Date.now() / 1000) + clockOffset(context) + seconds,
    owner: owner.fingerprint,
    use,
  };
}

/** The file that explains the prepared bytes. If those are piped, the summary is only shown. */
export function summaryPathOf(prepared: string): string {
  return prepared === STANDARD_STREAM ? prepared : `${prepared}.txt`;
}

async function prepareAt(
  context: CommandContext,
  path: string,
  owner: Owner,
  options: SigningOptions,
  what: ToSign,
): Promise<Signed> {
  const header = headerFor(context, owner, options, what);
  const summaryPath = summaryPathOf(path);
  await refuseExisting([path, summaryPath]);
  const until = new Date(header.expiresSeconds * 1000).toISOString();
  const hint = signingHint(owner.keyKind, path);
  const summary =
    `${what.summary}\nOwner ${owner.name}, key ${owner.fingerprint}, ${header.algorithm}.\n` +
    `The signature is valid until ${until}.\n\n` +
    `Sign the bytes of ${path}, for example:\n  ${hint}\n`;
  await writeOutput({ path, content: signingInput(header, what.content) });
  if (path === STANDARD_STREAM) context.printer.note(summary);
  else await writeOutput({ path: summaryPath, content: summary });
  return { kind: 'prepared', path, owner };
}

async function attachTo(
  prepared: string,
  signatureFile: string,
  active: ActiveManifest,
  what: ToSign,
): Promise<Signed> {
  const text = decodeTextFile(await readInput(prepared, 'prepared file')) ?? '';
  const given = await readNormalized(signatureFile, 'signature');
  const parsed = parseSigningInput(utf8(unwrapToken(text)));
  const isSame =
    parsed !== undefined &&
    parsed.header.use === what.use &&
    bytesEqual(parsed.content, what.content);
  if (!isSame) {
    const expected = 'the bytes prepared for this change on the latest transition';
    const fields = { path: prepared, expected, found: 'other bytes' };
    throw new CliError('CLI_PREPARED_STALE', { fields });
  }
  const { header } = parsed;
  const owner = keysOf(active, what).find(({ fingerprint }) => fingerprint === header.owner);
  if (owner === undefined || !mayApprove(owner, active, what)) {
    throw notAnOwner(prepared, active, what, header.owner);
  }
  const signature = readForeignSignature(owner.keyKind, given);
  if (!isJwsValid({ header, signature }, owner, what.content, nodeCrypto)) {
    const expected = `a signature by ${owner.name} (${header.algorithm}) over ${prepared}`;
    const fields = { path: signatureFile, expected, found: 'another signature' };
    throw new CliError('CLI_SIGNATURE_INVALID', {
      fields,
    });
  }
  const approval = {
    ownerFingerprint: owner.fingerprint,
    signature: withStatement(detachedJws(header, signature), what.content),
  };
  return { kind: 'signed', owner, approval };
}
