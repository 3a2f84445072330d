/** The values that single owners may read. */
import { field, type Epoch, type Sha256Hex, type UnixMillis } from '@witan/core';
import { IMPORTED_NAME_CHARS_MAX } from '@witan/manifest';
import type { Section } from '../../encoding/sections.ts';
import { READ_GRANTS_MAX } from '../../limits.ts';

/** Covers one value, and no later value of the same name. */
interface Grant {
  readonly name: string;
  readonly id: string;
  readonly reader: Sha256Hex;
  readonly epoch: Epoch;
  readonly index: number;
  readonly untilMs: UnixMillis;
}

/** The latest grants, oldest first. Expired ones stay, to prevent replay. */
export const GRANTS: Section<readonly Grant[]> = {
  tag: 31,
  codec: field.list(
    READ_GRANTS_MAX,
    field.struct<Grant>({
      name: field.text(IMPORTED_NAME_CHARS_MAX),
      id: field.text(64),
      reader: field.digest,
      epoch: field.epoch,
      index: field.u64,
      untilMs: field.time,
    }),
  ),
};
