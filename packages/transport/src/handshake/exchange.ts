/**
 * The attestation exchange. It runs on the TLS socket after the handshake and before any
 * application data (see the diagram in README.md). It assumes only a completed TLS handshake and
 * leaves appraisal of evidence to the verifier.
 *
 * When `exchange` resolves, both ends have accepted each other and all writes have completed. The
 * caller releases the socket when it hands it over.
 */
import { randomBytes } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import { bytesEqual, concatBytes, describeError, utf8, type Clock } from '@witan/core';
import type {
  ChannelIdentity,
  ChannelProver,
  ChannelVerifier,
  ProvingRole,
  Role,
  VerificationRequest,
} from '../channel.ts';
import { TransportError, throwIfBroken } from '../errors.ts';
import { refuseWeakSession } from './danger-tls.ts';
import { VERDICT_FRAME_BYTES, encodeFrame, type Frame } from './frames.ts';
import { refusalOf, type FrameSocket } from './frame-socket.ts';
import { NONCE_BYTES, decodeHello, encodeHello, type Hello } from './hello.ts';
import { peerSpki } from './peer-key.ts';
import { channelReportData, sha256, type Direction } from './report-data.ts';
import { encodeVerdict } from './verdict.ts';

// RFC 5705 section 4: labels without registration begin with EXPERIMENTAL.
const EVIDENCE_EXPORTER = 'EXPERIMENTAL-witan-attested-channel-v1';
const BINDING_EXPORTER = 'EXPERIMENTAL-witan-channel-binding-v1';
const BINDING_LABEL = utf8('witan/v1/channel-binding\0');
const EXPORTER_BYTES = 32;

/** This endpoint's inputs to the exchange. */
export interface ExchangeParty<Claims> {
  readonly side: 'client' | 'server';
  readonly role: Role;
  readonly identity: ChannelIdentity;
  /** Clock for verdict expiry. */
  readonly clock: Clock;
  /** Absent only for role client. */
  readonly prover: ChannelProver | undefined;
  readonly clusterId: Uint8Array | undefined;
  /** For the verifier's request. */
  readonly caller?: string;
  /** Evidence types to announce. */
  readonly verifiableTypes: readonly string[];
  /** @throws TransportError ROLE_REFUSED */
  readonly admit: (role: Role) => Admission<Claims>;
  /** Called once both HELLOs have been exchanged. */
  readonly onGreeted?: () => void;
  /** Runs the expensive phase under the concurrency limit of the peer's role. Default: no limit. */
  readonly inTurn?: <Value>(role: Role, work: () => Promise<Value>) => Promise<Value>;
}

/** Admission rule for a peer's role. */
export type Admission<Claims> =
  | {
      readonly kind: 'must-prove';
      readonly role: ProvingRole;
      readonly verifier: ChannelVerifier<Claims>;
    }
  | { readonly kind: 'without-evidence' };

/** A verifier's result with its request, stored for reverification. */
export interface StoredVerification<Claims> {
  readonly verifier: ChannelVerifier<Claims>;
  readonly request: VerificationRequest;
  readonly claims: Claims;
  readonly validUntilMs: number;
}

/** Result of a successful exchange. */
export interface ExchangeResult<Claims> {
  readonly role: Role;
  readonly spkiDer: Uint8Array;
  readonly clusterId: Uint8Array | undefined;
  readonly verifiableTypes?: readonly string[];
  readonly channelBinding: Uint8Array;
  /** Absent for role client. */
  readonly judged: StoredVerification<Claims> | undefined;
}

/** Both HELLOs and the values derived from them. */
interface Session {
  readonly own: Hello;
  readonly ownFrame: Frame;
  readonly peer: Hello;
  readonly peerSpkiDer: Uint8Array;
  readonly ownSpkiSha256: Uint8Array;
  readonly peerSpkiSha256: Uint8Array;
  readonly exporter: Uint8Array;
  readonly binding: Uint8Array;
}

/**
 * Runs the exchange on a socket whose TLS handshake is complete.
 *
 * @throws TransportError on any failure; the caller closes the socket with it
 */
export async function exchange<Claims>(
  socket: TLSSocket,
  frames: FrameSocket,
  party: ExchangeParty<Claims>,
): Promise<ExchangeResult<Claims>> {
  refuseWeakSession(socket);
  const peerSpkiDer = peerSpki(socket);
  if (bytesEqual(peerSpkiDer, party.identity.spkiDer)) {
    throw new TransportError('PEER_IS_SELF');
  }
  const session = await greet(socket, frames, party, peerSpkiDer);
  const admission = party.admit(session.peer.role);
  if (party.side === 'server') await frames.write(session.ownFrame);
  party.onGreeted?.();
  const received =
    admission.kind === 'must-prove' ? expectFrame(frames, 'evidence') : Promise.resolve(undefined);
  const rest = (): Promise<ExchangeResult<Claims>> =>
    proveAndVerify(frames, party, session, admission, received);
  if (party.inTurn === undefined) return await rest();
  // Wait for the evidence before queueing, so that a silent peer cannot occupy the limiter.
  await received;
  return await frames.guard(party.inTurn(session.peer.role, rest));
}

