/** The owners' service for encrypted volumes: lists records and applies approved changes. */
import type { MessageInitShape } from '@bufbuild/protobuf';
import { fromHex } from '@witan/core';
import { volumeNameText } from '@witan/manifest';
import { VolumeAdminService, type VolumeSchema } from '@witan/protocol';
import { isHeldBy, refuseUnlisted, type StateView, type VolumeRecord } from '@witan/state-machine';
import { PublicError, serviceRegistration, type ServiceRegistration } from '@witan/transport';
import type { PeerClaims } from '../../evidence/rules.ts';
import { changeFromWire } from '../../peers/operation-wire.ts';
import { commit } from '../write/commit.ts';
import { clusterIdBytes, clusterOf, currentView, type ServiceContext } from '../context.ts';
import { acceptable } from '../refusals.ts';

/** Records in one page. Each takes at most 300 bytes. */
const PAGE_RECORDS = 1000;

export function volumeAdminService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  return serviceRegistration<typeof VolumeAdminService, PeerClaims>(VolumeAdminService, {
    listVolumes: async ({ workload, skip }) => {
      const view = await currentView(context);
      const anchors = anchorsOf(context);
      const records = [...view.volumes.records()].filter(
        ({ name }) => workload === '' || name.workload === workload,
      );
      const page = records.slice(skip, skip + PAGE_RECORDS);
      const volumes = page.map((record) => volumeToWire(view, record));
      return { ...anchors, volumes, hasMore: skip + page.length < records.length };
    },

    changeVolume: async (request) => {
      const operation = acceptable(() =>
        changeFromWire(request, { case: 'volume', value: request }),
      );
      await commit(context, operation, 'volume-changed');
      context.counters.count('encrypted_volume_changes');
      return anchorsOf(context);
    },
  });
}

/** The fields with which a client checks that a response is from its cluster. */
export function anchorsOf(context: ServiceContext): {
  readonly clusterId: Uint8Array;
  readonly historyPublicKey: Uint8Array;
  readonly highWaterMark: ReturnType<ServiceContext['signing']['mark']>;
} {
  const cluster = clusterOf(context);
  const { historyPublicKey } = cluster.state.machine;
  if (historyPublicKey === undefined) {
    throw new PublicError('FAILED_PRECONDITION', 'NO_MANIFEST', 'the cluster has no manifest yet');
  }
  const highWaterMark = context.signing.mark(cluster);
  return { clusterId: clusterIdBytes(cluster), historyPublicKey, highWaterMark };
}

/** Anybody can list volumes, so this names each field and includes neither key nor token. */
function volumeToWire(
  view: StateView,
  record: VolumeRecord,
): MessageInitShape<typeof VolumeSchema> {
  return {
    name: volumeNameText(record.name),
    state: record.state,
    id: fromHex(record.current?.id ?? ''),
    sizeBytes: BigInt(record.sizeBytes),
    counter: BigInt(record.confirmed),
    confirmedAtMs: BigInt(record.confirmedAtMs),
    hasHolder: isHeldBy(record, record.holder?.tokenSha256),
    listed: refuseUnlisted(view, record.name) === undefined,
    changes: BigInt(record.changes),
    acceptedId: fromHex(record.accepted?.id ?? ''),
    acceptedCounter: BigInt(record.accepted?.counter ?? 0),
  };
}
