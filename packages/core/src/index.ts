/** Shared primitives. packages/core/README.md lists the criteria for adding one. */
export * from './assert.ts';
export * from './backoff.ts';
export * from './byte-reader.ts';
export * from './bytes.ts';
export * from './canonical.ts';
export * from './der.ts';
export * from './errors.ts';
export * as field from './fields.ts';
export { badValue, type Codec } from './fields.ts';
export * from './ids.ts';
export * from './json-field.ts';
export * from './pasted-token.ts';
export * from './ports.ts';
export * from './secret.ts';
export * from './slices.ts';
export * from './sliced-encoding.ts';
export * from './text-file.ts';
export * from './text-list.ts';
