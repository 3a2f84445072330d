/**
 * Reads the workload's measured settings from the pod's initdata. The file holds either the
 * document itself or the pod annotation from the downward API.
 */
import { readFile, stat } from 'node:fs/promises';
import { gunzipSync } from 'node:zlib';
import { GPU_DEVICES_MAX, parseReferenceValues, type ReferenceValues } from '@witan/attestation';
import { clip, CodedError, JsonField, type JsonFields, type JsonProblem } from '@witan/core';
import { developmentRootsOf } from '@witan/evidence';
import { nodeCrypto } from '@witan/keys';
import {
  INITDATA_BYTES_MAX,
  isHeldName,
  measuredBytesOf,
  readClusterBinding,
  readInitdata,
  readLogSettings,
  readMeshSettings,
  SETTINGS_ENTRY,
  type ClusterBinding,
  type LogSettings,
  type MeshSettings,
} from '@witan/manifest';
import { importedIn, linkIn, type ContentAccess, type ExpectedContents } from './files/contents.ts';
import { InitializerError } from '../errors.ts';
import { readTokenFiles, type TokenFile } from './tokens/files.ts';
import { readPodVolumes, type PodVolumes } from './volumes/claims.ts';

const ENDPOINTS_MAX = 64;
const REFERENCE_VALUES_MAX = 64;
const VOLUME = /^[a-z0-9][a-z0-9-]{0,62}$/;
const INVALID = 'the initdata has no valid Witan settings; generate the pod again';
const DIGEST = /^(sha256|scrypt):[0-9a-f]{64}$/;

/** The measured settings that the initializer has before it contacts a Coordinator. */
export interface WorkloadInitdata extends ClusterBinding {
  readonly workload: string;
  readonly endpoints: readonly string[];
  /** Empty if `approvers` decide which builds the pod accepts. */
  readonly coordinators: readonly ReferenceValues[];
  /** Roots of simulated hardware whose endorsements may be fetched (I11). */
  readonly developmentRoots: readonly string[];
  /** Undefined for a pod outside the service mesh. */
  readonly mesh: MeshSettings | undefined;
  /** Whether the pod is a StatefulSet member whose certificate records its ordinal. */
  readonly hasOrdinal: boolean;
  readonly isPeerPod: boolean;
  /** Number of attested GPUs; absent for none. */
  readonly gpus?: number;
  /** The expected contents of volumes. */
  readonly contents: ExpectedContents;
  readonly modes: NonNullable<ContentAccess['modes']>;
  readonly tokenFiles: readonly TokenFile[];
  /** Absent in a pod without encrypted volumes. */
  readonly volumes?: PodVolumes;
  /** Absent in a pod without encrypted logs. */
  readonly logs?: LogSettings;
}

/**
 * The bytes to compare with the hardware's measurement. Until then the file can be anything that
 * the host puts there, such as an unsealed secret, so no error tells anything about its content.
 *
 * @throws InitializerError INITIALIZER_INITDATA_UNREADABLE
 */
export async function readUnmeasured(file: string): Promise<Uint8Array> {
  try {
    const isTooLarge = (await stat(file)).size > INITDATA_BYTES_MAX;
    return isTooLarge ? new Uint8Array() : measuredBytesOf(await readFile(file), gunzip);
  } catch (cause) {
    const options = { fields: { file }, cause };
    throw new InitializerError('INITIALIZER_INITDATA_UNREADABLE', options);
  }
}

function gunzip(packed: Uint8Array, maxOutputLength: number): Uint8Array {
  return gunzipSync(packed, { maxOutputLength });
}

/**
 * @param bytes confirmed by the hardware, because errors quote them
 * @throws InitializerError INITIALIZER_INITDATA_INVALID with path, expected and found
 */
