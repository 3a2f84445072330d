/** Attested TLS and gRPC over it. See README.md for the exchange. */
export { approvalMessage, approveMessage, withdrawMessage } from './approval-messages.ts';
export type {
  AttestedPeer,
  ChannelIdentity,
  ChannelProver,
  ChannelVerifier,
  CloseReason,
  ProvingRole,
  Role,
  Verification,
  VerificationRequest,
} from './channel.ts';
export {
  connectAttested,
  type AttestedConnection,
  type ConnectOptions,
  type StreamingMethod,
} from './client/client.ts';
export type { CallOptions, ResponseStream } from './client/calls.ts';
export {
  RemoteError,
  TransportError,
  type CallErrorDetail,
  type GrpcStatus,
  type TransportErrorCode,
} from './errors.ts';
export { PublicError } from './server/public-error.ts';
export type { OnTransportEvent, TransportEvent } from './events.ts';
export {
  SERVER_LIMITS,
  clientLimits,
  type ClientLimits,
  type ConnectionLimits,
  type ServerLimits,
} from './limits.ts';
export {
  channelReportData,
  standaloneReportData,
  type ChannelReportDataParts,
  type Direction,
} from './handshake/report-data.ts';
export { resolveAddress } from './client/address.ts';
export {
  createAttestedServer,
  type AttestedServer,
  type AttestedServerOptions,
  type ListenAddress,
  type ServerConnection,
} from './server/server.ts';
export {
  serviceRegistration,
  type CallContext,
  type Handler,
  type Handlers,
  type ServiceRegistration,
} from './server/services.ts';
export { isPacked, packManifest, unpackManifest } from './manifest-wire.ts';
export { callerOf, chooseEvicted, networkOf, type Caller } from './server/fair-share.ts';
export { MemoryBudget, type Account } from './server/memory-budget.ts';
export { serveWithoutPipelining } from './pipelining.ts';
export { meterCalls } from './server/call-meter.ts';
export { ConcurrencyLimiter } from './admission/concurrency-limiter.ts';
export { RetrySchedule } from './admission/retry-schedule.ts';
export { RETRY_AFTER_MS_MAX } from './admission/admission.ts';
export { parseAddress } from './client/address.ts';
