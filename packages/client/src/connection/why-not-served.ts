/**
 * Explains why a Coordinator cannot serve a workload yet. The channel's verdict gives no reason, so
 * this reads the Coordinator's status, which any client may request.
 */
import { GetStatusResponse_Phase, UserService } from '@witan/protocol';
import {
  connectAttested,
  TransportError,
  RemoteError,
  type ConnectOptions,
} from '@witan/transport';
import { ClientError } from '../errors.ts';
import { plainText } from '../wire.ts';

const TEXT_CHARS_MAX = 300;

/**
 * @param refused the CLIENT_NOT_SERVED error from the channel
 * @param connecting options to reach the same Coordinator as a client without evidence
 * @returns the error with the reason added, or unchanged if the status is unavailable
 */
export async function whyNotServed<Claims>(
  refused: ClientError,
  connecting: Promise<ConnectOptions<Claims>>,
): Promise<ClientError> {
  try {
    const connect = await connecting;
    const connection = await connectAttested(connect);
    try {
      const { timeoutMs } = connect;
      const status = await connection.unary(UserService.method.getStatus, {}, { timeoutMs });
      const { endpoint = '' } = refused.fields;
      if (status.phase === GetStatusResponse_Phase.FOUNDED) {
        return new ClientError('CLIENT_NO_MANIFEST', { endpoint }, refused);
      }
      const explanation = plainText(status.explanation, TEXT_CHARS_MAX);
      const fields = { endpoint, phase: phaseOf(status.phase), explanation };
      return new ClientError('CLIENT_NOT_SERVED', fields, refused);
    } finally {
      connection.close();
    }
  } catch (error) {
    if (error instanceof TransportError || error instanceof RemoteError) return refused;
    throw error;
  }
}

/** The lifecycle phase of a replica. */
export type ReplicaPhase =
  'unknown' | 'discovering' | 'founded' | 'joining' | 'serving' | 'sealed' | 'removed';

const PHASES: Readonly<Record<GetStatusResponse_Phase, ReplicaPhase>> = {
  [GetStatusResponse_Phase.UNSPECIFIED]: 'unknown',
  [GetStatusResponse_Phase.DISCOVERING]: 'discovering',
  [GetStatusResponse_Phase.FOUNDED]: 'founded',
  [GetStatusResponse_Phase.JOINING]: 'joining',
  [GetStatusResponse_Phase.SERVING]: 'serving',
  [GetStatusResponse_Phase.SEALED]: 'sealed',
  [GetStatusResponse_Phase.REMOVED]: 'removed',
};

/** A phase as this package names it. */
export function phaseOf(phase: GetStatusResponse_Phase): ReplicaPhase {
  return PHASES[phase] ?? 'unknown';
}
