/**
 * Parses bytes into a `ValidatedManifest`. Anything not explicitly allowed is rejected (I10), so a
 * mistyped field is reported instead of silently ignored.
 */
import type { ReferenceValues } from '@witan/attestation';
import {
  clip,
  itemPath,
  keyPath,
  CodedError,
  finishSlices,
  sha256Hex,
  toHex,
  type Crypto,
  type ErrorFields,
  type JsonField,
  type JsonFields,
  type Sha256Hex,
  type Slices,
} from '@witan/core';
import { ManifestError } from '../errors.ts';
import { parseApplications, REVISIONS_SINCE } from './applications.ts';
import { identityOf, ROOT_PATH, type JsonValue } from './json.ts';
import { checkUnique, readDistinct, readDocumentSlices } from './field.ts';
import {
  checkVolumeCount,
  parseEncryptedVolumes,
  parseOrdinals,
  parseTransitKeys,
  SINGLE_ORDINAL,
} from './instances.ts';
import { parseBrokerSecrets, parseKeyBroker } from './key-broker.ts';
import * as limits from '../limits.ts';
import { hasLaterIngress, hasLaterFields, parseMesh } from './mesh.ts';
import {
  ipAddressKey,
  isLabel,
  isWildcard,
  readDnsName,
  readIpAddress,
  readLabel,
} from './names.ts';
import { decodeOwnerKey, unfitKey } from './public-key.ts';
import { hasAzure, hasDriversPcr, hasGpus, hasGpuSigners } from './reference-kinds.ts';
import { hasLaterSecrets, parseImportedSecrets, parseSecrets } from './secrets.ts';
import { parseTokenIssuer } from './tokens.ts';
import type {
  ManifestContent,
  Owner,
  OwnerRole,
  ParseReferenceValues,
  ValidatedManifest,
  Workload,
} from './types.ts';
import { parseDeployers } from './deployers.ts';

/** Dependencies of the parser. */
export interface ParseOptions {
  readonly parseReferenceValues: ParseReferenceValues;
  /** For the digest and the owners' fingerprints. */
  readonly crypto: Crypto;
}

const TOP_FIELDS = [
  'apiVersion',
  'coordinators',
  'workloads',
  'owners',
  'updateThreshold',
  'allowNoUpdates',
  'allowQuorumLossAtGeneration',
  'recoveryThreshold',
  'membershipThreshold',
  'keyBroker',
  'mesh',
  'tokenIssuer',
  'renewOnUpdate',
  'applications',
  'deployers',
];
export const WORKLOAD_FIELDS: readonly string[] = [
  'referenceValues',
  'dnsNames',
  'ipAddresses',
  'brokerSecrets',
  'secrets',
  'certificateLifetimeSeconds',
  'transitKeys',
  'encryptedVolumes',
  'ordinals',
  'importedSecrets',
  'application',
];
export const OWNER_FIELDS: readonly string[] = ['name', 'publicKey', 'roles'];
const OWNER_ROLES: readonly OwnerRole[] = ['update', 'recovery', 'membership', 'auditor'];

/**
 * Parses and validates a manifest. The result keeps a private copy of the bytes.
 *
 * @param bytes the document exactly as its owner wrote it
 * @throws ManifestError with the path, the expected and the found value
 */
export function parseManifest(bytes: Uint8Array, options: ParseOptions): ValidatedManifest {
  return finishSlices(parseManifestSlices(bytes, options));
}

/**
 * Incremental version of `parseManifest`: a large manifest takes longer than an election timeout.
 */
