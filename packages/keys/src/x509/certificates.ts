/**
 * The cluster's certificates (RFC 5280): root CA, mesh CAs, and leaves for workloads.
 * All keys are P-256; all signatures ECDSA with SHA-256.
 *
 * ECDSA signatures are randomised, so creating a CA certificate twice gives two different
 * certificates for one key. A CA certificate is therefore created once and stored (I8). Nothing
 * here reads a clock.
 */
import { createPublicKey, type KeyObject } from 'node:crypto';
import {
  bytesEqual,
  unixMillis,
  type ClusterId,
  type Generation,
  type Sha256Hex,
  type Der,
} from '@witan/core';
import { randomSerial, type Validity } from './certificate-fields.ts';
import { KeysError } from '../errors.ts';
import { alternativeNames, keyIdOf, keyIdentifiers, subjectName } from './issuer-parts.ts';
import { checkCommonName, checkDnsNames, checkIpAddresses, checkUri } from './subject-names.ts';
import { isP256Key } from '../node-crypto.ts';
import { assertP256, spkiOf } from '../p256.ts';
import { caExtensions, TLS_EXTENSIONS, TLS_SERVER_EXTENSIONS } from './certificate-parts.ts';
import { readCertificate } from './read-certificate.ts';
import { sign, type CertificateSigner, type CommonRequest } from './sign-certificate.ts';
import { marks } from './simulated-marker.ts';

/** Fields of a root CA certificate. */
export interface RootCertificateRequest extends CommonRequest {
  readonly rootKey: KeyObject;
  readonly clusterId: ClusterId;
  /** Number of root rotations so far. Default: 0. */
  readonly rotation?: number;
}

/** Fields of a mesh CA certificate. */
export interface MeshCaCertificateRequest extends CommonRequest {
  readonly root: CertificateAuthority;
  readonly meshCaKey: KeyObject;
  readonly generation: Generation;
  /** Hash of the transition that set the generation. */
  readonly transition: Sha256Hex;
  /** Number of the rotation that created it. Default: 0, for none. */
  readonly rotation?: number;
}

/** Fields of a workload certificate. */
export interface LeafCertificateRequest extends CommonRequest {
  /** DER SubjectPublicKeyInfo of a P-256 key. */
  readonly subjectSpki: Uint8Array;
  readonly commonName: string;
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  /** spiffe://<trust domain>/workload/<name>; see `workloadSpiffeId`. */
  readonly uri: string;
  /** The pod's ordinal in its StatefulSet, recorded in the subject; see `workloadIdentityOf`. */
  readonly ordinal?: number | undefined;
}

/** A CA's certificate with its key, ready to sign. Load it once, not for every certificate. */
export interface CertificateAuthority {
  readonly certificateDer: Uint8Array;
  readonly validity: Validity;
  /** A CA marked as simulated marks every certificate that it signs. */
  readonly simulated: boolean;
  readonly signer: CertificateSigner;
}

/**
 * Pairs a CA certificate with its private key.
 *
 * @throws KeysError KEYS_CERTIFICATE_UNREADABLE, KEYS_CERTIFICATE_ISSUER_MISMATCH when the
 *   certificate is not of a CA or not of this key, KEYS_KEY_NOT_P256
 */
export function loadCertificateAuthority(
  privateKey: KeyObject,
  certificateDer: Uint8Array,
): CertificateAuthority {
  assertP256(privateKey);
  const read = readCertificate(certificateDer);
  const { certificate } = read;
  if (!certificate.ca || !certificate.checkPrivateKey(privateKey)) {
    const fields = { ca: certificate.ca, subject: certificate.subject };
    throw new KeysError('KEYS_CERTIFICATE_ISSUER_MISMATCH', { fields });
  }
  return {
    certificateDer: Uint8Array.from(certificateDer),
    validity: {
      notBefore: unixMillis(certificate.validFromDate.getTime()),
      notAfter: unixMillis(certificate.validToDate.getTime()),
    },
    simulated: marks(read),
    signer: {
      key: privateKey,
      name: read.subject,
      keyId: keyIdOf(spkiOf(privateKey)),
    },
  };
}

/**
 * Makes the root CA certificate, self-signed.
 *
 * @returns DER
 * @throws KeysError KEYS_CERTIFICATE_FIELD_INVALID, KEYS_CERTIFICATE_VALIDITY, KEYS_KEY_NOT_P256
 */
