/**
 * Write requests from users and workloads. An operation is a command without the fields that the
 * leader adds. Followers forward it to the leader unchanged.
 */
import type { PeerIdentity } from '@witan/replica';
import type {
  CommandResult,
  IssueCertificateCommand,
  PlainCommand,
  RotateCommand,
  SetManifestCommand,
} from '@witan/state-machine';
import type { ApproveOperation } from './approve.ts';

type WithoutTime<Command> = Command extends unknown ? Omit<Command, 'timeMs'> : never;

export type PlainOperation = WithoutTime<PlainCommand>;

export type Operation =
  | PlainOperation
  | ApproveOperation
  | Pick<
      SetManifestCommand,
      'kind' | 'requestKey' | 'manifest' | 'attachments' | 'previousTransition' | 'approvals'
    >
  | Omit<RotateCommand, 'timeMs' | 'certificates' | 'seed'>
  | (Omit<
      IssueCertificateCommand,
      'kind' | 'serial' | 'notBeforeMs' | 'notAfterMs' | 'recorded'
    > & {
      readonly kind: 'issue';
      /** The measurement in the evidence, as hex. */
      readonly measurement: string;
    });

/** The result of a forwarded write. */
export type Forwarded =
  | ({ readonly kind: 'done' } & Written)
  | { readonly kind: 'not-leader'; readonly leader?: PeerIdentity }
  | { readonly kind: 'failed'; readonly code: string };

/** A write that was applied. */
export interface Written {
  /** Its log index. */
  readonly index: number;
  readonly result: CommandResult;
}
