/**
 * Attested connections without sockets or TLS. The host decides where each address leads. The
 * product's own verifiers judge real simulated evidence, at the start and whenever the product asks
 * for it. Report data is constant, so that each build signs its evidence once.
 */
import { createHash } from 'node:crypto';
import type { DescMethod } from '@bufbuild/protobuf';
import {
  TransportError,
  type AttestedConnection,
  type AttestedPeer,
  type AttestedServer,
  type AttestedServerOptions,
  type ChannelVerifier,
  type CloseReason,
  type ConnectOptions,
} from '@witan/transport';
import { firstOf, startCall, type Carry, type Wire } from './calls.ts';
import { currentActor, runAs, type Actor, type Time } from './time.ts';

/** What the host decides about the network, and who watches it. */
export interface NetworkOptions {
  readonly time: Time;
  readonly route: (from: Actor, address: string) => Actor | undefined;
  readonly latencyMs: () => number;
  readonly onBytes: (from: Actor, to: Actor, bytes: Uint8Array) => void;
}

type Peer = { -readonly [Key in keyof AttestedPeer<unknown>]: AttestedPeer<unknown>[Key] };

/** One end of a connection: who it is, and what it knows of the other end. */
interface End {
  readonly actor: Actor;
  readonly peer: Peer;
  readonly verifier: ChannelVerifier<unknown> | undefined;
}

interface Link {
  readonly address: string;
  readonly client: End;
  readonly server: End;
  readonly close: () => void;
}

const REPORT_DATA = new Uint8Array(64).fill(1);

export class Network {
  readonly #options: NetworkOptions;
  readonly #servers = new Map<Actor, AttestedServerOptions<unknown>>();
  readonly #links = new Set<Link>();

  constructor(options: NetworkOptions) {
    this.#options = options;
  }

  /** Ends the connections of dead actors, and those whose address now leads elsewhere. */
  sweep(): void {
    for (const { address, client, server, close } of this.#links) {
      const isRouted = this.#options.route(client.actor, address) === server.actor;
      if (!isRouted || !client.actor.isAlive || !server.actor.isAlive) close();
    }
  }

