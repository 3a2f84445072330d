/**
 * A manifest that comes into force at any step of the way to a peer (I1): whoever it does not
 * accept is sent nothing from then on. All steps are tried; for the peer's end see `transport`.
 */
import { expect, it } from 'vitest';
import { clusterId, Secret, slotName } from '@witan/core';
import { createIncarnationIdentity, systemClock } from '@witan/keys';
import { PeerService } from '@witan/protocol';
import type { Genesis } from '@witan/replica';
import { createAttestedServer, serviceRegistration, type ChannelVerifier } from '@witan/transport';
import { Steps } from '@witan/transport/testing';
import type { PeerClaims } from '../../src/evidence/rules.ts';
import { attestedPeers, type PeerConnection } from '../../src/peers/attested-peers.ts';
import { PeerNetwork } from '../../src/peers/network.ts';
import { channelOf, peerOf } from '../support/peers.ts';

const LONG_MS = 120_000;
const prover = { evidenceTypes: ['snp'], prove: () => Promise.resolve(Uint8Array.of(1)) };
const genesis: Genesis = {
  clusterId: clusterId('ab'.repeat(32)),
  seed: new Secret(new Uint8Array(32)),
  slots: [slotName('witan-0')],
  members: [],
};
const none = (): Promise<object> => Promise.resolve({});
const silent = async function* (): AsyncGenerator<object> {
  yield* [];
};

/** A verifier that accepts everybody until the rules change. */
function rules() {
  const now = { accept: true };
  const verifier: ChannelVerifier<PeerClaims> = {
    verify: () =>
      Promise.resolve(
        now.accept
          ? { ok: true, claims: {} as PeerClaims, validUntilMs: 4e12 }
          : { ok: false, code: 'MEASUREMENT_UNKNOWN', detail: '' },
      ),
  };
  return { now, verifier };
}

/**
 * Hands the seed to a peer that is dialled for it.
 *
 * @param changed the step at which the rules accept it no more
 * @param judges whether connections judge again when they are asked to
 */
async function play(changed: number, judges = true) {
  const [own, other] = [createIncarnationIdentity(), createIncarnationIdentity()];
  const { now, verifier } = rules();
  const seen = { isChanged: false, isSent: false, isSentLate: false };
  const change = async (): Promise<void> => {
    now.accept = false;
    await network.reverify();
    seen.isChanged = true;
  };
  const steps = new Steps(new Map([[changed, change]]));
  const server = createAttestedServer<PeerClaims>({
    identity: channelOf(other),
    prover: steps.watchProver('server', prover),
    verifiers: { replica: steps.watchVerifier('server', rules().verifier) },
    helloClusterId: () => undefined,
    services: () => [
      serviceRegistration(PeerService, {
        greet: none,
        deliverGenesis: none,
        join: none,
        exchange: silent,
        sendSnapshot: silent,
        execute: none,
        confirmLog: none,
        recover: none,
        deliverReopening: none,
        deliverSeed: none,
      }),
    ],
    clock: systemClock,
    onEvent: () => undefined,
  });
  const { port } = await server.listen({ host: '127.0.0.1', port: 0 });
  const way = await steps.relay(port);
  const dial = attestedPeers({
    identity: channelOf(own),
    prover: steps.watchProver('client', prover),
    verifier: () => steps.watchVerifier('client', verifier),
  });
  /** The real connection, which notes when it is used. */
  const noting = (connection: PeerConnection): PeerConnection => ({
    peer: connection.peer,
    closed: connection.closed,
    close: connection.close.bind(connection),
    stream: connection.stream.bind(connection),
    reverify: () => (judges ? connection.reverify() : Promise.resolve(true)),
    unary: (method, request, options) => {
      seen.isSent = true;
      seen.isSentLate ||= seen.isChanged;
      return connection.unary(method, request, options);
    },
  });
  const peer = peerOf('witan-1', other, way.port);
  const network = new PeerNetwork({
    self: peerOf('witan-0', own, 1),
    addresses: new Map([[peer.slot, peer.address]]),
    connect: async (address, signal) => noting(await dial(address, signal)),
    cluster: () => undefined,
    onLost: () => undefined,
    onEvent: () => undefined,
  });
  await network.deliverGenesis(peer.slot, other.id, genesis).catch(() => undefined);
  network.close();
  way.close();
  await server.close(0);
  return { ...seen, steps: steps.names };
}

it(
  'sends nothing to a peer that new rules refuse, at whichever step they come',
  async () => {
    const { steps, isSent } = await play(0);
    expect(isSent).toBe(true);
    for (let changed = 1; changed <= steps.length; changed += 1) {
      expect(await play(changed), `step ${changed}`).toMatchObject({ isSentLate: false });
    }
  },
  LONG_MS,
);

it(
  'notices a connection that does not judge again',
  async () => {
    const { steps } = await play(0);
    const late: string[] = [];
    for (let changed = 1; changed <= steps.length; changed += 1) {
      if ((await play(changed, false)).isSentLate) late.push(steps[changed - 1] ?? '');
    }
    expect(late).toContain('client has judged');
  },
  LONG_MS,
);
