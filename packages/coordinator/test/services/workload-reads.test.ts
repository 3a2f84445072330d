/** Which requests of a workload need a quorum (I5). */
import { create } from '@bufbuild/protobuf';
import { WorkloadService } from '@witan/protocol';
import { ReplicaError } from '@witan/replica';
import { expect, it, vi } from 'vitest';
import type { ServiceContext } from '../../src/services/context.ts';
import { rememberRevocations } from '../../src/services/trust/revocations.ts';
import { Signing } from '../../src/services/trust/signing.ts';
import { trustTag, TrustWatch } from '../../src/services/trust/trust-watch.ts';
import { OldPods } from '../../src/evidence/old-pods.ts';
import { workloadService } from '../../src/services/workload/workload.ts';
import { LeaderState } from '../support/state.ts';

const NO_QUORUM = { status: 'UNAVAILABLE', code: 'REPLICA_NO_LEADER' };

async function connect() {
  const state = new LeaderState();
  await state.must('manifest-set', state.set({ web: {} }));
  const { machine, seed, clock } = state;
  const readBarrier = vi.fn<() => Promise<number>>(() =>
    Promise.reject(new ReplicaError('REPLICA_NO_LEADER')),
  );
  const cluster = {
    clusterId: machine.clusterId,
    generation: 1,
    seeds: { of: () => seed },
    state: { machine },
    engine: { readBarrier },
    leader: vi.fn<() => object | undefined>(() => ({})),
  };
  const [signing, trustWatch] = [new Signing(clock), new TrustWatch()];
  const revocationsOf = rememberRevocations(clock);
  const context = {
    replica: { cluster },
    signing,
    trustWatch,
    revocationsOf,
    oldPods: new OldPods(),
  };
  const { methods } = workloadService(context as unknown as ServiceContext);
  const peer = { claims: { kind: 'workload', generation: 1, workloads: ['web'] } };
  const call = (name: 'getTrust' | 'followHistory', request: Record<string, unknown>) => {
    const entry = methods.find(({ method }) => method === WorkloadService.method[name]);
    if (entry?.kind !== 'unary') throw new Error(`no method ${name}`);
    const { signal } = new AbortController();
    return entry.handle(create(entry.method.input, request), { peer, signal } as never);
  };
  const watch = () => call('getTrust', { changedFrom: trustTag(machine), waitMs: 60_000 });
  return { call, watch, cluster, readBarrier, trustWatch };
}

it('gives an excerpt of the history without a quorum, and without a mark', async () => {
  const { call } = await connect();
  const excerpt = await call('followHistory', { excerpt: { withNewest: true } });
  expect(Object.keys(excerpt)).toEqual(['clusterId', 'first', 'newest']);
  await expect(call('followHistory', { asked: {} })).rejects.toMatchObject(NO_QUORUM);
});

it('holds a later trust request without a quorum, but never answers it (I5)', async () => {
  const { call, watch, cluster, readBarrier, trustWatch } = await connect();
  await expect(watch()).rejects.toMatchObject(NO_QUORUM);
  readBarrier.mockResolvedValueOnce(1);
  await call('getTrust', {});
  cluster.leader.mockReturnValueOnce(undefined);
  await expect(watch()).rejects.toMatchObject(NO_QUORUM);
  readBarrier.mockClear();
  const held = watch();
  expect(readBarrier).not.toHaveBeenCalled();
  trustWatch.stop();
  await expect(held).rejects.toMatchObject(NO_QUORUM);
});

function viewAt(
  generation: number,
  stateVersion = 0,
  byteLength = 1,
): Parameters<OldPods['note']>[0] {
  return { generation, manifest: { stateVersion }, manifestBytes: () => ({ byteLength }) } as never;
}

it('names older pods for every manifest since their floor, and for its size (I14)', () => {
  const [pods, request] = [new OldPods(), { meshVersion: 1, ignoresUnknownFields: false }];
  pods.note(viewAt(1, 5), ['field'], request, 0);
  pods.note(viewAt(2), ['behind'], request, 0);
  pods.note(viewAt(3), ['behind', 'current'], request, 0);
  expect([1, 600_000, 2_000_000].map((bytes) => pods.below(viewAt(3, 0, bytes), 0, 0))).toEqual([
    ['field'],
    ['behind', 'field'],
    ['behind', 'current', 'field'],
  ]);
});

it('remembers older pods by what they can read, until they stop asking (I14)', () => {
  const pods = new OldPods();
  pods.note(viewAt(1), ['second'], { meshVersion: 0, ignoresUnknownFields: false }, 0);
  pods.note(viewAt(1), ['third'], { meshVersion: 1, ignoresUnknownFields: false }, 60_000);
  pods.note(
    viewAt(1),
    ['third', 'current'],
    { meshVersion: 1, ignoresUnknownFields: true },
    60_000,
  );
  expect([3, 4, 5].map((version) => pods.below(viewAt(1), version, 60_000))).toEqual([
    [],
    ['second'],
    ['second', 'third'],
  ]);
  expect(pods.below(viewAt(1), 5, 300_000)).toEqual(['third']);
});
