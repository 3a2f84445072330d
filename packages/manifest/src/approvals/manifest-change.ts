/** The change that sets the next manifest. */
import { field, fromHex } from '@witan/core';
import { manifestDigest } from '../document/parse.ts';
import type { Attachments } from '../document/revision.ts';
import { MANIFEST_BYTES_MAX } from '../limits.ts';
import { approvalBytes } from './approvals.ts';
import type { ChangeType } from './change-type.ts';

/** A proposed manifest, exactly as the owner wrote it. */
export interface ManifestAction {
  readonly kind: 'manifest';
  readonly manifest: Uint8Array;
}

/** The manifest refers to its attachments by digest, so owners need not sign them. */
export interface Attached {
  readonly attachments?: Attachments | undefined;
}

/** Its approvals name no epoch, so they stay valid through a full recovery. */
export const MANIFEST_CHANGE: ChangeType<ManifestAction, Uint8Array> = {
  kind: 'manifest',
  tag: 0,
  role: 'update',
  fields: { manifest: field.bytes(MANIFEST_BYTES_MAX) },
  signedBytes: ({ manifest }, state, crypto) =>
    approvalBytes({ ...state, manifestDigest: manifestDigest(manifest, crypto) }),
  summary: ({ manifest }, crypto) => `manifest ${manifestDigest(manifest, crypto)}`,
  toMessage: ({ manifest }) => manifest,
  fromMessage: (manifest) => ({ kind: 'manifest', manifest }),
  toListing: ({ manifest }, crypto) => ({
    manifestDigest: fromHex(manifestDigest(manifest, crypto)),
  }),
};
