/**
 * The `change-secrets` command: owners set or delete imported secrets. No result, refusal or audit
 * entry contains a value or its size, and sizes are checked only after the approvals.
 */
import { field, type Crypto } from '@witan/core';
import {
  deployerOf,
  IMPORTED_VALUE_BYTES_MAX,
  SECRET_SALT_BYTES,
  secretChangeSummary,
  secretCommitment,
  SECRETS_CHANGE,
  SECRETS_PER_CHANGE_MAX,
  type LeafEvent,
  type SecretChange,
  type SecretContent,
  type SecretsAction,
} from '@witan/manifest';
import { approvedBy } from '../log-leaves.ts';
import { refused, type Refused } from '../refusals.ts';
import {
  forgetSecrets,
  forgettableSecrets,
  FORGOTTEN_SECRETS,
  mayStartAtOne,
  nextSecretVersion,
} from '../tables/deleted-secrets.ts';
import type { SecretRecord } from '../tables/secret-table.ts';
import type { StateView } from '../view.ts';
import {
  approvedCommand,
  type ApprovedCommand,
  type ApprovedCommandType,
} from './approved-command.ts';
import { refuseSecretsShare } from '../deployers/shares.ts';
import { refuseFull, refuseLargeWorkload } from '../revisions/secret-limits.ts';

export type ChangeSecretsCommand = ApprovedCommand<'change-secrets', SecretsAction>;

export interface SecretsChanged {
  readonly kind: 'secrets-changed';
  /** Number of owners who approved. */
  readonly count: number;
}

export type ChangeSecretsCode =
  /** The secret was set after the owners signed. */
  | 'SECRET_VERSION_STALE'
  /** The secret to delete has no value. */
  | 'SECRET_NOT_SET'
  /** The values or the salt do not match the approved commitment. */
  | 'SECRET_VALUE_DIFFERS'
  /** The cluster's limit on the number or total size of secrets would be exceeded. */
  | 'SECRETS_FULL'
  /** A workload's secrets would exceed their size limit. */
  | 'SECRETS_OF_WORKLOAD_TOO_LARGE';

const CONTENT = field.struct<SecretContent>({
  salt: field.bytes(SECRET_SALT_BYTES),
  values: field.list(SECRETS_PER_CHANGE_MAX, field.bytes(IMPORTED_VALUE_BYTES_MAX)),
});

type Definition = ApprovedCommandType<ChangeSecretsCommand, SecretsChanged, SecretsAction>;

export const CHANGE_SECRETS: Definition = approvedCommand({
  kind: 'change-secrets',
  change: SECRETS_CHANGE,
  tag: 11,
  section: FORGOTTEN_SECRETS,
  since: () => 3,
  confidentialFields: { content: field.optional(CONTENT) },
  result: { tag: 7, codec: field.variant<SecretsChanged>('secrets-changed', { count: field.u64 }) },
  precheck: ({ change }, { view }) => refuseSecretChange(view, change),

  outcome(_action, view, { requestKey }) {
    const result = view.resultOf(requestKey);
    return result?.kind === 'secrets-changed' ? { count: result.count } : undefined;
  },

  effect(command, { view, crypto, index }) {
    const { change, content, approvals, timeMs } = command;
    const records = change.secrets.map((one, at) => ({
      ...one,
      value: content?.values[at],
      timeMs,
    }));
    const names = new Set(records.map(({ name }) => name));
    const affected = [...(view.manifest?.workloads.values() ?? [])].filter(({ importedSecrets }) =>
      importedSecrets.some((name) => names.has(name)),
    );
    const isFull = refuseFull(view.secrets, records, 0) !== undefined;
    const forgotten = isFull ? forgettableSecrets(view) : new Set<string>();
    for (const name of names) forgotten.delete(name);
    const deployer = deployerOf(view.manifest, approvals[0]?.ownerFingerprint);
    const get = (name: string): SecretRecord =>
      records.find((one) => one.name === name) ?? view.secrets.get(name);
    const refusal =
      refuseContent(command, crypto) ??
      (deployer && refuseSecretsShare(view, { get }, deployer.application)) ??
      refuseFull(view.secrets, records, forgotten.size) ??
      refuseLargeWorkload(view.secrets, affected, records);
    if (refusal !== undefined) return refusal;
    const event: LeafEvent = { kind: 'secret', action: change.action, secrets: change.secrets };
    return {
      result: { kind: 'secrets-changed', count: approvals.length },
      apply(state) {
        const { secrets, proposals } = state;
        forgetSecrets(state, forgotten);
        for (const record of records) secrets.put(record);
        if (affected.length > 0) secrets.revision = index;
        proposals.drop(
          'secrets',
          (other) =>
            other.change.secrets.some(({ name }) => names.has(name)) ||
            (forgotten.size > 0 && refuseSecretChange(view, other.change) !== undefined),
        );
      },
      audit: () => ({
        timeMs,
        events: [...approvedBy(approvals, `secret ${secretChangeSummary(change)}`), event],
      }),
    };
  },
});

/** Refuses a change that does not fit the current versions, regardless of approvals. */
export function refuseSecretChange(view: StateView, change: SecretChange): Refused | undefined {
  for (const { name, version } of change.secrets) {
    const record = view.secrets.get(name);
    if (change.action === 'delete' && record.value === undefined) {
      return refused('SECRET_NOT_SET', name, 'a secret with a value', 'none');
    }
    if (version === 1 && mayStartAtOne(view, name)) continue;
    const expected = change.action === 'set' ? nextSecretVersion(view, name) : record.version;
    if (version !== expected) return refused('SECRET_VERSION_STALE', name, expected, version);
  }
  return undefined;
}

function refuseContent(
  { change, content }: ChangeSecretsCommand,
  crypto: Crypto,
): Refused | undefined {
  const isApproved =
    change.action === 'delete'
      ? content === undefined
      : content?.salt.byteLength === SECRET_SALT_BYTES &&
        content.values.length === change.secrets.length &&
        secretCommitment(change.secrets, content, crypto) === change.commitment;
  if (isApproved) return undefined;
  return refused('SECRET_VALUE_DIFFERS', 'values', 'the approved values and salt', 'others');
}
