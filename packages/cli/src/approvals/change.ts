/** Changes that owners approve: the exact bytes to sign and a human-readable summary. */
import { ClientError, type ApprovedAction, type SettledDeployment } from '@witan/client';
import { toHex, type ClusterId, type Epoch, type Sha256Hex, type SlotName } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import {
  approvalBytes,
  changeTypeOf,
  diffManifests,
  itemText,
  PURGE_CHANGE,
  READ_CHANGE,
  READ_GRANT_HOURS,
  rotationBytes,
  rotationText,
  secretChangeBytes,
  secretChangeText,
  slotChangeBytes,
  volumeChangeBytes,
  volumeChangeText,
  volumeNameText,
  DEPLOYERS_SCOPE,
  readStatement,
  statementBytes,
  statementFor,
  type ReadAction,
  type RotationStep,
  type SecretChange,
  type SecretContent,
  type UnusedItem,
  type ValidatedManifest,
  type VolumeChange,
} from '@witan/manifest';
import { describeVersions } from '../output/leaves.ts';
import type { Json } from '../output/printer.ts';
import { usersOf } from '../manifests/secret-users.ts';
import { describeDiff } from './changes.ts';
import { usualScope } from './scope.ts';

/** The position in a cluster's history at which a change applies. */
export interface HistoryPosition {
  readonly clusterId: ClusterId;
  readonly previousTransition: Sha256Hex;
}

/** The position of a slot change, a rotation step or a volume change. */
export interface NumberedPosition extends HistoryPosition {
  readonly epoch: Epoch;
  /** Number of earlier changes of the same kind. */
  readonly number: number;
}

/** A change, ready to be signed and sent. */
export interface Change extends HistoryPosition {
  readonly action: ApprovedAction;
  /** The role that an owner needs to approve the change. */
  readonly role: 'update' | 'membership';
  /** The bytes that owners sign. */
  readonly content: Uint8Array;
  /** SHA-256 of `content`; identifies the change. */
  readonly proposal: Sha256Hex;
  /** Full description, written next to the bytes to sign. */
  readonly summary: string;
  /** Short description for the terminal. */
  readonly note: string;
  readonly json: { readonly [name: string]: Json };
  /** Message printed when the change has taken effect. */
  readonly done: string;
  /** What other owners must add to `witan approve --proposal ID`. */
  readonly approveWith?: string;
}

type Manifest = ValidatedManifest;
const ALL = Number.MAX_SAFE_INTEGER;

/** @param active the manifest that this one follows; absent for the first one */
export function manifestChange(
  position: HistoryPosition,
  manifest: Manifest,
  active?: Manifest,
): Change {
  const { clusterId, previousTransition } = position;
  const content = approvalBytes({
    clusterId,
    previousTransition,
    manifestDigest: manifest.digest,
  });
  const changes = active === undefined ? [] : diffManifests(active, manifest);
  const first = 'The first manifest of this cluster.\n';
  const diffOf = (shownMax?: number): string =>
    active === undefined ? first : describeDiff(changes, shownMax);
  const what = `  manifest    ${manifest.digest}\n`;
  return changeOf(position, content, {
    action: { kind: 'manifest', manifest },
    summary:
      `Approval of a manifest for a Witan cluster.\n${positionText(position)}` +
      `${what}${diffOf(ALL)}`,
    note: diffOf(),
    json: { manifestDigest: manifest.digest },
    done: 'The manifest is active',
  });
}

/** The update of a running cluster. Where only one scope changes, that alone is signed. */
export function updateChange(
  deployment: SettledDeployment,
  manifest: Manifest,
  { scope }: { readonly scope: string | undefined } = { scope: usualScope(deployment, manifest) },
): Change {
  const { clusterId, transitionHash: previousTransition, manifest: active } = deployment;
  const whole = manifestChange({ clusterId, previousTransition }, manifest, active);
  if (scope === undefined) return whole;
  const statement = statementFor(deployment, manifest, scope, nodeCrypto);
  const what = scope === DEPLOYERS_SCOPE ? 'the deploy keys' : `application ${scope}`;
  const { action, note, json, done } = whole;
  const summary =
    `Approval of a change of ${what} in a Witan cluster.\n` +
    numberedText({ ...statement, previousTransition: statement.base }) +
    describeDiff(diffManifests(active, manifest), ALL);
  return changeOf(whole, statementBytes(statement), { action, note, json, done, summary });
}