export function createRootCertificate(request: RootCertificateRequest): Der {
  assertP256(request.rootKey);
  const spki = spkiOf(request.rootKey);
  const keyId = keyIdOf(spki);
  const commonName = `Witan root ${request.clusterId.slice(0, 16)}${suffixOf(request.rotation)}`;
  const subject = subjectName(commonName, request.simulated);
  const signer = { key: request.rootKey, name: subject, keyId };
  return sign(signer, undefined, {
    ...request,
    subject,
    spki,
    extensions: [...caExtensions(undefined), ...keyIdentifiers(keyId, keyId)],
  });
}

/**
 * Cross-signs a new root's name and key with the previous root, so that a client that trusts only
 * the previous root accepts the new one's certificates (RFC 4210 section 4.4, "new with old").
 *
 * @param earlier the previous root
 * @param later certificate of the new root, DER
 * @param request serial, and a validity period within that of the previous root
 * @returns DER
 * @throws KeysError KEYS_CERTIFICATE_UNREADABLE, KEYS_CERTIFICATE_FIELD_INVALID,
 *   KEYS_CERTIFICATE_VALIDITY
 */
export function createCrossCertificate(
  earlier: CertificateAuthority,
  later: Uint8Array,
  request: CommonRequest,
): Der {
  const { certificate, subject } = readCertificate(later);
  const spki = spkiOf(certificate.publicKey);
  return sign(earlier.signer, earlier.validity, {
    ...request,
    simulated: request.simulated || earlier.simulated,
    subject,
    spki,
    extensions: [...caExtensions(1), ...keyIdentifiers(keyIdOf(spki), earlier.signer.keyId)],
  });
}

/** Fields of the client CA certificate with which a floor keeper authenticates replicas. */
export interface FloorKeeperCaRequest extends CommonRequest {
  readonly caKey: KeyObject;
  readonly clusterId: ClusterId;
  /** Number of root rotations so far. */
  readonly rotation: number;
}

/**
 * Creates the self-signed client CA certificate that a floor keeper trusts. All certificates
 * created for the same key and cluster are interchangeable.
 *
 * @returns DER
 * @throws KeysError KEYS_CERTIFICATE_FIELD_INVALID, KEYS_CERTIFICATE_VALIDITY, KEYS_KEY_NOT_P256
 */
export function createFloorKeeperCa(request: FloorKeeperCaRequest): Der {
  assertP256(request.caKey);
  const { caKey, clusterId, rotation } = request;
  const spki = spkiOf(caKey);
  const keyId = keyIdOf(spki);
  const commonName = `Witan replicas ${clusterId.slice(0, 16)}${suffixOf(rotation)}`;
  const subject = subjectName(commonName, request.simulated);
  const signer = { key: caKey, name: subject, keyId };
  const extensions = [...caExtensions(0), ...keyIdentifiers(keyId, keyId)];
  return sign(signer, undefined, { ...request, subject, spki, extensions });
}

/**
 * Issues a replica's client certificate for the floor keeper. Its common name, `witan-` plus the
 * first 16 digits of the cluster id, is its etcd user name.
 *
 * @param subjectSpki DER SubjectPublicKeyInfo of a P-256 key
 * @returns DER
 * @throws KeysError KEYS_CERTIFICATE_FIELD_INVALID, KEYS_CERTIFICATE_VALIDITY, KEYS_KEY_NOT_P256
 */
export function issueFloorKeeperClient(
  ca: CertificateAuthority,
  clusterId: ClusterId,
  subjectSpki: Uint8Array,
  request: CommonRequest,
): Der {
  checkSubjectKey(subjectSpki);
  const commonName = `witan-${clusterId.slice(0, 16)}`;
  return sign(ca.signer, ca.validity, {
    ...request,
    subject: subjectName(commonName, request.simulated || ca.simulated),
    spki: subjectSpki,
    extensions: [...TLS_EXTENSIONS, ...keyIdentifiers(keyIdOf(subjectSpki), ca.signer.keyId)],
  });
}

/**
 * Issues a replica's server certificate for the key broker. It has no SPIFFE ID, so no workload
 * accepts it as a peer. Its key ends with the process, so it is valid for as long as the root.
 *
 * @returns DER
 * @throws KeysError KEYS_CERTIFICATE_FIELD_INVALID, KEYS_KEY_NOT_P256
 */
