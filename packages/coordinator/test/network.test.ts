/** The lines to other replicas, over real attested channels. */
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { expect, it } from 'vitest';
import { clusterId, epoch, Secret, sha256Hex, slotName } from '@witan/core';
import { createIncarnationIdentity, systemClock, type IncarnationIdentity } from '@witan/keys';
import { PeerService } from '@witan/protocol';
import { NO_TRANSITION } from '@witan/manifest';
import type { ArrivedSnapshot, MessageOrigin, Genesis, PeerIdentity } from '@witan/replica';
import { createAttestedServer, serviceRegistration, type ChannelVerifier } from '@witan/transport';
import type { PeerClaims } from '../src/evidence/rules.ts';
import { attestedPeers, type PeerConnection } from '../src/peers/attested-peers.ts';
import { PeerNetwork } from '../src/peers/network.ts';
import { raftStreams, type RaftMember } from '../src/services/peer/raft-streams.ts';
import { channelOf, peerOf } from './support/peers.ts';

const prover = { evidenceTypes: ['snp'], prove: () => Promise.resolve(Uint8Array.of(1)) };
/** What is sent is looked at here, not who sends it. */
const verifier: ChannelVerifier<PeerClaims> = {
  verify: () => Promise.resolve({ ok: true, claims: {} as PeerClaims, validUntilMs: 4e12 }),
};

const CLUSTER: MessageOrigin = {
  seedDigests: [],
  clusterId: clusterId('ab'.repeat(32)),
  epoch: epoch(1),
  recoveryHash: NO_TRANSITION,
};

/** A replica that takes messages and snapshots until it is closed. */
async function serve(identity: IncarnationIdentity) {
  let arrived: (from: PeerIdentity) => void = () => undefined;
  const exchanged = new Promise<PeerIdentity>((resolve) => {
    arrived = resolve;
  });
  const snapshots = Promise.withResolvers<ArrivedSnapshot>();
  let held = 0;
  const seeds: (readonly string[])[] = [];
  const member: RaftMember = {
    ...CLUSTER,
    receive: (from, _messages, digests) => {
      seeds.push(digests);
      arrived(from);
    },
    refuseForeign: () => undefined,
    expectsSnapshot: () => true,
    receiveSnapshot: snapshots.resolve,
  };
  const streams = raftStreams<PeerClaims>(() => member);
  const service = serviceRegistration<typeof PeerService, PeerClaims>(PeerService, {
    greet: () => Promise.resolve({}),
    deliverGenesis: () => Promise.resolve({ accepted: false, code: '' }),
    join: () => Promise.resolve({}),
    exchange: streams.exchange,
    sendSnapshot: async function* (requests, context) {
      for await (const answer of streams.sendSnapshot(requests, context)) {
        held = Number(answer.nextOffset ?? 0n);
        yield answer;
      }
    },
    execute: () => Promise.resolve({}),
    confirmLog: () => Promise.resolve({}),
    recover: () => Promise.resolve({}),
    deliverReopening: () => Promise.resolve({}),
    deliverSeed: () => Promise.resolve({}),
  });
  const server = createAttestedServer<PeerClaims>({
    identity: channelOf(identity),
    prover,
    verifiers: { replica: verifier, initializer: verifier },
    helloClusterId: () => undefined,
    services: () => [service],
    clock: systemClock,
    onEvent: () => undefined,
  });
  const { port } = await server.listen({ host: '127.0.0.1', port: 0 });
  return { server, port, exchanged, snapshot: snapshots.promise, held: () => held, seeds };
}

/** A way to a port that breaks as when the machine behind it dies. */
async function breakable(port: number) {
  const sockets: Socket[] = [];
  const relay = createServer((near) => {
    const far = connect({ port, host: '127.0.0.1' });
    near.pipe(far).pipe(near);
    for (const socket of [near, far]) {
      sockets.push(socket);
      socket.on('error', () => undefined);
    }
  });
  await new Promise<void>((resolve) => {
    relay.listen({ port: 0, host: '127.0.0.1' }, resolve);
  });
  return {
    port: (relay.address() as AddressInfo).port,
    /** Breaks the connections; new ones may come. */
    drop: () => {
      for (const socket of sockets.splice(0)) socket.resetAndDestroy();
    },
    cut: () => {
      relay.close();
      for (const socket of sockets) socket.resetAndDestroy();
    },
  };
}

/** A replica `witan-0` whose settings say where `witan-1` and others are. */
function networkOf(
  own: IncarnationIdentity,
  given: Readonly<Record<string, number>>,
  cluster = CLUSTER,
): PeerNetwork {
  const addresses = Object.entries(given).map(
    ([slot, port]) => [slotName(slot), `127.0.0.1:${port}`] as const,
  );
  return new PeerNetwork({
    self: peerOf('witan-0', own, 1),
    addresses: new Map(addresses),
    connect: attestedPeers({ identity: channelOf(own), prover, verifier: () => verifier }),
    cluster: () => cluster,
    onLost: () => undefined,
    onEvent: () => undefined,
  });
}