/** Whether deploy keys may sign this kind of change. The cluster checks that it is theirs. */
export function isForDeployers({ action, content }: Change): boolean {
  if (action.kind === 'secrets') return action.change.action === 'set';
  return (readStatement(content)?.scope ?? DEPLOYERS_SCOPE) !== DEPLOYERS_SCOPE;
}

/**
 * @param from the current slots
 * @param to the desired slots
 */
export function slotChange(
  position: NumberedPosition,
  from: readonly SlotName[],
  to: readonly SlotName[],
): Change {
  const { number } = position;
  const lines = `  slots now   ${from.join(', ')}\n  slots then  ${to.join(', ')}\n`;
  return changeOf(position, slotChangeBytes({ ...position, from, to }), {
    action: { kind: 'slots', number, slots: to },
    summary: `Approval of a slot change in a Witan cluster.\n${numberedText(position)}${lines}`,
    note: lines,
    json: { slots: to, number },
    done: `The cluster now has ${to.length} slots: ${to.join(', ')}`,
  });
}

export function rotationChange(position: NumberedPosition, step: RotationStep): Change {
  const words = rotationText(step);
  const { number } = position;
  const effects = step.target === 'mesh-ca-policy' ? POLICY_EFFECTS[step.policy] : [];
  const lines = [`  step        ${number + 1}: ${words}`, ...effects, ''].join('\n');
  return changeOf(position, rotationBytes({ ...position, step }), {
    action: { kind: 'rotation', number, step },
    summary: `Approval of a rotation step.\n${numberedText(position)}${lines}`,
    note: lines,
    json: { step: words, number },
    done: `Step ${number + 1} was taken: ${words}`,
  });
}

const POLICY_EFFECTS = {
  stable: [
    'The next mesh CA stays across updates, so mesh-ca.pem no longer stands for one manifest.',
    'Outside the mesh, only crl.pem excludes retired pods. Certificates last 7 days by default.',
  ],
  'per-update': [
    'Each update replaces the mesh CA and renews all pods. Certificates last a day by default.',
  ],
};

/** The consequences of each action, for those who sign it, and the message afterwards. */
const VOLUME_TEXTS: Readonly<Record<VolumeChange['action'], { effect: string; done: string }>> = {
  accept: {
    effect: 'Only this copy of the disk opens next. Data written after it is given up.',
    done: 'now opens only the accepted disk',
  },
  reset: {
    effect: 'The next blank disk becomes a new, empty volume. The current data is given up.',
    done: 'now takes a blank disk',
  },
  erase: {
    effect: 'The cluster deletes the key and never opens this data again. This cannot be undone.',
    done: 'is erased',
  },
};

export function volumeChange(position: NumberedPosition, change: VolumeChange): Change {
  const text = volumeChangeText(change);
  const { number } = position;
  const { effect, done } = VOLUME_TEXTS[change.action];
  const lines =
    `  volume      ${text}\n  effect      ${effect}\n` +
    '              A pod that holds the volume loses it and its certificate.\n';
  return changeOf(position, volumeChangeBytes({ ...position, change }), {
    action: { kind: 'volume', number, change },
    summary: `Approval of a change of an encrypted volume.\n${numberedText(position)}${lines}`,
    note: lines,
    json: { change: text, number },
    done: `Volume ${volumeNameText(change)} ${done}`,
  });
}

/**
 * @param content the values and salt, unless the change is a deletion
 * @throws ClientError CLIENT_CLUSTER_UNCONFIRMED
 */