export function issueKeyBrokerCertificate(
  root: CertificateAuthority,
  request: Pick<LeafCertificateRequest, 'subjectSpki' | 'simulated'> & { readonly dnsName: string },
): Der {
  const { subjectSpki, dnsName } = request;
  checkDnsNames([dnsName]);
  checkSubjectKey(subjectSpki);
  const simulated = request.simulated || root.simulated;
  return sign(root.signer, root.validity, {
    ...root.validity,
    serial: randomSerial(),
    simulated,
    subject: subjectName('Witan key broker', simulated),
    spki: subjectSpki,
    extensions: [
      ...TLS_SERVER_EXTENSIONS,
      ...keyIdentifiers(keyIdOf(subjectSpki), root.signer.keyId),
      alternativeNames(undefined, [dnsName], []),
    ],
  });
}

type MeshCaPosition = Pick<
  MeshCaCertificateRequest,
  'generation' | 'transition' | 'rotation' | 'simulated'
>;

/** The transition hash distinguishes CAs of the same generation in different clusters or forks. */
function meshCaName({ generation, transition, rotation, simulated }: MeshCaPosition): Der {
  const name = `Witan mesh CA ${generation} ${transition.slice(0, 16)}`;
  return subjectName(`${name}${suffixOf(rotation)}`, simulated);
}

/** A signer for the CRL of a mesh CA whose certificate is not available. */
export function meshCaSigner(meshCaKey: KeyObject, place: MeshCaPosition): CertificateSigner {
  assertP256(meshCaKey);
  return {
    key: meshCaKey,
    name: meshCaName(place),
    keyId: keyIdOf(spkiOf(meshCaKey)),
  };
}

/** Name suffix of a CA created by a rotation; empty otherwise. */
function suffixOf(rotation = 0): string {
  return rotation === 0 ? '' : ` r${rotation}`;
}

/**
 * Makes the certificate of a generation's mesh CA, signed by the root. It may sign leaves only.
 *
 * @returns DER
 * @throws KeysError KEYS_CERTIFICATE_FIELD_INVALID, KEYS_CERTIFICATE_VALIDITY, KEYS_KEY_NOT_P256
 */
export function createMeshCaCertificate(request: MeshCaCertificateRequest): Der {
  assertP256(request.meshCaKey);
  const { root } = request;
  const simulated = request.simulated || root.simulated;
  const spki = spkiOf(request.meshCaKey);
  return sign(root.signer, root.validity, {
    ...request,
    simulated,
    subject: meshCaName({ ...request, simulated }),
    spki,
    extensions: [...caExtensions(0), ...keyIdentifiers(keyIdOf(spki), root.signer.keyId)],
  });
}

/**
 * Issues a workload certificate for TLS client and server authentication.
 *
 * @returns DER
 * @throws KeysError KEYS_CERTIFICATE_FIELD_INVALID, KEYS_CERTIFICATE_VALIDITY if it would expire
 *   after the CA, KEYS_KEY_NOT_P256
 */
export function issueLeafCertificate(
  meshCa: CertificateAuthority,
  request: LeafCertificateRequest,
): Der {
  checkCommonName(request.commonName);
  checkDnsNames(request.dnsNames);
  checkIpAddresses(request.ipAddresses);
  checkUri(request.uri);
  checkSubjectKey(request.subjectSpki);
  const simulated = request.simulated || meshCa.simulated;
  return sign(meshCa.signer, meshCa.validity, {
    ...request,
    simulated,
    subject: subjectName(request.commonName, simulated, ordinalUnit(request.ordinal)),
    spki: request.subjectSpki,
    extensions: [
      ...TLS_EXTENSIONS,
      ...keyIdentifiers(keyIdOf(request.subjectSpki), meshCa.signer.keyId),
      alternativeNames(request.uri, request.dnsNames, request.ipAddresses),
    ],
  });
}

function checkSubjectKey(spki: Uint8Array): void {
  // Fast path: the key was usually just imported to verify its proof of possession.
  if (isP256Key(spki)) return;
  let key: KeyObject;
  try {
    key = createPublicKey({ key: Buffer.from(spki), format: 'der', type: 'spki' });
  } catch (cause) {
    const fields = { field: 'subjectSpki', byteLength: spki.byteLength };
    throw new KeysError('KEYS_CERTIFICATE_FIELD_INVALID', { fields, cause });
  }
  assertP256(key);
  if (!bytesEqual(spkiOf(key), spki)) {
    const fields = { field: 'subjectSpki', expected: 'canonical DER, uncompressed point' };
    throw new KeysError('KEYS_CERTIFICATE_FIELD_INVALID', { fields });
  }
}

/** The organizational unit that records an ordinal. `workload-identity.ts` reads it. */
function ordinalUnit(ordinal: number | undefined): string | undefined {
  return ordinal === undefined ? undefined : `ordinal-${ordinal}`;
}
