/** Wire encoding of the delivery of the next seed to a member. */
import { create } from '@bufbuild/protobuf';
import { clusterId, epoch, fromHex, sha256Hex, toHex } from '@witan/core';
import { seedFromBytes } from '@witan/keys';
import { DeliverSeedRequestSchema, type DeliverSeedRequest } from '@witan/protocol';
import type { SeedDelivery } from '@witan/replica';
import { malformed, openingFromWire, openingToWire, toNumber } from './wire.ts';

const SEED_BYTES = 32;

/** Holds a secret: for an attested channel only (I1). */
export function seedDeliveryToWire(delivery: SeedDelivery): DeliverSeedRequest {
  return create(DeliverSeedRequestSchema, {
    clusterId: fromHex(delivery.clusterId),
    epoch: BigInt(delivery.epoch),
    opening: openingToWire(delivery.recoveryHash),
    number: BigInt(delivery.number),
    seed: Uint8Array.from(delivery.seed.expose()),
    activeDigest: fromHex(delivery.activeDigest ?? ''),
  });
}

/** @throws IdError or CoordinatorError COORDINATOR_WIRE_MALFORMED */
export function seedDeliveryFromWire(wire: DeliverSeedRequest): SeedDelivery {
  if (wire.seed.byteLength !== SEED_BYTES) throw malformed('seed');
  const seed = seedFromBytes(wire.seed);
  wire.seed.fill(0);
  return {
    clusterId: clusterId(toHex(wire.clusterId)),
    epoch: epoch(toNumber(wire.epoch)),
    recoveryHash: openingFromWire(wire.opening),
    number: toNumber(wire.number),
    seed,
    ...(wire.activeDigest.byteLength > 0 && { activeDigest: sha256Hex(toHex(wire.activeDigest)) }),
  };
}
