/**
 * A manifest after validation. Only `parseManifest` makes one, so a function that
 * takes a `ValidatedManifest` need not check anything again.
 */
import type { ReferenceValues } from '@witan/attestation';
import type { Brand, Sha256Hex } from '@witan/core';
import type { Mesh } from './mesh-types.ts';

/** The only schema version so far. */
export type ApiVersion = 'witan.dev/v1';

/**
 * Roles of an owner:
 * - `update`: approvals count towards `updateThreshold`.
 * - `recovery`: receives a share of the key that unseals the cluster after all replicas are lost.
 * - `membership`: approvals count towards `membershipThreshold` when slots change.
 * - `auditor`: a read-only key whose signatures change nothing; excludes all other roles.
 */
export type OwnerRole = 'update' | 'recovery' | 'membership' | 'auditor';

/** Type of an owner key. All types sign; all but Ed25519 can receive a recovery share. */
export type OwnerKeyKind = 'p256' | 'p384' | 'rsa' | 'ed25519';

/** A person who may approve changes or recover the cluster, known by a public key. */
export interface Owner {
  /** A DNS label, unique in the manifest. */
  readonly name: string;
  /** Type of `publicKey`; it alone determines the signature algorithm. */
  readonly keyKind: OwnerKeyKind;
  /** DER SubjectPublicKeyInfo. */
  readonly publicKey: Uint8Array;
  /** SHA-256 of `publicKey`, unique in the manifest. */
  readonly fingerprint: Sha256Hex;
  readonly roles: readonly OwnerRole[];
}

/**
 * Scope of a secret: all workloads that list the name as `shared`, all pods of one workload, or a
 * single pod for as long as it keeps its key.
 */
export type SecretKind = 'shared' | 'workload' | 'pod';

/** A secret that a workload receives. */
export interface SecretGrant {
  /** A DNS label, unique in the workload. */
  readonly name: string;
  /** Default: `workload`. */
  readonly kind: SecretKind;
  /** Minimum current version, from 1. Rotations raise the version without a manifest update. */
  readonly version: number;
  /** Number of previous versions that are also delivered. */
  readonly keep: number;
  /** `text`: 32 letters and digits instead of 32 random bytes. */
  readonly format?: 'text';
}

/** The ordinals that the pods of a workload may have, as in a StatefulSet. */
export interface Ordinals {
  readonly start: number;
  readonly count: number;
  /** DNS SANs with the placeholder `{ordinal}`. A pod gets them for its own ordinal only. */
  readonly dnsNames: readonly string[];
}

/** The manifest's entry for one kind of confidential pod. */
export interface Workload {
  /** A DNS label, unique in the manifest. */
  readonly name: string;
  /** The application that it belongs to, a DNS label; undefined for none. */
  readonly application: string | undefined;
  /** The entry as JSON, without `application`, which pods of earlier releases reject. */
  readonly text: string;
  /** Evidence has to match one of these; at least one. */
  readonly referenceValues: readonly ReferenceValues[];
  /** `referenceValues` as canonical JSON, independent of key order. */
  readonly referenceTexts: readonly string[];
  /** DNS SANs in lower case, including wildcards such as `*.orders.svc`. */
  readonly dnsNames: readonly string[];
  /** IPv4 or IPv6 SANs, as written in the manifest. */
  readonly ipAddresses: readonly string[];
  /** Imported secrets that the key broker releases to the guest components of its pods. */
  readonly brokerSecrets: readonly string[];
  /** Derived secrets that this workload receives. */
  readonly secrets: readonly SecretGrant[];
  /** Names of the imported secrets that it receives. They need not have a value yet. */
  readonly importedSecrets: readonly string[];
  readonly certificateLifetimeSeconds: number;
  /** True if the entry sets no lifetime. A stable mesh CA then uses a longer one. */
  readonly hasDefaultLifetime?: boolean;
  /** Names of the encrypted volumes. Each ordinal has its own volume under each name. */
  readonly encryptedVolumes: readonly string[];
  readonly ordinals: Ordinals;
  /** Names of the keys for Vault's auto-unseal. All pods of the workload share them. */
  readonly transitKeys: readonly string[];
}

