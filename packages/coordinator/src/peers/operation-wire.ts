/**
 * The wire format of operations that a follower forwards to the leader. Released operations keep
 * their protobuf messages, which older leaders expect. Any other travels as a canonical command.
 */
import { create, type MessageInitShape } from '@bufbuild/protobuf';
import {
  byteLengthOf,
  fromHex,
  generation,
  sha256Hex,
  slotName,
  toHex,
  unixMillis,
} from '@witan/core';
import {
  APPROVAL_BYTES_MAX,
  IMPORTED_VALUE_BYTES_MAX,
  ManifestError,
  rotationOfText,
  rotationText,
  SECRET_CHANGE_BYTES_MAX,
  SECRET_SALT_BYTES,
  secretChangeOfText,
  volumeChangeOfText,
  type Approval,
  type SecretChange,
  type SecretContent,
  type VolumeChange,
} from '@witan/manifest';
import {
  ExecuteRequestSchema,
  type Approval as WireApproval,
  type ApproveRequest,
  type ChangeSecretsRequest,
  type ChangeSlotsRequest,
  type ChangeVolumeRequest,
  type ExecuteRequest,
  type IssueOperation,
  type ProposedAction as WireAction,
  type RotateRequest,
  type SecretUpdate,
  type WithdrawRequest,
} from '@witan/protocol';
import {
  decodeCommand,
  encodeCommand,
  isPlain,
  requestKey,
  SLOTS_MAX,
  type PodInstance,
  type SetManifestCommand,
} from '@witan/state-machine';
import { approveMessage, withdrawMessage } from '@witan/transport';
import type { ApproveOperation } from '../commands/approve.ts';
import type { Operation, PlainOperation } from '../commands/operations.ts';
import { approvalFromWire, approvalToWire, malformed, toNumber } from './wire.ts';

type WithdrawOperation = Operation & { readonly kind: 'withdraw' };

export function operationToWire(operation: Operation): ExecuteRequest {
  return create(ExecuteRequestSchema, { operation: messageOf(operation) });
}

function messageOf(
  operation: Operation,
): NonNullable<MessageInitShape<typeof ExecuteRequestSchema>['operation']> {
  switch (operation.kind) {
    case 'approve': {
      const value = approveMessage({ ...operation, requestKey: fromHex(operation.requestKey) });
      return { case: 'approve', value };
    }
    case 'withdraw':
      return { case: 'withdraw', value: withdrawMessage(operation) };
    case 'set-manifest': {
      const { manifest } = operation;
      return { case: 'setManifest', value: { ...approvedToWire(operation), manifest } };
    }
    case 'rotate': {
      const own = { number: BigInt(operation.number), step: rotationText(operation.step) };
      return { case: 'rotate', value: { ...approvedToWire(operation), ...own } };
    }
    case 'change-slots': {
      const own = { number: BigInt(operation.number), slots: [...operation.slots] };
      return { case: 'changeSlots', value: { ...approvedToWire(operation), ...own } };
    }
    case 'issue':
      return {
        case: 'issue',
        value: {
          requestKey: fromHex(operation.requestKey),
          workload: operation.workload,
          spkiSha256: fromHex(operation.spkiSha256),
          evidenceSha256: fromHex(operation.evidenceSha256),
          generation: BigInt(operation.generation),
          servedBy: operation.servedBy,
          measurement: fromHex(operation.measurement),
          ...(operation.instance && {
            ordinal: operation.instance.ordinal,
            volumeTokenSha256: fromHex(operation.instance.tokenSha256 ?? ''),
          }),
        },
      };
    default:
      return { case: 'command', value: plainToWire(operation) };
  }
}

function approvedToWire(
  operation: Pick<SetManifestCommand, 'requestKey' | 'previousTransition' | 'approvals'>,
) {
  return {
    requestKey: fromHex(operation.requestKey),
    previousTransition: fromHex(operation.previousTransition),
    approvals: operation.approvals.map(approvalToWire),
  };
}

