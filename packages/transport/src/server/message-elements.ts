/**
 * Counts the values of a protobuf message without decoding it. Two bytes on the wire can become an
 * object of a few hundred, so a limit on bytes does not bound memory (I10).
 */
import { ScalarType, type DescField, type DescMessage } from '@bufbuild/protobuf';
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';

const DEPTH_MAX = 16;

/**
 * Counts the fields and list items at all levels, including unknown fields. Groups, maps and lists
 * of numbers are refused: no request has them.
 *
 * @returns a number above `max` as soon as there are more
 * @throws Error if the bytes are malformed or nested too deeply
 */
export function countElements(
  schema: DescMessage,
  bytes: Uint8Array,
  max: number,
  depth: number = 0,
): number {
  if (depth > DEPTH_MAX) throw new Error('message is nested too deeply');
  const reader = new BinaryReader(bytes);
  let count = 0;
  while (reader.pos < reader.len && count <= max) {
    const [number, wireType] = reader.tag();
    const field = schema.fields.find((one) => one.number === number);
    // The decoder goes by the schema alone, and would read other bytes than are counted here.
    const isExpected = field ? wireType === wireTypeOf(field) : wireType !== WireType.StartGroup;
    if (!isExpected) throw new Error(`field ${number} has an unsupported wire type`);
    count += 1;
    if (field?.message === undefined) reader.skip(wireType, number);
    else count += countElements(field.message, reader.bytes(), max - count, depth + 1);
  }
  return count;
}

const NUMBER_TYPES: Readonly<Partial<Record<ScalarType, WireType>>> = {
  [ScalarType.DOUBLE]: WireType.Bit64,
  [ScalarType.FIXED64]: WireType.Bit64,
  [ScalarType.SFIXED64]: WireType.Bit64,
  [ScalarType.FLOAT]: WireType.Bit32,
  [ScalarType.FIXED32]: WireType.Bit32,
  [ScalarType.SFIXED32]: WireType.Bit32,
};

function wireTypeOf({ fieldKind, message, scalar }: DescField): WireType | undefined {
  if (fieldKind === 'map') return undefined;
  const hasLength = scalar === ScalarType.BYTES || scalar === ScalarType.STRING;
  if (message !== undefined || hasLength) return WireType.LengthDelimited;
  if (fieldKind === 'list') return undefined;
  return (scalar && NUMBER_TYPES[scalar]) ?? WireType.Varint;
}
