/**
 * Keys, secrets and certificates of a cluster, on node:crypto and jose.
 *
 * Recovery: `dealShares` (at the first manifest and at each change of owners) returns a
 * `RecoveryHeader`, which is replicated and stored outside the encrypted state on every disk. Each
 * owner finds the JWE with their fingerprint, decrypts it with `openShare`, and submits the result
 * of `encodeShare` to any replica. The replica reads a header with
 * `decodeRecoveryHeaderUnverified`, adds the shares to a `ShareCollector`, and gets the seed from
 * its `open`.
 */
export * from './errors.ts';
export { nodeCrypto, nodeRandom, systemClock } from './node-crypto.ts';
export * from './seed.ts';
export {
  deriveFloorKeeperCaKey,
  deriveHistorySigningKey,
  deriveKeyBrokerKey,
  deriveMeshCaKey,
  deriveRootCaKey,
  deriveSaltedSeed,
  deriveSecret,
  deriveRsaTokenSigningKey,
  deriveTokenSigningKey,
  deriveTransitKey,
  type SealUse,
  type SecretOwner,
} from './derivations.ts';
export { isP256Spki, signP256, spkiFingerprint, spkiOf } from './p256.ts';
export { spkiOfCertificate } from './x509/read-certificate.ts';
export { SEAL_VERSION, parseSealHeader, type SealHeader } from './sealing/seal-header.ts';
export {
  GENERATIONS_MAX,
  GENERATION_ENTROPY_BYTES,
  SealingGenerations,
  type NumberedSeed,
} from './sealing/sealing-generations.ts';
export {
  SEAL_AAD_BYTES_MAX,
  SEAL_OVERHEAD_BYTES,
  SEAL_PLAINTEXT_BYTES_MAX,
  createSealer,
  createUnsealer,
  type Sealer,
  type SealerOptions,
  type Unsealer,
  type UnsealerOptions,
} from './sealing/sealing.ts';
export {
  generateOwnerKeyPair,
  loadOwnerPrivateKey,
  loadShareOwnerPrivateKey,
  loadShareOwnerPublicKey,
  publicKeyPemOf,
  type OwnerKeyPair,
  type OwnerKeyType,
} from './owner/owner-keys.ts';
export { privateKeyPemOf } from './p256.ts';
export {
  loadApprovalKey,
  loadApprovalPublicKey,
  ownerKeyKindOf,
  readForeignSignature,
  signingHint,
  signJws,
} from './owner/approval-keys.ts';
export { randomSerial, type Validity } from './x509/certificate-fields.ts';
export {
  DNS_NAMES_MAX,
  IP_ADDRESSES_MAX,
  trustDomainOf,
  workloadSpiffeId,
} from './x509/subject-names.ts';
export {
  createCrossCertificate,
  createFloorKeeperCa,
  createMeshCaCertificate,
  createRootCertificate,
  issueFloorKeeperClient,
  issueKeyBrokerCertificate,
  issueLeafCertificate,
  loadCertificateAuthority,
  meshCaSigner,
  type CertificateAuthority,
  type LeafCertificateRequest,
  type MeshCaCertificateRequest,
  type RootCertificateRequest,
} from './x509/certificates.ts';
export type { CertificateSigner } from './x509/sign-certificate.ts';
export {
  createRevocationList,
  type RevocationListRequest,
  type RevokedCertificate,
} from './x509/revocation-list.ts';
export { dealShares, unwrapSeed, type DealOptions } from './recovery/recovery-header.ts';
export { decodeRecoveryHeaderUnverified } from './owner/recovery-header.ts';
export { encodeRecoveryHeader, type DealtShare, type RecoveryHeader } from '@witan/manifest';
export {
  SHARES_MAX,
  SHARE_BYTES_MAX,
  commitmentOf,
  decodeShare,
  encodeShare,
  type RecoveryShare,
  type ShareBinding,
} from './recovery/share.ts';
export { ShareCollector, type ShareProgress } from './recovery/share-collector.ts';

export { openShare } from './owner/open-share.ts';
export {
  checkShare,
  checkShareAgainstJwe,
  decodeShareFile,
  encodeShareFile,
  encryptedShareIn,
  readShareEnvelopeUnverified,
  type ShareEnvelope,
} from './recovery/share-file.ts';
export { checkAudiences } from './jwt-svid.ts';
export {
  RSA_TOKEN_LIFETIME_SECONDS,
  signJwtSvid,
  SIMULATED_CLAIM,
  TOKEN_LIFETIME_SECONDS,
  type TokenRequest,
} from './sign-jwt-svid.ts';
export * from './jwt-svid-validation.ts';
export * from './key-broker.ts';
export * from './x509/marker-names.ts';
export { isSimulatedCertificate } from './x509/simulated-marker.ts';
export {
  parseTransitSettings,
  type SettingRefusal,
  type TransitSettings,
  type VaultLogin,
} from './transit-settings.ts';
export {
  parseSealingSettings,
  SNP_DERIVED_KEY,
  usesProcessorKey,
  type SealingSettings,
} from './sealing-settings.ts';
export {
  certificatePem,
  createIncarnationIdentity,
  incarnationIdOf,
  type IncarnationIdentity,
} from './identity.ts';
export { workloadIdentityOf, type WorkloadIdentity } from './x509/workload-identity.ts';
export * from './x509/peer-verifier.ts';
export { clientCertificatePem } from './owner/client-certificate.ts';
export { certificateRequestPem } from './owner/certificate-request.ts';
export { readPrivateKey } from './owner/key-text.ts';
export * from './x509/public-certificate.ts';
export * from './volume-disk.ts';
export * from './volume-label.ts';
export * from './owner/volume-escrow.ts';
export {
  decodeVolumeLabelUnverified,
  type VolumeDescription,
  type VolumeLabel,
} from './volume-label-format.ts';
export { LOG_PREFIX, type LogEntry } from './logs/format.ts';
export { LogWriter, type LogSource } from './logs/writer.ts';
export * from './logs/reader.ts';