export function* parseManifestSlices(
  bytes: Uint8Array,
  options: ParseOptions,
): Slices<ValidatedManifest> {
  if (bytes.byteLength > limits.MANIFEST_BYTES_MAX) {
    const sizes = { expected: limits.MANIFEST_BYTES_MAX, found: bytes.byteLength };
    throw new ManifestError('MANIFEST_TOO_LARGE', { path: ROOT_PATH, ...sizes });
  }
  const { parseReferenceValues, crypto } = options;
  // Copy the input, which could otherwise change while the parser yields.
  const copy = new Uint8Array(bytes);
  const top = (yield* readDocumentSlices(copy)).object();
  const version = top.required('apiVersion');
  // Before the fields: a newer schema should be reported as such, and not as an unknown field.
  if (version.string() !== 'witan.dev/v1') throw version.invalid('witan.dev/v1');
  top.only(TOP_FIELDS);
  const owners = parseOwners(top.required('owners'), crypto);
  const workloads = yield* parseWorkloads(top.required('workloads'), parseReferenceValues);
  const section = top.optional('mesh');
  const mesh = section && (yield* parseMesh(section, (name) => workloads.get(name)));
  const tokenIssuer = parseTokenIssuer(top);
  const keyBroker = parseKeyBroker(top, [...workloads.values()]);
  const allowQuorumLossAtGeneration = top
    .optional('allowQuorumLossAtGeneration')
    ?.integer(1, Number.MAX_SAFE_INTEGER);
  const renewOnUpdate = parseRenewOnUpdate(top);
  const usual =
    (mesh ?? tokenIssuer ?? keyBroker) === undefined
      ? stateVersionOf(copy, [...workloads.values()])
      : 3;
  const coordinators = parseCoordinators(top.required('coordinators'), parseReferenceValues);
  const guests = [{ referenceValues: coordinators }, ...workloads.values()];
  const needsFourth =
    guests.some(hasAzure) ||
    (allowQuorumLossAtGeneration ?? renewOnUpdate) !== undefined ||
    (section !== undefined && mesh !== undefined && hasLaterFields(section, mesh)) ||
    [...workloads.values()].some((one) => one.application !== undefined || hasGpus(one));
  const applications = top.optional('applications');
  const needsFifth =
    (applications ?? top.optional('deployers')) !== undefined ||
    guests.some((one) => hasDriversPcr(one) || hasGpuSigners(one)) ||
    hasLaterIngress(mesh);
  const stateVersion = needsFifth ? REVISIONS_SINCE : needsFourth ? 4 : usual;
  yield;
  const content: ManifestContent = {
    bytes: copy,
    digest: manifestDigest(copy, crypto),
    apiVersion: 'witan.dev/v1',
    coordinators,
    workloads,
    applications: yield* parseApplications(applications),
    deployers: yield* parseDeployers(top.optional('deployers'), owners, crypto),
    mesh,
    tokenIssuer,
    keyBroker,
    allowQuorumLossAtGeneration,
    renewOnUpdate,
    stateVersion,
    isNewForm: stateVersion > 0,
    textBeside: textBesideOf(top),
    owners,
    ...parseUpdateRules(top, owners),
    recoveryThreshold: parseThreshold(top, 'recoveryThreshold', 'recovery', owners),
    membershipThreshold: parseThreshold(top, 'membershipThreshold', 'membership', owners),
  };
  return content as ValidatedManifest;
}

function textBesideOf(top: JsonFields): string {
  return JSON.stringify({
    ...top.value,
    workloads: undefined,
    applications: undefined,
    deployers: undefined,
    mesh: undefined,
    tokenIssuer: undefined,
    keyBroker: undefined,
    allowQuorumLossAtGeneration: undefined,
    renewOnUpdate: undefined,
  });
}

function parseRenewOnUpdate(top: JsonFields): ManifestContent['renewOnUpdate'] {
  const field = top.optional('renewOnUpdate');
  if (field === undefined) return undefined;
  const value = field.string();
  if (value !== 'all' && value !== 'changed') throw field.invalid('all or changed');
  return value;
}

function stateVersionOf(bytes: Uint8Array, workloads: readonly Workload[]): number {
  const needsThird = ({ encryptedVolumes, ordinals }: Workload): boolean =>
    encryptedVolumes.length > 0 || ordinals !== SINGLE_ORDINAL;
  if (workloads.some(needsThird) || workloads.some(hasLaterSecrets)) return 3;
  if (workloads.some(({ transitKeys }) => transitKeys.length > 0)) return 3;
  const needsSecond =
    bytes.byteLength > limits.FIRST_FORM_BYTES_MAX ||
    workloads.length > limits.FIRST_FORM_WORKLOADS_MAX ||
    workloads.some(({ dnsNames }) => dnsNames.some(isWildcard));
  return needsSecond ? 2 : 0;
}

/** The digest of a manifest: SHA-256 over its exact bytes. */
export function manifestDigest(bytes: Uint8Array, crypto: Crypto): Sha256Hex {
  return sha256Hex(toHex(crypto.hash('sha256', bytes)));
}

function parseCoordinators(
  field: JsonField,
  parse: ParseReferenceValues,
): readonly ReferenceValues[] {
  const referenceValues = parseReferences(field, parse);
  if (hasGpus({ referenceValues })) throw field.invalid('gpus only in workloads', 'gpus');
  return referenceValues;
}

function parseReferences(
  field: JsonField,
  parse: ParseReferenceValues,
): readonly ReferenceValues[] {
  return field.list(1, limits.REFERENCE_VALUES_MAX).map(({ value, path }) => {
    try {
      return parse(value, path);
    } catch (error) {
      throw badReferenceValues(path, error);
    }
  });
}

/** Copies the path and values from the reference value parser's error, if it has them. */
function badReferenceValues(path: string, error: unknown): ManifestError {
  // Any other error is a bug in the parser, not a problem in the document.
  if (!(error instanceof CodedError)) throw error;
  const inner: ErrorFields = error.fields;
  return new ManifestError(
    'MANIFEST_BAD_REFERENCE_VALUES',
    {
      path: typeof inner['path'] === 'string' ? clip(inner['path']) : path,
      expected: inner['expected'] ?? 'reference values',
      found: inner['found'] ?? 'something else',
    },
    error,
  );
}

function* parseWorkloads(
  field: JsonField,
  parse: ParseReferenceValues,
): Slices<ReadonlyMap<string, Workload>> {
  const workloads = new Map<string, Workload>();
  for (const [name, workload] of field.object().entries(limits.WORKLOADS_MAX)) {
    if (!isLabel(name)) throw workload.invalid('a DNS label as the name', name);
    workloads.set(name, parseWorkload(name, workload, parse));
    yield;
  }
  checkVolumeCount(workloads.values());
  return workloads;
}

