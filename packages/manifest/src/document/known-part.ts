/** Reads a manifest that a later version may have written, for programs that approve nothing. */
import { utf8, type JsonField } from '@witan/core';
import { OWNERS_MAX, WORKLOADS_MAX } from '../limits.ts';
import { readDocument } from './field.ts';
import {
  manifestDigest,
  OWNER_FIELDS,
  parseManifest,
  WORKLOAD_FIELDS,
  type ParseOptions,
} from './parse.ts';
import type { ValidatedManifest } from './types.ts';

const CLUSTER_FIELDS = [
  'apiVersion',
  'coordinators',
  'updateThreshold',
  'allowNoUpdates',
  'recoveryThreshold',
  'membershipThreshold',
];

/**
 * Parses the Coordinators and owners, and optionally the workloads. Everything else is left out,
 * but `bytes` and `digest` are those of the whole document. Reference values stay strict, because
 * an unknown field there may be a condition (I10).
 *
 * @param bytes from a verified Coordinator
 * @throws ManifestError as `parseManifest`
 */
export function parseKnownPart(
  bytes: Uint8Array,
  options: ParseOptions,
  withWorkloads: boolean,
): ValidatedManifest {
  const document = readDocument(bytes);
  const top = document.object();
  const workloads = withWorkloads ? top.required('workloads').object().entries(WORKLOADS_MAX) : [];
  const part = {
    ...pick(document, CLUSTER_FIELDS),
    owners: top
      .required('owners')
      .list(0, OWNERS_MAX)
      .map((one) => pick(one, OWNER_FIELDS)),
    workloads: Object.fromEntries(
      [...workloads].map(([name, one]) => [name, pick(one, WORKLOAD_FIELDS)]),
    ),
  };
  const parsed = parseManifest(utf8(JSON.stringify(part)), options);
  return { ...parsed, bytes: new Uint8Array(bytes), digest: manifestDigest(bytes, options.crypto) };
}

function pick(field: JsonField, names: readonly string[]): object {
  return Object.fromEntries(
    Object.entries(field.object().value).filter(([name]) => names.includes(name)),
  );
}