  /** Stands in for `createAttestedServer`. */
  createServer(options: AttestedServerOptions<unknown>): Pick<
    AttestedServer<unknown>,
    'listen' | 'reverifyConnections' | 'close'
  > & {
    connections(): readonly unknown[];
  } {
    const actor = me();
    const connections = (): readonly Link[] =>
      [...this.#links].filter(({ server }) => server.actor === actor);
    return {
      listen: ({ port }) => {
        this.#servers.set(actor, options);
        return Promise.resolve({ port });
      },
      connections,
      reverifyConnections: async () => {
        const passed = await Promise.all(connections().map((link) => reverify(link, link.server)));
        return passed.filter((passes) => !passes).length;
      },
      close: () => Promise.resolve(),
    };
  }

  /** Stands in for `connectAttested`. */
  async connect(options: ConnectOptions<unknown>): Promise<AttestedConnection<unknown>> {
    const { time, route, latencyMs } = this.#options;
    const { address, role } = options;
    const from = me();
    const delayMs = latencyMs();
    await time.sleep(4 * delayMs);
    const to = route(from, address);
    const served = to?.isAlive === true && to !== from ? this.#servers.get(to) : undefined;
    if (to === undefined || served === undefined) {
      throw new TransportError('CONNECT_FAILED', 'nobody listens there', { address });
    }
    const clusterId = served.helloClusterId();
    const client: End = {
      actor: from,
      verifier: options.verifier,
      peer: await peerOf(to, { ...served, role: 'replica', ...(clusterId && { clusterId }) }),
    };
    const verifier = role === 'client' ? undefined : served.verifiers[role];
    const server: End = { actor: to, verifier, peer: await peerOf(from, options) };
    const [ours, theirs] = await Promise.all([judge(client), judge(server)]);
    if (ours !== undefined) {
      throw new TransportError('EVIDENCE_REFUSED', 'evidence was refused', { verifierCode: ours });
    }
    if (theirs !== undefined) {
      throw new TransportError('PEER_REFUSED', 'the peer refused', { verdict: 'evidence-refused' });
    }
    return this.#open({ address, client, server }, served.services(server.peer), delayMs);
  }

  #open(
    ends: Omit<Link, 'close'>,
    services: Wire['services'],
    delayMs: number,
  ): AttestedConnection<unknown> {
    const { client, server } = ends;
    const closed = Promise.withResolvers<CloseReason>();
    const close = (): void => {
      if (!this.#links.delete(link)) return;
      for (const fail of wire.running) fail(new TransportError('CONNECTION_LOST', 'ended'));
      closed.resolve({ kind: 'lost' });
    };
    const link: Link = { ...ends, close };
    const carry =
      (from: End, to: End): Carry =>
      (bytes, arrive) => {
        if (!this.#links.has(link)) return;
        this.#options.onBytes(from.actor, to.actor, bytes);
        this.#options.time.afterAs(to.actor, delayMs, () => {
          if (this.#links.has(link)) arrive();
        });
      };
    const [toServer, toClient] = [carry(client, server), carry(server, client)];
    const wire: Wire = { toServer, toClient, services, caller: server.peer, running: new Set() };
    this.#links.add(link);
    const stream = (method: DescMethod, ...call: CallRest): ReturnType<typeof startCall> => {
      if (this.#links.has(link)) return startCall(wire, method, ...call);
      throw new TransportError('CONNECTION_CLOSED');
    };
    const unary = async (
      method: DescMethod,
      request: Record<string, unknown>,
      options?: CallRest[1],
    ) => await firstOf(stream(method, [request], options));
    // The descriptor of each method guarantees the types of its messages.
    const calls = { stream, unary } as Pick<AttestedConnection<unknown>, 'stream' | 'unary'>;
    const again = async (): Promise<boolean> =>
      (await reverify(link, client)) && this.#links.has(link);
    const ping = (): Promise<void> => Promise.resolve();
    return { ...calls, peer: client.peer, ping, reverify: again, closed: closed.promise, close };
  }
}

type CallRest = Parameters<typeof startCall> extends [unknown, unknown, ...infer Rest] ? Rest : [];

/** The actor whose code is running. */
export function me(): Actor {
  const actor = currentActor();
  if (actor === undefined) throw new Error('the product runs outside of an actor');
  return actor;
}

async function peerOf(
  actor: Actor,
  party: Pick<ConnectOptions<unknown>, 'role' | 'identity' | 'prover' | 'clusterId'>,
): Promise<Peer> {
  const { role, identity, prover, clusterId } = party;
  const evidence = await prover?.prove(REPORT_DATA, new AbortController().signal);
  return {
    role,
    spkiDer: identity.spkiDer,
    spkiSha256: createHash('sha256').update(identity.spkiDer).digest('hex'),
    channelBinding: new Uint8Array(32),
    remoteAddress: `${actor.name}:1`,
    ...(evidence && { evidence, expectedReportData: REPORT_DATA }),
    ...(clusterId && { clusterId }),
  };
}

/** Has this end judge its peer. @returns the code of a refusal */
async function judge({ actor, peer, verifier }: End): Promise<string | undefined> {
  const { evidence, role, spkiDer, clusterId } = peer;
  if (evidence === undefined) return undefined;
  if (verifier === undefined) return 'ROLE_REFUSED';
  const request = { evidence, expectedReportData: REPORT_DATA, role, spkiDer };
  const verdict = await runAs(actor, () =>
    verifier.verify({ ...request, ...(clusterId && { clusterId }) }),
  );
  if (!verdict.ok) return verdict.code;
  Object.assign(peer, { claims: verdict.claims, validUntilMs: verdict.validUntilMs });
  return undefined;
}

async function reverify(link: Link, end: End): Promise<boolean> {
  const passes = (await judge(end)) === undefined;
  if (!passes) link.close();
  return passes;
}
