/** Keeps the generated keys and certificates that belong with a stored one, such as its CA. */
import { belongTogether, credentialIn, lacksName, type Credential } from './certificates.ts';
import type { Generated } from './differences.ts';
import { objectsLike, placeOf, textIn } from './documents.ts';
import { randomPartsOf } from './patterns.ts';
import type { Run } from './run.ts';
import { conflict } from './stored.ts';
import { isPlainCredential } from './takeover.ts';

/** What is known about the keys of a rendering. */
export interface Keys {
  readonly held: ReadonlySet<string>;
  /** The held keys whose stored values stay, whatever the chart renders. */
  readonly frozen: ReadonlySet<string>;
}

/** A generated credential in a field. */
interface Member extends Credential {
  readonly field: Generated;
  /** Its position among the field's random parts. */
  readonly at: number;
}

const EXPIRY_WARNING_MS = 7 * 24 * 3600 * 1000;

/**
 * @param earlier the random parts of the stored values that are kept
 * @returns the PEM blocks that take the place of the new ones
 * @throws CliError CLI_HELD_VALUE_CONFLICT
 */
export async function keptCredentials(
  run: Run,
  generated: readonly Generated[],
  earlier: ReadonlyMap<Generated, readonly (string | undefined)[]>,
  { held, frozen }: Keys,
): Promise<ReadonlyMap<string, string>> {
  const members = generated.flatMap((field) =>
    field.random.flatMap((part, at) => {
      const credential = credentialIn(part);
      return credential === undefined ? [] : { ...credential, field, at };
    }),
  );
  const kept = new Map<string, Credential>();
  /** With the name of the stored key that each belongs with. It grows during the second loop. */
  const reached = new Map<Member, string>();
  for (const member of members) {
    const old = credentialIn(earlier.get(member.field)?.[member.at] ?? '');
    if (old === undefined) continue;
    if (!frozen.has(member.field.name)) checkCertificate(run, member, old);
    kept.set(member.pem, old);
    reached.set(member, member.field.name);
  }
  for (const [member, name] of reached) {
    const partners = members.filter((one) => !reached.has(one) && belongTogether(member, one));
    for (const one of partners.filter(({ field }) => !held.has(field.name))) {
      const old = kept.get(one.pem) ?? (await installed(run, one, kept.get(member.pem)));
      if (old !== undefined) kept.set(one.pem, old);
    }
    for (const one of partners) {
      reached.set(one, name);
      const isReplaced = held.has(one.field.name) && run.request.isReplaced(one.field.name);
      if (kept.has(one.pem) && !isReplaced) continue;
      const found = `it does not match the new key or certificate in ${placeOf(one.field)}`;
      throw conflict(name, found, `--replace-secret ${name.slice(0, name.lastIndexOf('/'))}`);
    }
  }
  return new Map([...kept].map(([pem, old]) => [pem, old.pem]));
}

function checkCertificate(run: Run, member: Member, { certificate }: Credential): void {
  const { name } = member.field;
  if (certificate === undefined || member.certificate === undefined) return;
  const renewal = `--replace-secret ${name.slice(0, name.lastIndexOf('/'))}`;
  if (lacksName(certificate, member.certificate)) {
    const found = 'the stored certificate lacks a name that the chart now asks for';
    throw conflict(name, found, `${renewal} or --keep-secret ${name}`);
  }
  if (Date.parse(certificate.validTo) < Date.now() + EXPIRY_WARNING_MS)
    run.warn(
      `the certificate ${name} is valid until ${certificate.validTo}; renew it with ${renewal}`,
    );
}

/**
 * What the field had before. Without a record, that comes from the cluster, and counts only if it
 * belongs with the kept credential.
 */
async function installed(
  { job, request, recorded }: Run,
  { field, at }: Member,
  partner: Credential | undefined,
): Promise<Credential | undefined> {
  const isRecorded = request.previous !== undefined;
  const objects = isRecorded
    ? objectsLike(recorded, field.object)
    : await job.session.steps.live([field.object]);
  const part = randomPartsOf(field, textIn(objects, field))[at] ?? '';
  const credential = credentialIn(part);
  // With a free choice of the exponent, anyone can make an RSA key that verifies a signature.
  const isUsual = (credential?.key.asymmetricKeyDetails?.publicExponent ?? 65_537n) === 65_537n;
  const isValid =
    isRecorded || (isUsual && isPlainCredential(part) && belongTogether(credential, partner));
  return isValid ? credential : undefined;
}
