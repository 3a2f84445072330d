/** Checks the public certificates that workloads present. */
import { X509Certificate } from 'node:crypto';
import type { Client, PublicCertificate } from '@witan/client';
import type { ValidatedManifest } from '@witan/manifest';
import { describeLeaf, keyFingerprintOf } from '../certificates/pem.ts';
import type { Finding } from './findings.ts';

/** ACME clients renew with a third of the lifetime left, so less means that one failed. */
const WARNING = { share: 1 / 4, msMax: 30 * 86_400_000 };

/** @throws ClientError */
export async function certificateFindings(
  client: Pick<Client, 'getPublicCertificate'>,
  { mesh }: Pick<ValidatedManifest, 'mesh'>,
  nowMs: number,
): Promise<readonly Finding[]> {
  const applications = new Map(
    [...(mesh?.workloads.values() ?? [])].flatMap(({ certificates = [], application }) =>
      certificates.map((name) => [name, application] as const),
    ),
  );
  const findings: Finding[] = [];
  for (const [name, application] of applications) {
    const [state, text] = judge(await client.getPublicCertificate(name), nowMs);
    const finding = { check: 'https', state, found: `${name} ${text}`, next: '' };
    const next = `get a new chain from the CA, and run witan certificate set ${name} --chain FILE`;
    findings.push(
      state === 'ok' ? finding : { ...finding, next, ...(application && { application }) },
    );
  }
  return findings;
}

function judge(stored: PublicCertificate, nowMs: number): readonly [Finding['state'], string] {
  const leaf = matchingLeaf(stored);
  if (leaf === undefined) return ['failed', 'has no key with a matching chain'];
  const [fromMs, toMs] = [Date.parse(leaf.validFrom), Date.parse(leaf.validTo)];
  const text = describeLeaf(leaf);
  if (!(nowMs < toMs)) return ['failed', `has expired: ${text}`];
  const isSoon = toMs - nowMs < Math.min((toMs - fromMs) * WARNING.share, WARNING.msMax);
  return isSoon ? ['warning', `expires soon: ${text}`] : ['ok', `is for ${text}`];
}

function matchingLeaf({ leaf, keyFingerprint }: PublicCertificate): X509Certificate | undefined {
  try {
    const certificate = new X509Certificate(leaf ?? '');
    return keyFingerprintOf(certificate.publicKey) === keyFingerprint ? certificate : undefined;
  } catch {
    return undefined;
  }
}