export function secretsChange(
  {
    clusterId,
    epoch,
    scopes: { basis: previousTransition },
    manifest,
    unconfirmed,
  }: SettledDeployment,
  change: SecretChange,
  content?: SecretContent,
): Change & { readonly action: { readonly kind: 'secrets' } } {
  const position = { clusterId, epoch, previousTransition };
  const users = usersOf(manifest);
  const isSet = change.action === 'set';
  // The SDK checks this again when it sends the values, but owners must not even sign (I12).
  if (isSet && unconfirmed) throw new ClientError('CLIENT_CLUSTER_UNCONFIRMED');
  const rows = change.secrets.map(({ name, version }) => {
    const workloads = users.get(name)?.join(', ') ?? 'no workload';
    return `  ${change.action.padEnd(12)}${name} v${version}, used by ${workloads}\n`;
  });
  const effect =
    '  effect      Running pods lose the files, and new pods do not start without them.\n';
  const lines = rows.join('') + (isSet ? '' : effect);
  const action = { kind: 'secrets', change, content } as const;
  const common = changeOf(position, secretChangeBytes({ ...position, change }), {
    action,
    summary: `Approval of a change of imported secrets.\n${numberedText(position)}${lines}`,
    note: lines,
    json: { change: secretChangeText(change), secrets: change.secrets.map((one) => ({ ...one })) },
    done: `${isSet ? 'Stored' : 'Deleted'} ${describeVersions(change.secrets)}`,
  });
  return { ...common, action, ...(isSet && { approveWith: ' with the value and --salt-file' }) };
}

/** @throws ClientError CLIENT_CLUSTER_UNCONFIRMED */
export function readChange(deployment: SettledDeployment, action: ReadAction): Change {
  if (deployment.unconfirmed) throw new ClientError('CLIENT_CLUSTER_UNCONFIRMED');
  const { clusterId, epoch, scopes, manifest } = deployment;
  const position = { clusterId, epoch, previousTransition: scopes.basis };
  const owner = manifest.owners.find(({ fingerprint }) => fingerprint === action.reader);
  const rows = action.values.map(({ name, digest }) => {
    const which = digest === undefined ? 'current value' : `stored value ${digest.slice(0, 8)}`;
    return `  read        ${name}, ${which}\n`;
  });
  const done = `${owner?.name ?? action.reader} can read the values for ${READ_GRANT_HOURS} hours`;
  const lines = `${rows.join('')}  effect      ${done}.\n`;
  const content = READ_CHANGE.signedBytes(action, { ...position, slots: [] }, nodeCrypto);
  return changeOf(position, content, {
    action,
    summary: `Approval to read secret values.\n${numberedText(position)}${lines}`,
    note: lines,
    json: { change: READ_CHANGE.summary(action, nodeCrypto) },
    done,
  });
}

export function purgeChange(deployment: SettledDeployment, items: readonly UnusedItem[]): Change {
  const { clusterId, epoch, transitionHash: previousTransition } = deployment;
  const position = { clusterId, epoch, previousTransition };
  const action = { kind: 'purge', items } as const;
  const lines =
    items.map((item) => `  delete      ${itemText(item)}\n`).join('') +
    '  effect      The values, and the data that the keys encrypt, are lost for good.\n' +
    (items.some(({ kind }) => kind === 'transit-key')
      ? '              Save a backup after the next transit key is created.\n'
      : '');
  const content = PURGE_CHANGE.signedBytes(action, { ...position, slots: [] }, nodeCrypto);
  return changeOf(position, content, {
    action,
    summary: `Approval to delete unused data.\n${numberedText(position)}${lines}`,
    note: lines,
    json: { change: PURGE_CHANGE.summary(action, nodeCrypto) },
    done: `Deleted items: ${items.length}`,
  });
}

function changeOf(
  { clusterId, previousTransition }: HistoryPosition,
  content: Uint8Array,
  what: Pick<Change, 'action' | 'summary' | 'note' | 'json' | 'done'>,
): Change {
  const proposal = toHex(nodeCrypto.hash('sha256', content)) as Sha256Hex;
  const { role } = changeTypeOf(what.action.kind);
  return { clusterId, previousTransition, role, content, proposal, ...what };
}

function positionText({ clusterId, previousTransition }: HistoryPosition): string {
  return `  cluster     ${clusterId}\n  builds on   ${previousTransition}\n`;
}

function numberedText(position: Omit<NumberedPosition, 'number'>): string {
  return `${positionText(position)}  epoch       ${position.epoch}\n`;
}
