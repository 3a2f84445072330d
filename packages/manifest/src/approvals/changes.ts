/** The table of owner-approved changes. To add a kind, see docs/development/extending.md. */
import { badValue, field, type Codec } from '@witan/core';
import { ATTACHMENTS } from '../document/revision.ts';
import { MANIFEST_CHANGE, type Attached, type ManifestAction } from './manifest-change.ts';
import type { ChangeType } from './change-type.ts';
import { PURGE_CHANGE } from './purge.ts';
import { READ_CHANGE } from './read-change.ts';
import { ROTATION_CHANGE } from './rotation.ts';
import { SECRETS_CHANGE } from './secret-change.ts';
import { SLOTS_CHANGE } from './slot-change.ts';
import { VOLUME_CHANGE } from './volume-change.ts';

interface ChangeTypes {
  readonly manifest: typeof MANIFEST_CHANGE;
  readonly slots: typeof SLOTS_CHANGE;
  readonly rotation: typeof ROTATION_CHANGE;
  readonly volume: typeof VOLUME_CHANGE;
  readonly secrets: typeof SECRETS_CHANGE;
  readonly read: typeof READ_CHANGE;
  readonly purge: typeof PURGE_CHANGE;
}

const CHANGE_TYPES: ChangeTypes = {
  manifest: MANIFEST_CHANGE,
  slots: SLOTS_CHANGE,
  rotation: ROTATION_CHANGE,
  volume: VOLUME_CHANGE,
  secrets: SECRETS_CHANGE,
  read: READ_CHANGE,
  purge: PURGE_CHANGE,
};

/** The name of a kind of change. */
export type ChangeKind = keyof ChangeTypes;

/** A change that owners approve, of the given kinds. */
export type ProposedAction<Kind extends ChangeKind = ChangeKind> = Kind extends 'manifest'
  ? ManifestAction & Attached
  : ReturnType<ChangeTypes[Kind]['fromMessage']>;

/** A change in the shape of a protobuf `oneof`. */
export type ChangeMessage = {
  [Kind in ChangeKind]: { case: Kind; value: ReturnType<ChangeTypes[Kind]['toMessage']> };
}[ChangeKind];

/** Looks up the definition of a kind. */
export function changeTypeOf(kind: ChangeKind): ChangeType<ProposedAction> {
  return CHANGE_TYPES[kind];
}

/** Returns the message in which an approval carries its change. */
export function changeMessage(action: ProposedAction): ChangeMessage {
  return { case: action.kind, value: changeTypeOf(action.kind).toMessage(action) } as ChangeMessage;
}

const PLAIN_MANIFEST: field.Variant<ProposedAction<'manifest'>> = field.variant<ManifestAction>(
  'manifest',
  MANIFEST_CHANGE.fields,
);

/** The canonical encoding of a proposed change. */
export const PROPOSED_ACTION: Codec<ProposedAction> = field.union<ProposedAction>(
  [
    field.extension(6, PLAIN_MANIFEST, 'attachments', ATTACHMENTS),
    ...Object.values(CHANGE_TYPES).map(({ kind, tag, fields }: ChangeType<ProposedAction>) => ({
      tag,
      codec: field.variant<ProposedAction>(kind, fields),
    })),
  ],
  () => badValue('another kind of action'),
);
