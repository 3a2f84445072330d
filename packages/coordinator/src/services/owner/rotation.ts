/** The rotation service: rotation status, rotation steps and revocations. */
import { fromHex } from '@witan/core';
import type { MessageInitShape } from '@bufbuild/protobuf';
import {
  RotationService,
  type CaStatusSchema,
  type GetTokenKeysResponseSchema,
  type RotationRecordSchema,
  type SeedStatusSchema,
} from '@witan/protocol';
import { rotationText } from '@witan/manifest';
import {
  seedDependencies,
  seedHoldersMissing,
  type CaState,
  type RotationRecord,
  type StateView,
} from '@witan/state-machine';
import { PublicError, serviceRegistration, type ServiceRegistration } from '@witan/transport';
import type { PeerClaims } from '../../evidence/rules.ts';
import { changeFromWire } from '../../peers/operation-wire.ts';
import { commit } from '../write/commit.ts';
import { clusterIdBytes, clusterOf, currentView, type ServiceContext } from '../context.ts';
import { strandedWorkloads } from '../peer/old-pods.ts';
import { acceptable } from '../refusals.ts';
import { tokenKeysOf } from '../trust/token-keys.ts';

/** Maximum number of listed items that still derive from a previous seed. */
const NEEDED_SHOWN = 64;
/** Maximum number of listed workloads that a step is waiting for. */
const WORKLOADS_SHOWN = 64;

export function rotationService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  const findStranded = strandedWorkloads(context);
  return serviceRegistration<typeof RotationService, PeerClaims>(RotationService, {
    getRotations: async ({ withStranded }) => {
      const stranded = withStranded ? await findStranded() : [];
      const view = await currentView(context);
      const cluster = clusterOf(context);
      const { rotations, manifest } = view;
      const now = context.clock.now();
      return {
        clusterId: clusterIdBytes(cluster),
        epoch: BigInt(view.epoch),
        transitionHash: fromHex(view.head),
        records: rotations.records.map(recordToWire),
        root: caToWire(view, rotations.root, now),
        meshCa: caToWire(view, rotations.meshCa, now),
        seed: seedToWire(view, stranded),
        rootCertificates: [view.rootCertificate, rotations.root.beside].filter(
          (one) => one !== undefined,
        ),
        ...context.rules.joining(),
        sealingPending: cluster.isRekeyingDue,
        ...(manifest === undefined ? {} : { highWaterMark: context.signing.mark(cluster) }),
      };
    },

    rotate: async (request) => {
      const operation = acceptable(() =>
        changeFromWire(request, { case: 'rotation', value: request }),
      );
      const { cluster, result } = await commit(context, operation, 'rotated');
      const record = cluster.state.machine.rotations.records.findLast(
        ({ number }) => number === result.number,
      );
      if (record === undefined) throw new Error('an applied step of a rotation is recorded');
      context.counters.count('rotation_steps');
      return { record: recordToWire(record), clusterId: clusterIdBytes(cluster) };
    },

    getTokenKeys: ({ withRsa }) => getTokenKeys(context, withRsa),

    getRevocations: async () => {
      const view = await currentView(context);
      const cluster = clusterOf(context);
      if (view.manifest === undefined) return { clusterId: clusterIdBytes(cluster) };
      const revocations = context.revocationsOf(cluster);
      await revocations.prepare();
      const number = BigInt(view.revocationNumber);
      const highWaterMark = context.signing.mark(cluster);
      const { lists, listsLeftOut, revoked, revokedCount } = revocations.current();
      return {
        clusterId: clusterIdBytes(cluster),
        number,
        revoked: revoked.map((record) => ({
          serial: fromHex(record.serial),
          workload: record.workload,
          revokedMs: BigInt(record.revokedAt),
          notAfterMs: BigInt(record.notAfterMs),
        })),
        revocationLists: [...lists],
        revokedCount: BigInt(revokedCount),
        listsLeftOut,
        highWaterMark,
      };
    },
  });
}

async function getTokenKeys(
  context: ServiceContext,
  withRsa: boolean,
): Promise<MessageInitShape<typeof GetTokenKeysResponseSchema>> {
  const view = await currentView(context);
  if (view.manifest === undefined) {
    throw new PublicError('FAILED_PRECONDITION', 'NO_MANIFEST', 'no manifest is set');
  }
  const cluster = clusterOf(context);
  const keys = tokenKeysOf(cluster);
  return {
    clusterId: clusterIdBytes(cluster),
    publicKeys: [...keys.publicKeys],
    highWaterMark: context.signing.mark(cluster),
    rsaPublicKeys: withRsa ? [...(await keys.rsa()).publicKeys] : [],
  };
}

function caToWire(
  view: StateView,
  { phase, active, sinceIndex }: CaState,
  now: number,
): MessageInitShape<typeof CaStatusSchema> {
  const left = phase === 'idle' ? undefined : view.unrenewed.holdersLeft(sinceIndex, now);
  return {
    phase,
    active: BigInt(active),
    holdersLeft: BigInt(left?.count ?? 0),
    workloadsLeft: left?.workloads.slice(0, WORKLOADS_SHOWN) ?? [],
  };
}

function seedToWire(
  view: StateView,
  stranded: string[],
): MessageInitShape<typeof SeedStatusSchema> {
  const { phase, number, candidate } = view.rotations.seeds;
  return {
    phase,
    number: BigInt(number),
    ...(candidate && { commitment: fromHex(candidate.commitment) }),
    stranded,
    slotsLeft: phase === 'prepared' ? [...seedHoldersMissing(view)] : [],
    neededBy: phase === 'activated' ? seedDependencies(view).slice(0, NEEDED_SHOWN) : [],
  };
}

function recordToWire(record: RotationRecord): MessageInitShape<typeof RotationRecordSchema> {
  return {
    number: BigInt(record.number),
    step: rotationText(record.step),
    version: BigInt(record.version),
    transitionHash: fromHex(record.transition),
    approvedBy: record.approvals.map(({ ownerFingerprint }) => fromHex(ownerFingerprint)),
    timeMs: BigInt(record.timeMs),
    index: BigInt(record.index),
  };
}
