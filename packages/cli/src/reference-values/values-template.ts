/** Reference values before `install` or `generate` adds the digest of a pod's initdata. */
import {
  CONFIG_FIELDS,
  configDigestFor,
  kindNamed,
  parseReferenceValues,
  type EvidenceKind,
  type ReferenceValues,
} from '@witan/attestation';
import { CodedError, toHex } from '@witan/core';
import { CliError } from '../errors.ts';

const ZERO_DIGEST = new Uint8Array(32);

/**
 * The field of reference values that pins a configuration.
 *
 * @param sha256 SHA-256 of the configuration
 */
export function configurationFields(
  tee: EvidenceKind,
  sha256: Uint8Array,
): Readonly<Record<string, string>> {
  const digest = toHex(configDigestFor(tee, sha256));
  return { [CONFIG_FIELDS[tee]]: digest };
}

/** Checks them with zeros for the digest. @throws CliError CLI_REFERENCE_VALUES_INVALID */
export function checkedTemplate(
  fields: Readonly<Record<string, unknown>>,
  path: string,
): ReferenceValues {
  const tee = kindNamed(fields['tee']);
  return checked({ ...fields, ...configurationFields(tee, ZERO_DIGEST) }, path);
}

/** Complete reference values. @throws CliError CLI_REFERENCE_VALUES_INVALID */
export function checked(value: unknown, path: string): ReferenceValues {
  try {
    return parseReferenceValues(value, path);
  } catch (cause) {
    if (!(cause instanceof CodedError)) throw cause;
    const options = { fields: cause.fields, cause };
    throw new CliError(
      'CLI_REFERENCE_VALUES_INVALID',
      'the reference values are not valid',
      options,
    );
  }
}