async function sent(network: PeerNetwork, peer: PeerIdentity): Promise<void> {
  while (!network.send(peer, [Uint8Array.of(1)], 'urgent')) {
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

it('tells the receiver of each batch which seeds its sender holds (I12)', async () => {
  const [own, other] = [createIncarnationIdentity(), createIncarnationIdentity()];
  const { server, port, seeds } = await serve(other);
  const [before, after] = [[sha256Hex('01'.repeat(32))], [sha256Hex('02'.repeat(32))]];
  const cluster = { ...CLUSTER };
  const network = networkOf(own, { 'witan-1': port }, cluster);
  try {
    for (const [at, digests] of [before, before, after].entries()) {
      cluster.seedDigests = digests;
      await sent(network, peerOf('witan-1', other, port));
      await expect.poll(() => seeds[at], { timeout: 30_000 }).toEqual(digests);
    }
  } finally {
    network.close();
    await server.close(0);
  }
});

it('attests members before the first message, and again when a connection breaks', async () => {
  const [own, other] = [createIncarnationIdentity(), createIncarnationIdentity()];
  const { server, port } = await serve(other);
  const way = await breakable(port);
  const [self, peer] = [peerOf('witan-0', own, 1), peerOf('witan-1', other, way.port)];
  const events: string[] = [];
  const network = new PeerNetwork({
    self,
    addresses: new Map([[peer.slot, peer.address]]),
    connect: attestedPeers({ identity: channelOf(own), prover, verifier: () => verifier }),
    cluster: () => CLUSTER,
    members: () => [self, peer],
    onLost: () => undefined,
    onEvent: (event) => events.push(event),
  });
  try {
    await expect.poll(() => events, { timeout: 20_000 }).toEqual(['peer attested']);
    way.drop();
    await expect
      .poll(() => events, { timeout: 20_000 })
      .toEqual(['peer attested', 'peer attested']);
    expect(network.send(peer, [Uint8Array.of(1)], 'urgent')).toBe(true);
  } finally {
    network.close();
    way.cut();
    await server.close(0);
  }
});

it('reports a member as refusing only if it cannot reconnect', async () => {
  const [own, other] = [createIncarnationIdentity(), createIncarnationIdentity()];
  const { server, port } = await serve(other);
  const way = await breakable(port);
  const peer = peerOf('witan-1', other, way.port);
  const seen: string[] = [];
  const network = new PeerNetwork({
    self: peerOf('witan-0', own, 1),
    addresses: new Map([[peer.slot, peer.address]]),
    connect: attestedPeers({ identity: channelOf(own), prover, verifier: () => verifier }),
    cluster: () => CLUSTER,
    members: () => [peer],
    onLost: (_, loss) => seen.push(loss),
    onEvent: (event) => event === 'peer attested' && seen.push('attested'),
  });
  const sees = (...all: string[]) => expect.poll(() => seen, { timeout: 20_000 }).toEqual(all);
  try {
    await sees('attested');
    way.drop();
    await sees('attested', 'attested');
    way.cut();
    await sees('attested', 'attested', 'refused');
  } finally {
    network.close();
    await server.close(0);
  }
});

it('reaches a replica that came back where no setting names it', async () => {
  const [own, other] = [createIncarnationIdentity(), createIncarnationIdentity()];
  const former = await breakable(1);
  former.cut();
  const moved = await serve(other);
  const network = networkOf(own, { 'witan-1': former.port });
  try {
    await sent(network, peerOf('witan-1', other, moved.port));
    await expect(moved.exchanged).resolves.toMatchObject({ slot: 'witan-0' });
  } finally {
    await moved.server.close(0);
    network.close();
  }
});

it('tells replicas apart that came back at each other’s address', async () => {
  const [own, one, two] = [0, 1, 2].map(() => createIncarnationIdentity());
  if (own === undefined || one === undefined || two === undefined) throw new Error('no identity');
  const [first, second] = [await serve(one), await serve(two)];
  const network = networkOf(own, { 'witan-1': second.port, 'witan-2': first.port });
  const peers = [peerOf('witan-1', one, first.port), peerOf('witan-2', two, second.port)];
  try {
    // Members are known from the state, whoever is written to first.
    for (const peer of peers) network.send(peer, [], 'urgent');
    for (const peer of peers) await sent(network, peer);
    const exchanged = Promise.all([first.exchanged, second.exchanged]);
    await expect(exchanged).resolves.toHaveLength(2);
  } finally {
    await Promise.all([first.server.close(0), second.server.close(0)]);
    network.close();
  }
});

it('says that a message cannot be sent when its line has just been cut', async () => {
  const [own, other] = [createIncarnationIdentity(), createIncarnationIdentity()];
  const { server, port, exchanged } = await serve(other);
  const way = await breakable(port);
  const peer = peerOf('witan-1', other, way.port);
  const self = peerOf('witan-0', own, 1);
  const lost = Promise.withResolvers<unknown>();
  const network = new PeerNetwork({
    self,
    addresses: new Map([[peer.slot, peer.address]]),
    connect: attestedPeers({ identity: channelOf(own), prover, verifier: () => verifier }),
    cluster: () => CLUSTER,
    // As the engine does: it probes, at once, whoever was reported as out of reach.
    onLost: () => {
      try {
        lost.resolve(network.send(peer, [Uint8Array.of(2)], 'urgent'));
      } catch (error) {
        lost.resolve(error);
      }
    },
    onEvent: () => undefined,
  });
  try {
    while (!network.send(peer, [Uint8Array.of(1)], 'urgent')) {
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    await exchanged;
    way.cut();
    expect(await lost.promise).toBe(false);
  } finally {
    await server.close(0);
    network.close();
  }
});

it('brings a snapshot over as many lines as it takes, without sending it twice', async () => {
  const [own, other] = [createIncarnationIdentity(), createIncarnationIdentity()];
  const receiver = await serve(other);
  const way = await breakable(receiver.port);
  const peer = peerOf('witan-1', other, way.port);
  const broken: unknown[] = [];
  const network = new PeerNetwork({
    self: peerOf('witan-0', own, 1),
    addresses: new Map([[peer.slot, peer.address]]),
    connect: attestedPeers({ identity: channelOf(own), prover, verifier: () => verifier }),
    cluster: () => CLUSTER,
    onLost: () => undefined,
    onEvent: (event, fields) => {
      if (event === 'snapshot transfer interrupted') broken.push(fields['offset']);
    },
  });
  const state = new Uint8Array(6 * 1024 * 1024).map((_, at) => at % 251);
  try {
    const transfer = network.sendSnapshot(peer, { message: Uint8Array.of(7), state });
    while (receiver.held() < state.byteLength / 3) {
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
    way.drop();
    expect(await transfer.finished).toBe('arrived');
    const { from, message, state: arrived } = await receiver.snapshot;
    expect(from).toMatchObject({ incarnation: own.id });
    expect([...message]).toEqual([7]);
    expect(Buffer.from(arrived).equals(state)).toBe(true);
    expect(Math.max(...broken.map(Number))).toBeGreaterThan(state.byteLength / 4);
  } finally {
    await receiver.server.close(0);
    network.close();
    way.cut();
  }
});

/** A network whose only peer is dialled until `reach` gives it a connection. */
function dialling(reverify: () => Promise<boolean>) {
  const [own, other] = [createIncarnationIdentity(), createIncarnationIdentity()];
  const peer = peerOf('witan-1', other, 1);
  const reached = Promise.withResolvers<PeerConnection>();
  const closed = Promise.withResolvers<{ readonly kind: 'lost' }>();
  const used: string[] = [];
  const connection = {
    peer: { spkiSha256: other.id },
    unary: () => {
      used.push('unary');
      return Promise.resolve({ accepted: true, code: '' });
    },
    reverify: () => {
      used.push('reverify');
      return reverify();
    },
    closed: closed.promise,
    close: () => {
      used.push('close');
      closed.resolve({ kind: 'lost' });
    },
  };
  const network = new PeerNetwork({
    self: peerOf('witan-0', own, 1),
    addresses: new Map([[peer.slot, peer.address]]),
    connect: () => reached.promise,
    cluster: () => undefined,
    onLost: () => undefined,
    onEvent: () => undefined,
  });
  const deliver = () => network.deliverGenesis(peer.slot, other.id, genesis);
  return {
    network,
    used,
    deliver,
    reach: () => reached.resolve(connection as unknown as PeerConnection),
  };
}

const genesis: Genesis = {
  clusterId: CLUSTER.clusterId,
  seed: new Secret(new Uint8Array(32)),
  slots: [slotName('witan-0')],
  members: [],
};

it('gives no seed to a peer that only former rules accept (I1)', async () => {
  const { network, used, deliver, reach } = dialling(() => Promise.resolve(false));
  const delivered = deliver();
  expect(await network.reverify()).toBe(0);
  reach();
  await expect(delivered).rejects.toMatchObject({ code: 'COORDINATOR_PEER_UNREACHABLE' });
  expect(used).toEqual(['reverify']);
});

it('judges a peer until no rule has changed meanwhile, and then uses its line', async () => {
  const again = [() => network.reverify(), () => Promise.resolve(0)];
  const { network, used, deliver, reach } = dialling(async () => {
    await again.shift()?.();
    return true;
  });
  const delivered = deliver();
  await network.reverify();
  reach();
  expect(await delivered).toEqual({ accepted: true, code: '' });
  expect(used).toEqual(['reverify', 'reverify', 'unary']);
});

it('leaves no connection open that was judged again while it closed', async () => {
  const { network, used, deliver, reach } = dialling(() => {
    network.close();
    return Promise.resolve(true);
  });
  const delivered = deliver();
  await network.reverify();
  reach();
  await delivered;
  expect(used).toContain('close');
});
