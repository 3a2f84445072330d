/**
 * A replica that lacks endorsements can neither verify its own evidence nor attest a peer. Until it
 * has them, it asks the vendor and the other slots, and lets an owner add them. It holds no secret
 * yet, and its channels have a key that it uses for nothing else.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { VERIFIABLE_TYPES } from '@witan/attestation';
import { CodedError } from '@witan/core';
import {
  decodeEndorsementList,
  proveWith,
  type CachedItem,
  type EvidenceProvider,
} from '@witan/evidence';
import { createIncarnationIdentity, systemClock } from '@witan/keys';
import type { FirstOwners } from '@witan/manifest';
import { EndorsementService } from '@witan/protocol';
import type { EventLog } from '@witan/telemetry';
import {
  connectAttested,
  createAttestedServer,
  type ChannelIdentity,
  type ChannelVerifier,
} from '@witan/transport';
import type { CoordinatorConfig } from '../config.ts';
import { endorsementService } from './endorsements.ts';
import type { KeptEndorsements } from '../evidence/kept-endorsements.ts';
import type { PeerClaims } from '../evidence/rules.ts';
import type { CoordinatorTee } from '../evidence/self.ts';

/** Ends before the startup probe does, so that the process exits with the reason. */
const WAIT_MS = 240_000;
const DOWNLOAD_MS = 3_000;
const ROUND_MS = 1_000;
const TIMEOUTS = { reachTimeoutMs: 1_000, timeoutMs: 3_000, turnTimeoutMs: 15_000 };

const NOT_YET: ChannelVerifier<PeerClaims> = {
  evidenceTypes: VERIFIABLE_TYPES,
  verify: () =>
    Promise.resolve({ ok: false, code: 'NO_MANIFEST', detail: 'starting', notYet: true }),
};

/** Only for reading endorsements, which are verified one by one. */
const ANY_PEER: ChannelVerifier<undefined> = {
  evidenceTypes: VERIFIABLE_TYPES,
  verify: () =>
    Promise.resolve({ ok: true, claims: undefined, validUntilMs: Number.MAX_SAFE_INTEGER }),
};

/** Resolves when nothing is missing, or the time is up. @throws TransportError LISTEN_FAILED */
export async function awaitEndorsements(
  kept: KeptEndorsements,
  provider: EvidenceProvider<CoordinatorTee>,
  firstOwners: FirstOwners | undefined,
  { config, log }: { readonly config: CoordinatorConfig; readonly log: EventLog },
): Promise<void> {
  let missing = await kept.missing(DOWNLOAD_MS);
  if (missing.length === 0) return;
  const { tlsKeyPem, tlsCertificatePem, spkiDer } = createIncarnationIdentity();
  const identity = { privateKeyPem: tlsKeyPem, certificatePem: tlsCertificatePem, spkiDer };
  const others = [...config.peers].filter(([slot]) => slot !== config.slot);
  const askSlots = async (keys: string[]): Promise<void> => {
    const lists = await Promise.all(others.map(([, address]) => ask(address, identity, keys)));
    await kept.addOwn(lists.flat(), 'copy');
  };
  // Before any stranger can connect, because the first of Intel's documents stays.
  await askSlots([...missing]);
  const services = [endorsementService(kept, firstOwners)];
  const server = createAttestedServer<PeerClaims>({
    identity,
    prover: { evidenceTypes: [provider.kind], prove: proveWith(provider) },
    verifiers: { replica: NOT_YET, initializer: NOT_YET },
    clock: systemClock,
    helloClusterId: () => undefined,
    services: () => services,
    onEvent: () => undefined,
  });
  await server.listen(config.listen);
  log.warn(
    'waiting for endorsements; restore access to the vendor, or run witan endorsements push',
    { endorsement: missing.join() },
  );
  try {
    const untilMs = performance.now() + WAIT_MS;
    while (missing.length > 0 && performance.now() < untilMs) {
      await askSlots([...missing]);
      await sleep(ROUND_MS);
      missing = await kept.missing(0);
    }
  } finally {
    await server.close();
  }
}

/** @returns nothing from a slot that is down or older than 0.4.0 */
async function ask(
  address: string,
  identity: ChannelIdentity,
  keys: string[],
): Promise<readonly CachedItem[]> {
  try {
    const connection = await connectAttested({
      address,
      role: 'client',
      identity,
      verifier: ANY_PEER,
      clock: systemClock,
      ...TIMEOUTS,
    });
    const { items } = await connection
      .unary(EndorsementService.method.getEndorsements, { keys }, TIMEOUTS)
      .finally(() => connection.close());
    return decodeEndorsementList(items);
  } catch (error) {
    if (error instanceof CodedError) return [];
    throw error;
  }
}