export function parseWorkloadInitdata(bytes: Uint8Array): WorkloadInitdata {
  const settings = settingsOf(bytes);
  requireText(settings, 'apiVersion', 'witan.dev/v1');
  requireText(settings, 'kind', 'Workload');
  const workload = settings.field('workload').string();
  const coordinator = settings.field('coordinator').object();
  const mesh = settings.optional('mesh');
  const endpoints = coordinator.field('endpoints').list(0, ENDPOINTS_MAX);
  const binding = readClusterBinding(coordinator, nodeCrypto);
  const coordinators = binding.approvers
    ? []
    : referenceValuesOf(coordinator.field('referenceValues'));
  const roots = coordinator.field('developmentRoots', []).list(0, REFERENCE_VALUES_MAX);
  const volumes = settings.optional('volumes');
  const logs = settings.optional('logs');
  const gpus = settings.optional('gpus')?.integer(1, GPU_DEVICES_MAX);
  return {
    workload,
    ...(gpus !== undefined && { gpus }),
    mesh: mesh && readMeshSettings(mesh),
    hasOrdinal: settings.field('ordinals', false).boolean(),
    isPeerPod: settings.field('peerPod', false).boolean(),
    endpoints: endpoints.map(({ value }) => String(value)),
    coordinators,
    developmentRoots: [...developmentRootsOf(coordinators), ...roots.map((root) => root.string())],
    ...binding,
    ...(volumes && { volumes: readPodVolumes(volumes, binding) }),
    ...(logs && { logs: readLogSettings(logs) }),
    tokenFiles: readTokenFiles(settings.field('tokenFiles', [])),
    contents: byFile(settings.field('contents', {}), digestOf),
    modes: byFile(settings.field('modes', {}), modeOf),
  };
}

function settingsOf(bytes: Uint8Array): JsonFields {
  let value: unknown;
  try {
    value = JSON.parse(readInitdata(bytes).get(SETTINGS_ENTRY) ?? '');
  } catch (cause) {
    throw unreadable(cause);
  }
  return new JsonField(value, '', refuse).object();
}

function requireText(settings: JsonFields, name: string, expected: string): void {
  const field = settings.field(name);
  if (field.value !== expected) throw field.invalid(expected);
}

/** Reads a map of volumes to maps of paths. */
function byFile<Value>(
  field: JsonField,
  read: (path: string, value: JsonField) => Value,
): ReadonlyMap<string, ReadonlyMap<string, Value>> {
  const volumes = field.object().entries(Number.POSITIVE_INFINITY);
  return new Map(
    volumes.map(([volume, files]) => {
      if (!VOLUME.test(volume)) throw files.invalid('the name of a volume', volume);
      const entries = files.object().entries(Number.POSITIVE_INFINITY);
      return [volume, new Map(entries.map(([path, value]) => [path, read(path, value)]))];
    }),
  );
}

function modeOf(_path: string, mode: JsonField): number {
  const { value } = mode;
  if (typeof value === 'number' && (value & 0o777) === value) return value;
  throw mode.invalid('a file mode from 0 to 511');
}

function digestOf(key: string, digest: JsonField): string {
  const { value } = digest;
  const isInside = key.split('/').every((part) => !['', '.', '..'].includes(part));
  if (
    isInside &&
    typeof value === 'string' &&
    (DIGEST.test(value) || linkIn(value) !== undefined || isHeldName(importedIn(value) ?? ''))
  )
    return value;
  throw digest.invalid('a path in the volume with its digest');
}

function referenceValuesOf(field: JsonField): ReferenceValues[] {
  return field.list(1, REFERENCE_VALUES_MAX).map(({ value, path }) => {
    try {
      return parseReferenceValues(value, path);
    } catch (cause) {
      if (!(cause instanceof CodedError)) throw cause;
      throw unreadable(cause);
    }
  });
}

function unreadable(cause: unknown): InitializerError {
  const fields = cause instanceof CodedError ? cause.fields : {};
  return new InitializerError('INITIALIZER_INITDATA_INVALID', INVALID, { fields, cause });
}

/** Reports the found value if it is a string or a number, and otherwise only its type. */
function refuse({ path, expected, found }: Omit<JsonProblem, 'kind'>): InitializerError {
  const isShown = typeof found === 'string' || typeof found === 'number';
  const fields = { path, expected, found: isShown ? clip(String(found)) : typeof found };
  return new InitializerError('INITIALIZER_INITDATA_INVALID', INVALID, { fields });
}
