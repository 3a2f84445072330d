/**
 * The wire format of operations that a follower forwards to the leader. Released operations keep
 * their protobuf messages, which older leaders expect. Any other travels as a canonical command.
 */
import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { fromHex, generation, sha256Hex, slotName, toHex, unixMillis } from '@witan/core';
import {
  APPROVAL_BYTES_MAX,
  APPROVALS_MAX,
  changeTypeOf,
  decodeAttachments,
  encodeAttachments,
  ManifestError,
  ROTATION_CHANGE,
  SLOTS_CHANGE,
  type Approval,
  type ChangeMessage,
  type ProposedAction,
} from '@witan/manifest';
import {
  ExecuteRequestSchema,
  type Approval as WireApproval,
  type ApproveRequest,
  type ExecuteRequest,
  type IssueOperation,
  type RotateRequest,
  type WithdrawRequest,
} from '@witan/protocol';
import {
  decodeCommand,
  encodeCommand,
  isPlain,
  requestKey,
  type ApprovedRequest,
  type PodInstance,
} from '@witan/state-machine';
import { approveMessage, withdrawMessage } from '@witan/transport';
import { operationFor, type ApproveOperation } from '../commands/approve.ts';
import type { Operation, PlainOperation } from '../commands/operations.ts';
import { approvalFromWire, approvalToWire, malformed, toNumber } from './wire.ts';

type ApprovedMessage = Pick<RotateRequest, keyof ApprovedRequest>;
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
      const attachments = encodeAttachments(operation.attachments);
      return {
        case: 'setManifest',
        value: { ...approvedToWire(operation), manifest, attachments },
      };
    }
    case 'rotate': {
      const own = ROTATION_CHANGE.toMessage(operation);
      return { case: 'rotate', value: { ...approvedToWire(operation), ...own } };
    }
    case 'change-slots': {
      const own = SLOTS_CHANGE.toMessage(operation);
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
          ...(operation.initdata !== undefined && { initdata: operation.initdata }),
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

function approvedToWire(operation: ApprovedRequest) {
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
        ...approvedFromWire(operation.value),
        manifest: operation.value.manifest,
        attachments: decodeAttachments(operation.value.attachments),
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
        initdata: operation.value.initdata,
      };
    case 'changeSlots':
      return changeFromWire(operation.value, { case: 'slots', value: operation.value });
    case 'rotate':
      return changeFromWire(operation.value, { case: 'rotation', value: operation.value });
    case 'approve': {
      const { action, ...rest } = approveFromWire(operation.value);
      const attachments = decodeAttachments(operation.value.attachments);
      return { ...rest, action: action.kind === 'manifest' ? { ...action, attachments } : action };
    }
    case 'withdraw':
      return withdrawFromWire(operation.value);
    case 'command':
      return plainFromWire(operation.value);
    default:
      throw malformed('operation');
  }
}

/** Reads a request with all its approvals. @throws CodedError of the unacceptable field */
export function changeFromWire(wire: ApprovedMessage, change: ChangeMessage): Operation {
  return operationFor(actionFromWire(change), approvedFromWire(wire));
}

/** @throws CodedError of the field that is not acceptable */
export function approvedFromWire(wire: ApprovedMessage): ApprovedRequest {
  return {
    requestKey: requestKey(wire.requestKey),
    previousTransition: sha256Hex(toHex(wire.previousTransition)),
    approvals: wire.approvals.slice(0, APPROVALS_MAX).map(oneApproval),
  };
}

function instanceFromWire({ ordinal, volumeTokenSha256 }: IssueOperation): PodInstance | undefined {
  if (ordinal === undefined) return undefined;
  const token = toHex(volumeTokenSha256);
  return { ordinal, tokenSha256: token === '' ? undefined : sha256Hex(token) };
}

/** Leaves the attachments out. @throws CodedError of the field that is not acceptable */
export function approveFromWire(wire: ApproveRequest): ApproveOperation {
  return {
    kind: 'approve',
    requestKey: requestKey(wire.requestKey),
    previousTransition: sha256Hex(toHex(wire.previousTransition)),
    action: actionFromWire(wire.action?.action),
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

function actionFromWire(wire: ChangeMessage | { case: undefined } | undefined): ProposedAction {
  if (wire?.case === undefined) throw malformed('action');
  return changeTypeOf(wire.case).fromMessage(wire.value, { toNumber, malformed });
}

/** @throws CodedError if it is missing or malformed */
export function oneApproval(wire: WireApproval | undefined): Approval {
  if (wire === undefined) throw malformed('approval');
  const { byteLength: found } = wire.signature;
  if (found > APPROVAL_BYTES_MAX) {
    const fields = { path: 'approval', expected: APPROVAL_BYTES_MAX, found };
    throw new ManifestError('APPROVAL_MALFORMED', fields);
  }
  return approvalFromWire(wire);
}
