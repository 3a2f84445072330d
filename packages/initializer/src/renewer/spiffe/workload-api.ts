/**
 * The SPIFFE Workload API: streams the pod's certificate, key and trust bundle over a socket, with
 * an update after each change, and serves JWT-SVIDs. As with the files, access is controlled by
 * file permissions alone.
 */
import type { Http2Session } from 'node:http2';
import type { Socket } from 'node:net';
import {
  Server,
  ServerCredentials,
  status as Status,
  type handleUnaryCall,
  type Metadata,
  type ServerWritableStream,
  type ServiceDefinition,
  type UntypedHandleCall,
} from '@grpc/grpc-js';
import {
  create,
  toBinary,
  type DescMessage,
  type DescMethod,
  type MessageInitShape,
} from '@bufbuild/protobuf';
import {
  JWTBundlesResponseSchema,
  SpiffeWorkloadAPI,
  X509BundlesResponseSchema,
  X509SVIDResponseSchema,
} from '@witan/protocol';
import { meterCalls, type Account } from '@witan/transport';
import { BUFFERS } from '../../shared/buffers.ts';
import type { Identity } from '../../shared/identity.ts';
import { isValidAt } from '../rule.ts';
import { JwtProfile, type AskCoordinator, type Refusal } from './jwt-profile.ts';

/** Required metadata key. It guards against server-side request forgery. */
const CALLER_KEY = 'workload.spiffe.io';
/** Larger requests fail with RESOURCE_EXHAUSTED. */
const REQUEST_BYTES_MAX = 65_536;

type Stream = ServerWritableStream<Buffer, Buffer>;
type Encode = (identity: Identity) => Buffer;
type Profile = 'x509' | 'jwt';

/** Answers calls on the connections that it is given. */
export class WorkloadApi {
  readonly #accounts = new WeakMap<Http2Session, Account>();
  readonly #server = new Server({
    interceptors: [
      meterCalls((session) => this.#accountOf(session), { messageBytesMax: REQUEST_BYTES_MAX }),
    ],
    'grpc.enable_channelz': 0,
  });
  readonly #injector: ReturnType<Server['createConnectionInjector']>;
  readonly #subscribers = new Set<() => void>();
  readonly #tokens: JwtProfile;
  #identity: Identity | undefined;

  constructor(askCoordinator: AskCoordinator) {
    const tokens = new JwtProfile(askCoordinator, () => this.#identity);
    this.#tokens = tokens;
    const implementation: Record<keyof typeof SpiffeWorkloadAPI.method, UntypedHandleCall> = {
      fetchX509SVID: (call: Stream) => this.#serve(call, 'x509', svidResponse),
      fetchX509Bundles: (call: Stream) => this.#serve(call, 'x509', bundlesResponse),
      fetchJWTBundles: (call: Stream) => this.#serve(call, 'jwt', tokenBundlesResponse),
      fetchJWTSVID: this.#unary((request, identity) => tokens.fetch(request, identity)),
      validateJWTSVID: this.#unary((request) => tokens.validate(request)),
    };
    const methods = SpiffeWorkloadAPI.methods.map((method) => [method.localName, wireOf(method)]);
    this.#server.addService(Object.fromEntries(methods) as ServiceDefinition, implementation);
    this.#injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure());
  }

  accept(socket: Socket): void {
    socket.on('error', () => undefined);
    this.#injector.injectConnection(socket);
  }

  /** Sends an identity to all current and future subscribers. */
  publish(identity: Identity): void {
    this.#identity = identity;
    this.discardTokens();
    for (const send of this.#subscribers) send();
  }

  /** Empties the token cache, so that a Coordinator decides on the next request. */
  discardTokens(): void {
    this.#tokens.cache.clear();
  }

  close(): void {
    this.#server.forceShutdown();
  }

  #accountOf(session: Http2Session): Account {
    const known = this.#accounts.get(session);
    if (known !== undefined) return known;
    const account = BUFFERS.open({
      caller: ['Workload API clients'],
      evict: () => session.destroy(),
    });
    this.#accounts.set(session, account);
    session.once('close', () => account.close());
    return account;
  }

  #serve(call: Stream, profile: Profile, encode: Encode): void {
    const admitted = this.#admit(call.metadata, profile);
    if ('code' in admitted) {
      call.emit('error', admitted);
      return;
    }
    // A slow reader gets only the newest state, not every update that it missed.
    let isFull = false;
    let isBehind = false;
    let sent: Buffer | undefined;
    const send = (): void => {
      isBehind = isFull;
      if (isFull || this.#identity === undefined) return;
      const message = encode(this.#identity);
      if (sent?.equals(message) === true) return;
      sent = message;
      isFull = !call.write(message);
    };
    call.on('drain', () => {
      isFull = false;
      if (isBehind) send();
    });
    for (const event of ['cancelled', 'close', 'error']) {
      call.on(event, () => this.#subscribers.delete(send));
    }
    this.#subscribers.add(send);
    send();
  }

  #unary(
    handle: (request: Buffer, identity: Identity) => Promise<Uint8Array | Refusal>,
  ): handleUnaryCall<Buffer, Buffer> {
    return (call, answer) => {
      const admitted = this.#admit(call.metadata, 'jwt');
      if ('code' in admitted) return answer(admitted);
      void handle(call.request, admitted).then((outcome) =>
        outcome instanceof Uint8Array ? answer(null, Buffer.from(outcome)) : answer(outcome),
      );
    };
  }

  #admit(metadata: Metadata, profile: Profile): Identity | Refusal {
    const refusal = refusalOf(metadata);
    if (refusal !== undefined) return refusal;
    const identity = this.#identity;
    if (identity === undefined || !isValidAt(identity, Date.now())) {
      return { code: Status.UNAVAILABLE, details: 'this pod has no valid certificate; try again' };
    }
    if (profile === 'x509' || identity.tokenKeys !== undefined) return identity;
    const details = 'the Coordinators issue no JWT-SVIDs; upgrade them to 0.2.0 or later';
    return { code: Status.PERMISSION_DENIED, details };
  }
}

