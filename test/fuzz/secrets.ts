/** The parsers of imported secrets and revisions, for `npm run fuzz`. */
import { bytesEqual, field, utf8 } from '@witan/core';
import {
  ATTACHMENTS,
  decodeAttachments,
  decodeReadAction,
  decodeRevision,
  encodeRevision,
  decodeUnusedItems,
  UNUSED_ITEMS,
  READ_CHANGE,
  secretChangeOfText,
  secretChangeText,
} from '@witan/manifest';
import { decodeCommand, encodeCommand } from '../../packages/state-machine/src/index.ts';
import { heldValue, revisionOf } from '../../packages/state-machine/testing/revisions.ts';
import { deleteSecret, setSecrets } from '../../packages/state-machine/testing/secrets.ts';
import { foundedState } from '../../packages/state-machine/testing/support.ts';
import type { Target } from './client/targets.ts';

const VALUE = 'a-value-that-no-error-may-quote';

/** Each accepted input must be the only encoding of its result. */
export function secretTargets(): readonly Target[] {
  const state = foundedState();
  const commands = [
    setSecrets(state, { 'api-key': VALUE, 'shop/db/tls.key': VALUE }),
    deleteSecret(state, 'api-key'),
  ];
  const text: Target = {
    name: 'secretChangeOfText',
    seeds: commands.map(({ change }) => utf8(secretChangeText(change))),
    errors: [],
    run(bytes) {
      const change = secretChangeOfText(Buffer.from(bytes).toString('latin1'));
      if (change === undefined) return 'refused';
      const parts = change.secrets.flatMap(({ name }) => name.split('/'));
      if (parts.some((part) => /^\.{0,2}$/.test(part))) return 'accepted a name that is a path';
      return bytesEqual(utf8(secretChangeText(change)), bytes) ? undefined : 'a second encoding';
    },
  };
  const command: Target = {
    name: 'change-secrets command',
    seeds: commands.map((one) => encodeCommand(one)),
    errors: ['StateMachineError'],
    secrets: [VALUE],
    run: (bytes) =>
      bytesEqual(encodeCommand(decodeCommand(bytes)), bytes) ? undefined : 'a second encoding',
  };
  return [text, command, ...revisionTargets()];
}

function revisionTargets(): readonly Target[] {
  const target = <Value>(
    decode: (bytes: Uint8Array) => Value,
    encode: (value: Value) => Uint8Array,
    seed: NoInfer<Value>,
  ): Target => ({
    name: decode.name,
    seeds: [encode(seed)],
    errors: ['ManifestError'],
    secrets: [VALUE],
    run: (bytes) => (bytesEqual(encode(decode(bytes)), bytes) ? undefined : 'a second encoding'),
  });
  const revision = revisionOf('shop', {
    secrets: { 'api-key': [1, VALUE], 'shop/db/tls.key': undefined },
    documents: ['one', 'two'],
    pods: { a0: ['api-key'], b1: [] },
  });
  const values = [heldValue('values:shop', VALUE), { name: 'api-key' }];
  const read = { kind: 'read', reader: revision.digest, number: 1, values } as const;
  return [
    target(decodeRevision, encodeRevision, revision.record),
    target(decodeAttachments, (one) => field.encode(field.trailing(ATTACHMENTS), one), revision),
    target(decodeReadAction, (one) => READ_CHANGE.toMessage(one), read),
    target(decodeUnusedItems, (one) => field.encode(UNUSED_ITEMS, one), [
      { kind: 'volume', name: 'db/data/0', version: 1 },
    ]),
  ];
}
