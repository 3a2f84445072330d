/** Derives the most expensive requests of every method from the service definitions. */
import { deflateSync } from 'node:zlib';
import {
  ScalarType,
  type DescField,
  type DescMessage,
  type DescMethod,
  type DescService,
} from '@bufbuild/protobuf';
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { MANIFEST_BYTES_MAX } from '@witan/manifest';
import * as protocol from '@witan/protocol';
import { SERVER_LIMITS } from '@witan/transport';
import { REQUEST_ELEMENTS_MAX } from '../../packages/transport/src/server/call-guard.ts';

/** Leaves room for the other fields. */
const FILL_BYTES = SERVER_LIMITS.perRole.client.messageBytesMax - 4096;
const UNKNOWN_FIELD = 2047;

/** A method that needs no owner's signature to be called. */
export interface OpenMethod {
  readonly role: 'client' | 'initializer';
  readonly path: string;
  readonly method: DescMethod;
}

export const OPEN_METHODS: readonly OpenMethod[] = (Object.values(protocol) as DescService[])
  .filter(({ kind, typeName }) => kind === 'service' && /^witan\.(?!peer\.)/.test(typeName))
  .flatMap(({ typeName, methods }) =>
    methods.map((method) => ({
      role: typeName.startsWith('witan.workload.') ? 'initializer' : 'client',
      path: `/${typeName}/${method.name}`,
      method,
    })),
  );

/** An encoded request. It is built when needed, because all of them would take a gigabyte. */
export interface WorstRequest {
  readonly name: string;
  readonly bytes: () => Uint8Array;
}

function emptyObjects(bytes: number): Buffer {
  const list = '{},'.repeat(Math.floor(bytes / 3) - 20);
  return Buffer.from(`{"apiVersion":"witan.dev/v1","coordinators":[${list}{}]}`);
}

const TEXT = emptyObjects(FILL_BYTES);
const COMPRESSED_TEXT = deflateSync(emptyObjects(MANIFEST_BYTES_MAX));

function encodeField(number: number, content: Uint8Array): Uint8Array {
  return new BinaryWriter().tag(number, WireType.LengthDelimited).bytes(content).finish();
}

function repeated(number: number, count: number): Uint8Array {
  const item = encodeField(number, new Uint8Array(0));
  return Buffer.alloc(item.length * Math.min(count, Math.floor(FILL_BYTES / item.length)), item);
}

/** Plausible values in all fields, so that a request gets past the first checks. */
export function ordinary(schema: DescMessage): Uint8Array {
  return Buffer.concat(
    schema.fields.flatMap(({ number, message, scalar, oneof }) => {
      if (oneof !== undefined) return [];
      if (message !== undefined) return [encodeField(number, ordinary(message))];
      return scalar === ScalarType.BYTES ? [encodeField(number, Buffer.alloc(32, 1))] : [];
    }),
  );
}

function worstOfField(field: DescField): readonly WorstRequest[] {
  const { number, message, scalar } = field;
  const contents: WorstRequest[] = message === undefined ? [] : [...worstOfFields(message)];
  if (scalar === ScalarType.BYTES || scalar === ScalarType.STRING) {
    contents.push({ name: 'JSON', bytes: () => TEXT });
  }
  if (scalar === ScalarType.BYTES)
    contents.push({ name: 'compressed JSON', bytes: () => COMPRESSED_TEXT });
  const counts = field.fieldKind === 'list' ? [Infinity, REQUEST_ELEMENTS_MAX - 64] : [];
  return [
    ...contents.map(({ name, bytes }) => ({
      name: `${field.name}: ${name}`,
      bytes: () => encodeField(number, bytes()),
    })),
    ...counts.map((count) => ({
      name: `${field.name}: ${count} items`,
      bytes: () => repeated(number, count),
    })),
  ];
}

function worstOfFields(schema: DescMessage): readonly WorstRequest[] {
  return schema.fields
    .flatMap(worstOfField)
    .map(({ name, bytes }) => ({ name, bytes: () => Buffer.concat([ordinary(schema), bytes()]) }));
}

/** A manifest update may be larger than other requests. Each of these fills one of its fields. */
export function largestUpdates(schema: DescMessage): readonly Uint8Array[] {
  if (schema.field['attachments'] === undefined) return [];
  const text = emptyObjects((SERVER_LIMITS.perRole.client.updateBytesMax ?? 0) - 4096);
  const requestKey = encodeField(1, new Uint8Array(16));
  return schema.fields
    .filter(({ scalar }) => scalar === ScalarType.BYTES)
    .map(({ number }) => Buffer.concat([ordinary(schema), requestKey, encodeField(number, text)]));
}

/** For each field at any depth: the longest list, the longest value, and JSON that expands. */
export function worstRequests(schema: DescMessage): readonly WorstRequest[] {
  const unknown = { name: 'unknown fields', bytes: () => repeated(UNKNOWN_FIELD, Infinity) };
  return [unknown, ...worstOfFields(schema)];
}