/** The expensive phase: generates our evidence, verifies the peer's, and exchanges verdicts. */
async function proveAndVerify<Claims>(
  frames: FrameSocket,
  party: ExchangeParty<Claims>,
  session: Session,
  admission: Admission<Claims>,
  received: Promise<Frame | undefined>,
): Promise<ExchangeResult<Claims>> {
  const proving = prove(frames, party, session);
  // A prover failure must end the wait for the peer's evidence. This also marks a late one handled.
  proving.catch((error: unknown) => frames.fail(asTransportError(error)));
  const evidence = (await received)?.payload;
  const judged =
    admission.kind === 'must-prove' && evidence !== undefined
      ? await judge(frames, party, session, admission.verifier, evidence)
      : undefined;
  await proving;
  if (frames.pendingBytes() > VERDICT_FRAME_BYTES) {
    throw new TransportError('APPLICATION_DATA_EARLY');
  }
  await frames.write({ type: 'verdict', payload: encodeVerdict('accepted') });
  await expectFrame(frames, 'verdict');
  return {
    role: session.peer.role,
    spkiDer: session.peerSpkiDer,
    clusterId: session.peer.clusterId,
    verifiableTypes: session.peer.evidenceTypes,
    channelBinding: session.binding,
    judged,
  };
}

/** Exchanges HELLOs; the server has read the client's before it sends its own. */
async function greet<Claims>(
  socket: TLSSocket,
  frames: FrameSocket,
  party: ExchangeParty<Claims>,
  peerSpkiDer: Uint8Array,
): Promise<Session> {
  const own: Hello = {
    role: party.role,
    nonce: Uint8Array.from(randomBytes(NONCE_BYTES)),
    clusterId: party.clusterId,
    evidenceTypes: party.verifiableTypes,
  };
  const ownFrame: Frame = { type: 'hello', payload: encodeHello(own) };
  if (party.side === 'client') await frames.write(ownFrame);
  const peerFrame = await expectFrame(frames, 'hello');
  const peer = decodeHello(peerFrame.payload);
  const inOrder = party.side === 'client' ? [ownFrame, peerFrame] : [peerFrame, ownFrame];
  const context = Buffer.from(sha256(...inOrder.map(encodeFrame)));
  const exporter = socket.exportKeyingMaterial(EXPORTER_BYTES, EVIDENCE_EXPORTER, context);
  const forBinding = socket.exportKeyingMaterial(EXPORTER_BYTES, BINDING_EXPORTER, context);
  const ownSpkiSha256 = sha256(party.identity.spkiDer);
  const peerSpkiSha256 = sha256(peerSpkiDer);
  const keys = [ownSpkiSha256, peerSpkiSha256];
  if (party.side === 'server') keys.reverse();
  // The exporter does not cover the client's certificate (RFC 8446 section 7.5), so both keys are
  // hashed in, the client's first.
  const binding = sha256(concatBytes(BINDING_LABEL, forBinding, ...keys));
  return {
    own,
    ownFrame,
    peer,
    peerSpkiDer,
    ownSpkiSha256,
    peerSpkiSha256,
    exporter: Uint8Array.from(exporter),
    binding,
  };
}

/** Generates and sends this endpoint's evidence, if its role requires any. */
async function prove<Claims>(
  frames: FrameSocket,
  party: ExchangeParty<Claims>,
  session: Session,
): Promise<void> {
  const prover = party.prover;
  if (prover === undefined) return;
  const accepted = session.peer.evidenceTypes;
  if (accepted.length > 0 && !prover.evidenceTypes.some((type) => accepted.includes(type))) {
    throw new TransportError('EVIDENCE_TYPE_UNACCEPTED', {
      expected: accepted,
      found: prover.evidenceTypes,
    });
  }
  const reportData = channelReportData({
    proverRole: party.role,
    direction: directionOf(party.side),
    exporter: session.exporter,
    proverSpkiSha256: session.ownSpkiSha256,
    verifierSpkiSha256: session.peerSpkiSha256,
    verifierNonce: session.peer.nonce,
  });
  let evidence: Uint8Array;
  try {
    evidence = await frames.guard(prover.prove(reportData, frames.signal, session.peer));
  } catch (cause) {
    throwIfBroken(cause);
    if (cause instanceof TransportError) throw cause;
    throw new TransportError('EVIDENCE_UNAVAILABLE', 'evidence could not be generated', {}, cause);
  }
  if (evidence.byteLength > frames.limits.evidenceBytesMax) {
    throw new TransportError('EVIDENCE_UNAVAILABLE', 'evidence exceeds the size limit', {
      expected: frames.limits.evidenceBytesMax,
      found: evidence.byteLength,
    });
  }
  await frames.write({ type: 'evidence', payload: evidence });
}

