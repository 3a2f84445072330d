/** The JSON format of a stored deployment: human-readable, and parsed strictly. */
import {
  CodedError,
  clusterId,
  epoch,
  fromBase64,
  fromHex,
  fromUtf8,
  generation,
  JsonField,
  sha256Hex,
  toBase64,
  toHex,
  utf8,
  type JsonFields,
  type JsonProblem,
} from '@witan/core';
import type { SeenRecovery, TreeHead, Scopes } from '@witan/manifest';
import { ClientError } from '../errors.ts';
import type { PinnedDeployment } from './store.ts';
import { partFromJson, partToJson } from './verified-part.ts';

const API_VERSION = 'witan.dev/v1';

/**
 * Size of a stored deployment in bytes: a manifest of 16 MiB in base64, some thousand hashes of
 * transitions at most, and the rest.
 */
export const RECORD_BYTES_MAX: number = 24 * 1024 * 1024;

export function encodeRecord(deployment: PinnedDeployment): Uint8Array {
  const { floor, recovery, log, verified, formerHistoryKeys } = deployment;
  const record = {
    apiVersion: API_VERSION,
    kind: 'PinnedDeployment',
    clusterId: deployment.clusterId,
    floor: {
      epoch: floor.epoch,
      commitIndex: floor.commitIndex,
      generation: floor.generation,
      transitionHash: floor.transitionHash,
    },
    ...(recovery === undefined ? {} : { recovery: { epoch: recovery.epoch, hash: recovery.hash } }),
    ...(log === undefined ? {} : { log: { size: log.size, root: toHex(log.root) } }),
    ...(verified === undefined ? {} : { verified: partToJson(verified) }),
    anchor: deployment.anchor,
    endpoints: deployment.endpoints,
    rootCertificate: toBase64(deployment.rootCertificate),
    historyPublicKey: toBase64(deployment.historyPublicKey),
    ...(formerHistoryKeys === undefined || formerHistoryKeys.length === 0
      ? {}
      : { formerHistoryKeys: formerHistoryKeys.map(toBase64) }),
    hasOlderManifest: deployment.hasOlderManifest,
    manifest: toBase64(deployment.manifest),
  };
  return utf8(`${JSON.stringify(record, null, 2)}\n`);
}

/**
 * @param file for the error
 * @throws ClientError CLIENT_STORE_DAMAGED
 */
export function decodeRecord(bytes: Uint8Array, file: string): PinnedDeployment {
  try {
    const record = new JsonField(JSON.parse(fromUtf8(bytes)), '', refuse).object();
    const version = record.field('apiVersion');
    if (version.value !== API_VERSION) throw version.invalid(API_VERSION);
    const id = clusterId(record.field('clusterId').string());
    const floor = record.field('floor').object();
    const recovery = record.optional('recovery')?.object();
    const log = record.optional('log')?.object();
    const anchor = record.optional('anchor')?.object();
    const part = record.optional('verified')?.object();
    const verified = part && partFromJson(part);
    const formerHistoryKeys = record.optional('formerHistoryKeys');
    return {
      clusterId: id,
      floor: {
        clusterId: id,
        epoch: epoch(numberIn(floor, 'epoch')),
        commitIndex: numberIn(floor, 'commitIndex'),
        generation: generation(numberIn(floor, 'generation')),
        transitionHash: sha256Hex(floor.field('transitionHash').string()),
      },
      ...(recovery === undefined ? {} : { recovery: recoveryOf(recovery) }),
      ...(log === undefined ? {} : { log: logOf(log) }),
      ...(verified === undefined ? {} : { verified }),
      ...(anchor && { anchor: anchorOf(anchor) }),
      endpoints: textsOf(record.field('endpoints')),
      rootCertificate: bytesIn(record, 'rootCertificate'),
      historyPublicKey: bytesIn(record, 'historyPublicKey'),
      ...(formerHistoryKeys === undefined
        ? {}
        : { formerHistoryKeys: textsOf(formerHistoryKeys).map(fromBase64) }),
      ...(record.optional('hasOlderManifest') && { hasOlderManifest: true }),
      manifest: bytesIn(record, 'manifest'),
    };
  } catch (cause) {
    const known =
      cause instanceof CodedError || cause instanceof SyntaxError || cause instanceof TypeError;
    if (!known) throw cause;
    // Other causes quote the file, and in a pod the host reads the log.
    throw new ClientError(
      'CLIENT_STORE_DAMAGED',
      { file },
      cause instanceof TypeError ? cause : undefined,
    );
  }
}

function recoveryOf(recovery: JsonFields): SeenRecovery {
  const hash = sha256Hex(recovery.field('hash').string());
  return { epoch: epoch(numberIn(recovery, 'epoch')), hash };
}

function anchorOf(anchor: JsonFields): Scopes['anchor'] {
  return {
    generation: numberIn(anchor, 'generation'),
    transitionHash: sha256Hex(anchor.field('transitionHash').string()),
    epoch: numberIn(anchor, 'epoch'),
  };
}

function logOf(log: JsonFields): TreeHead {
  const root = fromHex(sha256Hex(log.field('root').string()));
  return { size: numberIn(log, 'size'), root };
}

function numberIn(fields: JsonFields, name: string): number {
  return fields.field(name).integer(0, Number.MAX_SAFE_INTEGER);
}

function bytesIn(fields: JsonFields, name: string): Uint8Array {
  return fromBase64(fields.field(name).string());
}

/** A record cannot have more strings than bytes. */
function textsOf(field: JsonField): readonly string[] {
  return field.list(0, RECORD_BYTES_MAX).map((text) => text.string());
}

/** The cause of CLIENT_STORE_DAMAGED. */
function refuse({ path, expected }: Pick<JsonProblem, 'path' | 'expected'>): TypeError {
  return new TypeError(`${path === '' ? 'the record' : path} must be ${expected}`);
}
