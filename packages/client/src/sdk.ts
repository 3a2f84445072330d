/**
 * The exports of the npm package: the SDK, and parsers for its arguments. The build generates type
 * declarations from this file.
 */
export { parseReferenceValues, type ReferenceValues } from '@witan/attestation';
export {
  backoffMs,
  CodedError,
  clusterId,
  describeError,
  toHex,
  type BackoffLimits,
} from '@witan/core';
export * from './index.ts';
