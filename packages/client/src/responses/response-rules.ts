/**
 * How each response is tied to the cluster's state. The rule follows from the service definition,
 * so a new call is checked without an entry here.
 */
import type { DescMethod, DescMessage } from '@bufbuild/protobuf';
import type { RootLink, SignedHighWaterMark } from '@witan/protocol';

/**
 * `marked`: the response must carry a high-water mark. `unmarked`: if it has none, the same replica
 * is asked for one afterwards. `stateless`: only its cluster id is checked.
 */
export type ResponseRule = 'marked' | 'unmarked' | 'stateless';

/** By name, so that pods do not contain the descriptors of the owners' services. */
const EXCEPTIONS: ReadonlyMap<string, ResponseRule> = new Map<string, ResponseRule>([
  // These must work without a quorum, and return nothing from the replicated state.
  ['ClusterService.CanStop', 'stateless'],
  ['ClusterService.StepDown', 'stateless'],
  ['RecoveryService.GetRecovery', 'stateless'],
  ['RecoveryService.SubmitShare', 'stateless'],
  ['BackupService.RestoreBackup', 'stateless'],
  // The response is empty. The state is checked before the report is sent.
  ['CallReportService.ReportCalls', 'stateless'],
  // These have no mark before the first manifest, or from older Coordinators.
  ['ApprovalService.GetProposals', 'unmarked'],
  ['RotationService.GetRotations', 'unmarked'],
]);

/** The fields that identify a cluster and its state. All responses use the same names. */
export interface StateFields {
  readonly clusterId?: Uint8Array;
  readonly rootCertificate?: Uint8Array;
  readonly rootLinks?: readonly RootLink[];
  readonly trust?: { readonly rootLinks: readonly RootLink[] };
  readonly historyPublicKey?: Uint8Array;
  readonly highWaterMark?: SignedHighWaterMark | undefined;
  /** False in a status that no quorum has confirmed. */
  readonly highWaterMarkConfirmed?: boolean;
  readonly generation?: bigint;
}

/** The rule for a method's responses. */
export function ruleOf(method: DescMethod): ResponseRule {
  const isMarked = hasMark(method.output) || holderOf(method) !== undefined;
  return (
    EXCEPTIONS.get(`${method.parent.name}.${method.name}`) ?? (isMarked ? 'marked' : 'unmarked')
  );
}

/** The part of a response that has the mark; the response itself if that part is absent. */
export function stateFieldsOf(method: DescMethod, response: object): StateFields {
  const holder = holderOf(method);
  const parts = response as Readonly<Record<string, StateFields | undefined>>;
  return (holder === undefined ? undefined : parts[holder]) ?? response;
}

/** The name of the field in which the mark is nested, if it is. */
function holderOf({ output }: DescMethod): string | undefined {
  return output.fields.find((field) => field.fieldKind === 'message' && hasMark(field.message))
    ?.localName;
}

function hasMark({ fields }: DescMessage): boolean {
  return fields.some(({ localName }) => localName === 'highWaterMark');
}