/** The Coordinators' key broker (KBS) endpoint. */
export interface KeyBroker {
  /** The name in its TLS certificate. */
  readonly dnsName: string;
}

/** The revisions of one application, as digests of `RevisionRecord`s. */
export interface ApplicationEntry {
  readonly current: Sha256Hex;
  /** Other revisions whose pods may still run: being rolled out, failed or retiring. */
  readonly accepted: readonly Sha256Hex[];
  /** Every revision that the Coordinators keep, newest first. */
  readonly revisions: readonly Sha256Hex[];
  /** The revisions that owners approved, as opposed to deployers. Default: all. */
  readonly approved?: readonly Sha256Hex[];
}

/** The keys that may release one application. See docs/security/deploy-keys.md. */
export interface Deployers {
  /** They have no roles. */
  readonly keys: readonly Owner[];
  readonly threshold: number;
  readonly paused: boolean;
}

/** The parsed tree, with the exact bytes that it came from. No caller may change either. */
export interface ManifestContent {
  /** The document as the owner wrote it, which the digest and every approval cover. */
  readonly bytes: Uint8Array;
  /** SHA-256 of `bytes`. */
  readonly digest: Sha256Hex;
  readonly apiVersion: ApiVersion;
  /** Reference values for replicas; at least one entry. */
  readonly coordinators: readonly ReferenceValues[];
  /** By name. */
  readonly workloads: ReadonlyMap<string, Workload>;
  /** By name. An application may have revisions without workloads, and the reverse. */
  readonly applications: ReadonlyMap<string, ApplicationEntry>;
  /** By application. */
  readonly deployers: ReadonlyMap<string, Deployers>;
  /** Undefined if the manifest has no service mesh. */
  readonly mesh: Mesh | undefined;
  /** The `iss` claim of JWT-SVIDs; undefined for none. */
  readonly tokenIssuer: string | undefined;
  /** Undefined if the key broker is disabled. */
  readonly keyBroker: KeyBroker | undefined;
  /**
   * The leader accepts this manifest as that generation even if it leaves no live quorum (I14). As
   * any other generation the field has no effect, so an old file cannot override the check.
   */
  readonly allowQuorumLossAtGeneration: number | undefined;
  /** Which pods get a new certificate after an update. A stable mesh CA ignores it. */
  readonly renewOnUpdate: 'all' | 'changed' | undefined;
  /** The state version that every replica needs to accept it. 0 if the first release does. */
  readonly stateVersion: number;
  /** Whether `stateVersion` is above 0. Kept for users of the SDK. */
  readonly isNewForm: boolean;
  /** The fields other than workloads that every release's pods can parse, as JSON. */
  readonly textBeside: string;
  readonly owners: readonly Owner[];
  /**
   * Number of distinct owners with the role `update` who must approve the next manifest; 0 only
   * with `allowNoUpdates`, which makes the manifest final.
   */
  readonly updateThreshold: number;
  /** True if the manifest explicitly forbids updates. */
  readonly allowNoUpdates: boolean;
  /**
   * Number of owners with the role `recovery` needed to recover the cluster. 0 only if there are
   * none, in which case the cluster is lost once all replicas have stopped.
   */
  readonly recoveryThreshold: number;
  /**
   * Number of distinct owners with the role `membership` who must approve a change of slots. 0 if
   * there are none, in which case the update rule applies.
   */
  readonly membershipThreshold: number;
}

/** A manifest that passed every check of `parseManifest`. */
export type ValidatedManifest = Brand<ManifestContent, 'ValidatedManifest'>;

/**
 * Validates one reference values object of a manifest.
 *
 * @param value the JSON value as read (objects have no prototype)
 * @param path its path, for error messages
 * @throws any error; `parseManifest` wraps it as MANIFEST_BAD_REFERENCE_VALUES
 */
export type ParseReferenceValues = (value: unknown, path: string) => ReferenceValues;