function wireOf(method: DescMethod): ServiceDefinition[string] {
  return {
    path: `/${SpiffeWorkloadAPI.typeName}/${method.name}`,
    requestStream: false,
    responseStream: method.methodKind === 'server_streaming',
    requestSerialize: asIs,
    requestDeserialize: asIs,
    responseSerialize: asIs,
    responseDeserialize: asIs,
  };
}

/** Handlers parse their own requests, so that a malformed one fails with INVALID_ARGUMENT. */
function asIs(bytes: Buffer): Buffer {
  return bytes;
}

function refusalOf(metadata: Metadata): Refusal | undefined {
  const values = metadata.get(CALLER_KEY);
  if (values.length === 1 && values[0] === 'true') return undefined;
  const details = `the request has to carry the metadata ${CALLER_KEY}: true`;
  return { code: Status.INVALID_ARGUMENT, details };
}

function svidResponse({ spiffeId, chain, privateKey, ...trust }: Identity): Buffer {
  const { roots, revocationLists } = trust;
  const svid = { spiffeId, x509Svid: chain, x509SvidKey: privateKey, bundle: roots };
  return encoded(X509SVIDResponseSchema, { svids: [svid], crl: [...revocationLists] });
}

function bundlesResponse({ trustDomain, roots, revocationLists }: Identity): Buffer {
  const bundles = { [`spiffe://${trustDomain}`]: roots };
  return encoded(X509BundlesResponseSchema, { crl: [...revocationLists], bundles });
}

function tokenBundlesResponse({ trustDomain, tokenKeys = { keys: [] } }: Identity): Buffer {
  const bundles = { [`spiffe://${trustDomain}`]: Buffer.from(JSON.stringify(tokenKeys)) };
  return encoded(JWTBundlesResponseSchema, { bundles });
}

function encoded<Schema extends DescMessage>(
  schema: Schema,
  message: MessageInitShape<Schema>,
): Buffer {
  return Buffer.from(toBinary(schema, create(schema, message)));
}
