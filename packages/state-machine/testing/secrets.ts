/** Approved changes of imported secrets, for tests and benchmarks. */
import { randomBytes } from 'node:crypto';
import { secretCommitment, type SecretChange } from '@witan/manifest';
import { nodeCrypto, type TestKey } from '@witan/manifest/testing';
import type { ChangeSecretsCommand } from '../src/state/commands/change-secrets.ts';
import { contentOf, nextSecretVersion, requestKey, type StateView } from '../src/index.ts';
import { CLOCK_MS, jwsApproval } from './approvals.ts';
import { owner } from './support.ts';

/** A command that stores the next version of each secret. */
export function setSecrets(
  view: StateView,
  given: Readonly<Record<string, Uint8Array | string>>,
  by: readonly TestKey[] = [owner],
): ChangeSecretsCommand {
  const names = Object.keys(given).toSorted();
  const secrets = names.map((name) => ({ name, version: nextSecretVersion(view, name) }));
  const values = names.map((name) => new Uint8Array(Buffer.from(given[name] ?? '')));
  const content = { salt: new Uint8Array(randomBytes(32)), values };
  const commitment = secretCommitment(secrets, content, nodeCrypto);
  return { ...approved(view, { action: 'set', secrets, commitment }, by), content };
}

/** A command that deletes the current version of a secret. */
export function deleteSecret(
  view: StateView,
  name: string,
  by: readonly TestKey[] = [owner],
): ChangeSecretsCommand {
  const secrets = [{ name, version: Math.max(1, view.secrets.get(name).version) }];
  return approved(view, { action: 'delete', secrets }, by);
}

function approved(
  view: StateView,
  change: SecretChange,
  by: readonly TestKey[],
): ChangeSecretsCommand {
  const signed = contentOf(view, { kind: 'secrets', change }, nodeCrypto);
  return {
    kind: 'change-secrets',
    requestKey: requestKey(randomBytes(16)),
    previousTransition: view.head,
    change,
    content: undefined,
    approvals: by.map((one) => jwsApproval(one, signed)),
    timeMs: CLOCK_MS,
  };
}