/** Encodes the command with time 0. The leader sets the time. */
export function plainToWire(operation: PlainOperation): Uint8Array {
  return encodeCommand({ ...operation, timeMs: unixMillis(0) });
}

/** Rejects commands that need more than a time, so that a follower cannot bypass the leader. */
function plainFromWire(bytes: Uint8Array): PlainOperation {
  const command = decodeCommand(bytes);
  if (!isPlain(command)) throw malformed('command');
  const { timeMs: _ignored, ...operation } = command;
  return operation;
}

/** @throws CodedError of the field that is not acceptable */
export function operationFromWire({ operation }: ExecuteRequest): Operation {
  switch (operation.case) {
    case 'setManifest':
      return {
        kind: 'set-manifest',
        requestKey: requestKey(operation.value.requestKey),
        manifest: operation.value.manifest,
        previousTransition: sha256Hex(toHex(operation.value.previousTransition)),
        approvals: operation.value.approvals.map(approvalFromWire),
      };
    case 'issue':
      return {
        kind: 'issue',
        requestKey: requestKey(operation.value.requestKey),
        workload: operation.value.workload,
        spkiSha256: sha256Hex(toHex(operation.value.spkiSha256)),
        evidenceSha256: sha256Hex(toHex(operation.value.evidenceSha256)),
        generation: generation(toNumber(operation.value.generation)),
        servedBy: slotName(operation.value.servedBy),
        measurement: toHex(operation.value.measurement),
        instance: instanceFromWire(operation.value),
      };
    case 'changeSlots':
      return changeSlotsFromWire(operation.value);
    case 'rotate':
      return rotateFromWire(operation.value);
    case 'approve':
      return approveFromWire(operation.value);
    case 'withdraw':
      return withdrawFromWire(operation.value);
    case 'command':
      return plainFromWire(operation.value);
    default:
      throw malformed('operation');
  }
}

/** @throws CodedError of the field that is not acceptable */
export function changeSlotsFromWire(
  wire: Pick<
    ChangeSlotsRequest,
    'requestKey' | 'previousTransition' | 'number' | 'slots' | 'approvals'
  >,
): Operation & { readonly kind: 'change-slots' } {
  return {
    kind: 'change-slots',
    requestKey: requestKey(wire.requestKey),
    previousTransition: sha256Hex(toHex(wire.previousTransition)),
    number: toNumber(wire.number),
    slots: wire.slots.slice(0, 64).map(slotName),
    approvals: wire.approvals.slice(0, 64).map(approvalFromWire),
  };
}

function instanceFromWire({ ordinal, volumeTokenSha256 }: IssueOperation): PodInstance | undefined {
  if (ordinal === undefined) return undefined;
  const token = toHex(volumeTokenSha256);
  return { ordinal, tokenSha256: token === '' ? undefined : sha256Hex(token) };
}

/** @throws CodedError of the field that is not acceptable */
export function changeVolumeFromWire(wire: ChangeVolumeRequest): Operation {
  return {
    kind: 'change-volume',
    requestKey: requestKey(wire.requestKey),
    previousTransition: sha256Hex(toHex(wire.previousTransition)),
    ...volumeActionFromWire(wire),
    approvals: wire.approvals.slice(0, 64).map(oneApproval),
  };
}

/** @throws CodedError of the field that is not acceptable */
export function changeSecretsFromWire(wire: ChangeSecretsRequest): Operation {
  return {
    kind: 'change-secrets',
    requestKey: requestKey(wire.requestKey),
    previousTransition: sha256Hex(toHex(wire.previousTransition)),
    ...secretUpdateFromWire(wire.update),
    approvals: wire.approvals.slice(0, 64).map(oneApproval),
  };
}

