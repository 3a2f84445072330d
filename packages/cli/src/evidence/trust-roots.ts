/**
 * Root certificates that the user adds to the pinned AMD and Intel roots (invariant I11). They are
 * identified by fingerprint and always cause a warning.
 */
import { certificateFingerprint } from '@witan/attestation';
import { bytesEqual } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { unusable } from '../bounded-input.ts';
import { readMaterialFile, type FoundCertificate } from './material.ts';

/** A root that the user named. */
export interface AddedRoot extends FoundCertificate {
  /** SHA-256 of the DER certificate, hex. */
  readonly fingerprint: string;
  readonly name: string;
}

const WHAT = 'trust root';

/**
 * Takes the self-issued certificates of the files.
 *
 * @throws CliError CLI_FILE_UNREADABLE when a file has none
 */
export async function readTrustRoots(paths: readonly string[]): Promise<readonly AddedRoot[]> {
  const roots: AddedRoot[] = [];
  for (const path of paths) {
    const { certificates } = await readMaterialFile(path, WHAT);
    const own = certificates.filter(({ certificate: { issuer, subject } }) =>
      bytesEqual(issuer.der, subject.der),
    );
    if (own.length === 0) {
      const found = `${certificates.length} certificates, each issued by another`;
      throw unusable({ path, what: WHAT }, 'a self-signed root certificate', found);
    }
    for (const each of own) {
      const { der, subject } = each.certificate;
      const fingerprint = certificateFingerprint(nodeCrypto, der);
      roots.push({ ...each, fingerprint, name: subject.commonName ?? 'without a name' });
    }
  }
  return roots;
}

/** Warns about added roots. */
export function warnOfRoots(roots: readonly AddedRoot[]): string {
  return roots
    .map(
      ({ name, path, fingerprint }) =>
        `TRUST ROOT ADDED BY OPTION: ${name} from ${path}\n  SHA-256 ${fingerprint}\n` +
        '  The holder of its key can make evidence that is accepted here.\n',
    )
    .join('');
}