/** Verifies the peer's evidence. */
async function judge<Claims>(
  frames: FrameSocket,
  party: ExchangeParty<Claims>,
  session: Session,
  verifier: ChannelVerifier<Claims>,
  evidence: Uint8Array,
): Promise<StoredVerification<Claims>> {
  const expectedReportData = channelReportData({
    proverRole: session.peer.role,
    direction: directionOf(party.side === 'client' ? 'server' : 'client'),
    exporter: session.exporter,
    proverSpkiSha256: session.peerSpkiSha256,
    verifierSpkiSha256: session.ownSpkiSha256,
    verifierNonce: session.own.nonce,
  });
  const request: VerificationRequest = {
    evidence,
    expectedReportData,
    role: session.peer.role,
    spkiDer: session.peerSpkiDer,
    ...(party.caller !== undefined && { caller: party.caller }),
    ...(session.peer.clusterId === undefined ? {} : { clusterId: session.peer.clusterId }),
  };
  const verification = await frames.guard(askVerifier(verifier, party.clock, request));
  return { verifier, request, ...verification };
}

/**
 * Calls a verifier and turns every result but an unexpired acceptance into a typed error (I10).
 *
 * @throws TransportError EVIDENCE_REFUSED, VERIFIER_FAILED, VERIFIER_NOT_READY
 */
export async function askVerifier<Claims>(
  verifier: ChannelVerifier<Claims>,
  clock: Clock,
  request: VerificationRequest,
): Promise<{ readonly claims: Claims; readonly validUntilMs: number }> {
  let answer: Awaited<ReturnType<ChannelVerifier<Claims>['verify']>>;
  try {
    answer = await verifier.verify(request);
  } catch (cause) {
    throwIfBroken(cause);
    throw new TransportError('VERIFIER_FAILED', {}, cause);
  }
  if (!answer.ok && answer.notYet === true) throw notReady(answer.code, answer.detail);
  if (!answer.ok) throw refused(answer.code, answer.detail);
  if (!(answer.validUntilMs > clock.now())) throw refused('EXPIRED', 'verdict is not valid now');
  return { claims: answer.claims, validUntilMs: answer.validUntilMs };
}

/** Reverifies a peer against the current policy. @throws TransportError as `askVerifier` does */
export async function reverifyPeer<Claims>(
  result: ExchangeResult<Claims>,
  clock: Clock,
): Promise<ExchangeResult<Claims>> {
  const { judged } = result;
  if (judged === undefined) return result;
  const verdict = await askVerifier(judged.verifier, clock, judged.request);
  return { ...result, judged: { ...judged, ...verdict } };
}

function notReady(verifierCode: string, detail: string): TransportError {
  const fields = { verifierCode, detail };
  return new TransportError('VERIFIER_NOT_READY', fields);
}

function refused(verifierCode: string, detail: string): TransportError {
  return new TransportError('EVIDENCE_REFUSED', 'evidence of the peer was refused', {
    verifierCode,
    detail,
  });
}

/** Reads the next frame, which must have the given type. A rejection may arrive instead. */
async function expectFrame(frames: FrameSocket, type: Frame['type']): Promise<Frame> {
  const frame = await frames.read();
  if (frame.type === 'verdict') {
    const refusal = refusalOf(frame);
    if (refusal !== undefined) throw refusal;
  }
  if (frame.type !== type) {
    throw new TransportError('FRAME_UNEXPECTED', {
      expected: type,
      found: frame.type,
    });
  }
  return frame;
}

function directionOf(prover: 'client' | 'server'): Direction {
  return prover === 'client' ? 'client-proves' : 'server-proves';
}

/** Wraps a foreign error, keeping the cause for the log. @throws InvariantViolation unchanged */
export function asTransportError(error: unknown): TransportError {
  if (error instanceof TransportError) return error;
  throwIfBroken(error);
  const detail = describeError(error).slice(0, 200);
  return new TransportError('PEER_CLOSED', 'connection broke', { detail }, error);
}
