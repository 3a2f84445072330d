/**
 * Application files: manifests with the workloads of one application, and its name in the top-level
 * field `application`. Coordinators reject that field, so no client can replace the active manifest
 * with such a file by mistake.
 */
import { parseReferenceValues } from '@witan/attestation';
import { ClientError } from '@witan/client';
import { fromUtf8, utf8 } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import {
  isLabel,
  ManifestError,
  parseKnownPart,
  parseManifest,
  type ValidatedManifest,
} from '@witan/manifest';
import { wrongOption } from '../errors.ts';
import { readNormalized } from '../files.ts';
import { formatManifest } from './manifest-text.ts';

/** A whole manifest, or an application file. */
export interface ManifestFile {
  /** Of an application file: the manifest without the field `application`. */
  readonly manifest: ValidatedManifest;
  readonly application: string | undefined;
}

/** @throws CliError CLI_USAGE unless the name is a DNS label */
export function checkApplicationName(name: unknown, option: string = '--application'): string {
  if (typeof name === 'string' && isLabel(name)) return name;
  const expected = 'a DNS label: a-z, 0-9, "-", at most 63 characters';
  throw wrongOption({ option, expected, found: JSON.stringify(name).slice(0, 80) });
}

/** @throws CliError, ManifestError */
export async function readManifestFile(path: string): Promise<ManifestFile> {
  return parseManifestFile(await readNormalized(path, 'manifest'));
}

/** @throws CliError CLI_USAGE; ManifestError */
export function parseManifestFile(bytes: Uint8Array): ManifestFile {
  try {
    return { manifest: parse(bytes), application: undefined };
  } catch (error) {
    const isUnknown = error instanceof ManifestError && error.code === 'MANIFEST_UNKNOWN_FIELD';
    if (!isUnknown || error.fields['path'] !== 'application') throw error;
  }
  // The parser has accepted the bytes as strict JSON.
  const { application: name, ...rest } = JSON.parse(fromUtf8(bytes)) as Record<string, unknown>;
  const application = checkApplicationName(name, 'application');
  const manifest = parse(utf8(formatManifest(rest)));
  const entries = [...manifest.workloads.values(), ...(manifest.mesh?.services.values() ?? [])];
  const other = entries.find((one) => one.application !== application);
  if (other === undefined) return { manifest, application };
  const expected = `only workloads and Services with "application": "${application}"`;
  throw wrongOption({ option: 'application', expected, found: other.name });
}

/** Reads and checks a manifest. @throws CliError, ManifestError, AttestationError */
export async function readManifest(path: string): Promise<ValidatedManifest> {
  return parseStored(await readNormalized(path, 'manifest'));
}

/** Also takes an application file, as a manifest with that application alone. */
export function parseStored(bytes: Uint8Array): ValidatedManifest {
  return parseManifestFile(bytes).manifest;
}

/** A manifest that the Coordinators have accepted, so an unknown field is no typing error. */
export function parseAccepted(bytes: Uint8Array): ValidatedManifest {
  try {
    return parse(bytes);
  } catch (error) {
    if (!(error instanceof ManifestError) || error.code !== 'MANIFEST_UNKNOWN_FIELD') throw error;
    throw new ClientError('CLIENT_MANIFEST_INVALID', {
      ...error.fields,
      expected: 'a known field',
      nextStep: 'this client is too old for the cluster; install the version of its Coordinators',
    });
  }
}

/** The Coordinators and owners of a pinned manifest, which may be of a later version. */
export function parsePinned(bytes: Uint8Array): Pick<ValidatedManifest, 'coordinators' | 'owners'> {
  return parseKnownPart(bytes, { parseReferenceValues, crypto: nodeCrypto }, false);
}

function parse(bytes: Uint8Array): ValidatedManifest {
  return parseManifest(bytes, { parseReferenceValues, crypto: nodeCrypto });
}