function parseWorkload(name: string, field: JsonField, parse: ParseReferenceValues): Workload {
  const object = field.object(WORKLOAD_FIELDS);
  const references = object.required('referenceValues');
  const names = [0, limits.NAMES_PER_WORKLOAD_MAX] as const;
  const dnsNames = readDistinct(object.optional('dnsNames'), names, readDnsName);
  const application = object.optional('application');
  const entry = {
    name,
    application: application && readLabel(application),
    referenceValues: parseReferences(references, parse),
    text: JSON.stringify({ ...object.value, application: undefined }),
    referenceTexts: (references.value as readonly JsonValue[]).map(identityOf),
    dnsNames,
    ipAddresses: readDistinct(
      object.optional('ipAddresses'),
      names,
      readIpAddress,
      (one) => ipAddressKey(one) ?? one,
    ),
    brokerSecrets: parseBrokerSecrets(object),
    secrets: parseSecrets(object),
    certificateLifetimeSeconds: object
      .field('certificateLifetimeSeconds', limits.CERTIFICATE_LIFETIME_SECONDS_DEFAULT)
      .integer(limits.CERTIFICATE_LIFETIME_SECONDS_MIN, limits.CERTIFICATE_LIFETIME_SECONDS_MAX),
    ...(!object.optional('certificateLifetimeSeconds') && { hasDefaultLifetime: true }),
    transitKeys: parseTransitKeys(object),
    encryptedVolumes: parseEncryptedVolumes(object),
    ordinals: parseOrdinals(object, dnsNames.length),
  };
  return { ...entry, importedSecrets: parseImportedSecrets(object, entry.secrets) };
}

function parseOwners(field: JsonField, crypto: Crypto): readonly Owner[] {
  const owners = field.list(0, limits.OWNERS_MAX).map((item) => parseOwner(item, crypto));
  const pathOf = (name: string) => (index: number) => keyPath(itemPath(field.path, index), name);
  checkUnique(owners, (owner) => owner.name, pathOf('name'));
  // One key under two names would count as two approvals.
  checkUnique(owners, (owner) => owner.fingerprint, pathOf('publicKey'));
  return owners;
}

function parseOwner(field: JsonField, crypto: Crypto): Owner {
  const object = field.object(OWNER_FIELDS);
  const key = object.required('publicKey');
  const { kind, der } = decodeOwnerKey(key);
  const roles = parseRoles(object.required('roles'));
  if (kind === 'ed25519' && roles.includes('recovery')) throw unfitKey(key);
  return {
    name: readLabel(object.required('name')),
    keyKind: kind,
    publicKey: der,
    fingerprint: sha256Hex(toHex(crypto.hash('sha256', der))),
    roles,
  };
}

function parseRoles(field: JsonField): readonly OwnerRole[] {
  const roles = readDistinct(field, [1, limits.OWNERS_MAX], (item): OwnerRole => {
    const found = item.string();
    const role = OWNER_ROLES.find((known) => known === found);
    if (role === undefined) throw item.invalid(OWNER_ROLES.join(' or '));
    return role;
  });

  // An auditor's key is read-only and must have no other role.
  if (roles.includes('auditor') && roles.length > 1) {
    throw field.invalid('auditor without another role', roles.join(', '));
  }
  return roles;
}

/** A threshold is required if any owner has the role, and rejected otherwise. */
function parseThreshold(
  top: JsonFields,
  field: 'recoveryThreshold' | 'membershipThreshold',
  role: OwnerRole,
  owners: readonly Owner[],
): number {
  const holders = owners.filter((owner) => owner.roles.includes(role)).length;
  if (holders > 0) return top.required(field).integer(1, holders);
  const threshold = top.optional(field);
  if (threshold !== undefined) throw threshold.invalid(`nothing where no owner has ${role}`);
  return 0;
}

function parseUpdateRules(
  top: JsonFields,
  owners: readonly Owner[],
): { readonly updateThreshold: number; readonly allowNoUpdates: boolean } {
  const updaters = owners.filter((owner) => owner.roles.includes('update')).length;
  const flag = top.field('allowNoUpdates', false);
  const allowNoUpdates = flag.boolean();
  if (updaters > 0) {
    // Setting both is ambiguous.
    if (allowNoUpdates) throw flag.invalid('false where owners may update');
    const threshold = top.required('updateThreshold').integer(1, updaters);
    return { updateThreshold: threshold, allowNoUpdates: false };
  }
  if (!allowNoUpdates) {
    throw new ManifestError('MANIFEST_NO_UPDATE_OWNER', {
      path: 'owners',
      expected: 'an owner with the role update, or "allowNoUpdates": true',
      found: updaters,
    });
  }
  const threshold = top.optional('updateThreshold');
  if (threshold !== undefined) throw threshold.invalid('nothing where no owner may update');
  return { updateThreshold: 0, allowNoUpdates: true };
}