function secretUpdateFromWire(wire: SecretUpdate | undefined): {
  readonly change: SecretChange;
  readonly content: SecretContent | undefined;
} {
  const change = wire && secretChangeOfText(wire.change);
  if (wire === undefined || change === undefined) throw malformed('change');
  const { salt, values } = wire;
  const isSet = change.action === 'set';
  if (salt.byteLength !== (isSet ? SECRET_SALT_BYTES : 0)) throw malformed('salt');
  if (values.length !== (isSet ? change.secrets.length : 0)) throw malformed('values');
  const limit = (path: string, expected: number, found: number): void => {
    if (found > expected) throw new ManifestError('SECRET_TOO_LARGE', { path, expected, found });
  };
  for (const [at, { name }] of change.secrets.entries()) {
    limit(name, IMPORTED_VALUE_BYTES_MAX, values[at]?.byteLength ?? 0);
  }
  limit('values', SECRET_CHANGE_BYTES_MAX, byteLengthOf(values));
  return { change, content: isSet ? { salt, values } : undefined };
}

function volumeActionFromWire(wire: Pick<ChangeVolumeRequest, 'number' | 'change'>): {
  readonly number: number;
  readonly change: VolumeChange;
} {
  const change = volumeChangeOfText(wire.change);
  if (change === undefined) throw malformed('change');
  return { number: toNumber(wire.number), change };
}

/** @throws CodedError of the field that is not acceptable */
export function rotateFromWire(
  wire: Pick<RotateRequest, 'requestKey' | 'previousTransition' | 'number' | 'step' | 'approvals'>,
): Operation & { readonly kind: 'rotate' } {
  const step = rotationOfText(wire.step);
  if (step === undefined) throw malformed('step');
  return {
    kind: 'rotate',
    requestKey: requestKey(wire.requestKey),
    previousTransition: sha256Hex(toHex(wire.previousTransition)),
    number: toNumber(wire.number),
    step,
    approvals: wire.approvals.slice(0, 64).map(approvalFromWire),
  };
}

/** @throws CodedError of the field that is not acceptable */
export function approveFromWire(wire: ApproveRequest): ApproveOperation {
  return {
    kind: 'approve',
    requestKey: requestKey(wire.requestKey),
    previousTransition: sha256Hex(toHex(wire.previousTransition)),
    action: actionFromWire(wire.action),
    approval: oneApproval(wire.approval),
  };
}

/** @throws CodedError of the field that is not acceptable */
export function withdrawFromWire(wire: WithdrawRequest): WithdrawOperation {
  return {
    kind: 'withdraw',
    proposal: sha256Hex(toHex(wire.proposal)),
    revocation: oneApproval(wire.revocation),
  };
}

function actionFromWire(wire: WireAction | undefined): ApproveOperation['action'] {
  switch (wire?.action.case) {
    case 'manifest':
      return { kind: 'manifest', manifest: wire.action.value };
    case 'slots': {
      const { number, slots } = wire.action.value;
      const names = slots.slice(0, SLOTS_MAX).map(slotName);
      return { kind: 'slots', number: toNumber(number), slots: names };
    }
    case 'rotation': {
      const { number, step: text } = wire.action.value;
      const step = rotationOfText(text);
      if (step === undefined) throw malformed('step');
      return { kind: 'rotation', number: toNumber(number), step };
    }
    case 'volume':
      return { kind: 'volume', ...volumeActionFromWire(wire.action.value) };
    case 'secrets':
      return { kind: 'secrets', ...secretUpdateFromWire(wire.action.value) };
    default:
      throw malformed('action');
  }
}

function oneApproval(wire: WireApproval | undefined): Approval {
  if (wire === undefined) throw malformed('approval');
  const { byteLength: found } = wire.signature;
  if (found > APPROVAL_BYTES_MAX) {
    const fields = { path: 'approval', expected: APPROVAL_BYTES_MAX, found };
    throw new ManifestError('APPROVAL_MALFORMED', fields);
  }
  return approvalFromWire(wire);
}
