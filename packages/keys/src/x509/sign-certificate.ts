/** Encodes and signs a certificate (RFC 5280). A pod needs only this, for its own TLS key. */
import type { KeyObject } from 'node:crypto';
import { assert, derTime, type Der } from '@witan/core';
import { checkSerial, checkValidity, dateOf, type Validity } from './certificate-fields.ts';
import { isP256Spki, spkiOf } from '../p256.ts';
import {
  ECDSA_WITH_SHA256,
  signedObject,
  SIMULATED_EXTENSION,
  integer,
  sequence,
  tagged,
  TLS_EXTENSIONS,
} from './certificate-parts.ts';

export interface CommonRequest extends Validity {
  /** 8 to 20 bytes, positive; see `randomSerial`. */
  readonly serial: Uint8Array;
  /** Whether the cluster accepts the simulated TEE: marks the certificate (I11). */
  readonly simulated: boolean;
}

/** The signing state of a CA; internal to this package. */
export interface CertificateSigner {
  readonly key: KeyObject;
  /** The issuer's name in DER. */
  readonly name: Uint8Array;
  /** Subject key identifier. */
  readonly keyId: Uint8Array;
}

interface Signable extends CommonRequest {
  /** DER. */
  readonly subject: Uint8Array;
  /** In the canonical form of `isP256Spki`. */
  readonly spki: Uint8Array;
  /** Each in DER. */
  readonly extensions: readonly Uint8Array[];
}

/** X.509 version 3, encoded as 2 (RFC 5280 section 4.1.2.1). */
const VERSION: Der = tagged(0, integer(2));

/** TBSCertificate of RFC 5280 section 4.1, signed. */
export function sign(
  signer: CertificateSigner,
  issuerValidity: Validity | undefined,
  contents: Signable,
): Der {
  checkSerial(contents.serial);
  checkValidity(contents, issuerValidity);
  assert(isP256Spki(contents.spki), 'certificates are of P-256 keys in one form');
  const { notBefore, notAfter, simulated } = contents;
  const extensions = simulated
    ? [...contents.extensions, SIMULATED_EXTENSION]
    : contents.extensions;
  const certificate = sequence(
    VERSION,
    integer(contents.serial),
    ECDSA_WITH_SHA256,
    signer.name,
    sequence(derTime(dateOf(notBefore)), derTime(dateOf(notAfter))),
    contents.subject,
    contents.spki,
    tagged(3, sequence(...extensions)),
  );
  return signedObject(certificate, signer.key);
}

/** A self-signed certificate for TLS alone, whose names and dates carry no trust. */
export function selfSignedTls(
  name: Der,
  privateKey: KeyObject,
  request: Omit<CommonRequest, 'simulated'>,
): Der {
  const signer = { key: privateKey, name, keyId: new Uint8Array(0) };
  const spki = spkiOf(privateKey);
  const contents = { ...request, simulated: false, subject: name, spki };
  return sign(signer, undefined, { ...contents, extensions: TLS_EXTENSIONS });
}
