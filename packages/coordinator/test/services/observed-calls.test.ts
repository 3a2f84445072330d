/** The replicas' table of calls. The scenario `tighten` of test/mesh uses a cluster and pods. */
import { create, type DescMethod } from '@bufbuild/protobuf';
import { describe, expect, it, onTestFinished } from 'vitest';
import { clusterId, fromHex, slotName, unixMillis } from '@witan/core';
import { CARRIED_CALLS_MAX, DENIED_CALLS_MAX, readCallsBytes } from '@witan/manifest';
import type { Mesh, ObservedCall } from '@witan/manifest';
import {
  approvalOf,
  bytesOf,
  draftManifest,
  nodeCrypto,
  parse,
  testKey,
} from '@witan/manifest/testing';
import { CallPageSchema } from '@witan/protocol';
import type { PeerIdentity } from '@witan/replica';
import {
  callCopyService,
  callReportService,
  callService,
} from '../../src/services/workload/calls.ts';
import { CallStore } from '../../src/calls/store.ts';
import { CallTable } from '../../src/calls/table.ts';
import type { ServiceContext } from '../../src/services/context.ts';

const CLUSTER = clusterId('c'.repeat(64));
const meshOf = (...names: readonly string[]): Mesh =>
  ({ workloads: new Map(names.map((name) => [name, {}])) }) as unknown as Mesh;
const call = (more: Partial<ObservedCall> = {}): ObservedCall => ({
  workload: 'web',
  kind: 'service',
  name: 'db.shop',
  port: 1,
  timeMs: 1,
  ...more,
});

function contents(table: CallTable): readonly ObservedCall[] {
  let page = table.page(undefined);
  const calls = [...page.calls];
  while (page.hasMore) calls.push(...(page = table.page(page.next)).calls);
  return calls;
}

function storeOf(startMs: number, peers: readonly (CallStore | undefined)[] = []) {
  const state = { mesh: meshOf('web', 'db') };
  const store = new CallStore({
    mesh: () => state.mesh,
    peers: () => peers.map((_, at) => ({ slot: slotName(`witan-${at}`) }) as PeerIdentity),
    copy: ({ slot }, after) => {
      const peer = peers[Number(slot.at(-1))];
      if (peer === undefined) return Promise.reject(new Error('down'));
      return Promise.resolve(create(CallPageSchema, peer.page(after)));
    },
    clock: { now: () => unixMillis(startMs) },
  });
  onTestFinished(() => store.stop());
  return { store, state };
}

describe('the table (I10)', () => {
  it('keeps every carried call up to its limit, and records that it lost others', () => {
    const table = new CallTable();
    for (let port = 1; port <= 5000; port += 1) table.add(call({ port }));
    expect(contents(table)).toHaveLength(CARRIED_CALLS_MAX + 1);
    expect(contents(table).at(-1)).toMatchObject({ workload: 'web', kind: 'overflow' });
  });

  it('keeps the latest denials of each kind', () => {
    const table = new CallTable();
    table.add(call({ kind: 'connection' }));
    for (let port = 1; port <= 500; port += 1)
      table.add(call({ kind: 'ingress', port, timeMs: port }));
    const [first, second, ...rest] = contents(table);
    expect([first?.kind, second?.port, rest.length]).toEqual([
      'connection',
      437,
      DENIED_CALLS_MAX - 1,
    ]);
  });

  it('is bounded for all workloads together', () => {
    const table = new CallTable();
    for (let at = 0; at < 30_000; at += 1) {
      const own = { workload: `w${at % 1000}`, port: Math.floor(at / 1000) };
      table.add(call(own));
      if (at < 9000) table.add(call({ ...own, kind: 'lookup' }));
    }
    expect(contents(table)).toHaveLength(24_576 + 8192 + 1000);
    // Old denials must not hide the first one of another workload for good.
    const late = call({ workload: 'new', kind: 'connection', timeMs: 2 });
    table.add(late);
    expect(contents(table).at(-1)).toEqual(late);
    expect(contents(table)).toHaveLength(24_576 + 8192 + 1000);
  });
});

it('gives a restarted replica the calls of its peers, and names those that are down', async () => {
  const first = storeOf(100).store;
  first.add([call(), call({ workload: 'db' }), call({ workload: 'unknown' })]);
  const { store, state } = storeOf(200, [first, undefined]);
  expect(await store.copyFromPeers()).toEqual(['witan-1']);
  expect(store.page(undefined)).toMatchObject({ calls: [{}, {}], sinceMs: 100n });
  state.mesh = meshOf('web');
  await store.copyFromPeers();
  expect(store.page(undefined).calls).toMatchObject([{ workload: 'web' }]);
});

describe('the services', () => {
  const owner = testKey();
  const manifest = parse(bytesOf(draftManifest([owner])));
  const binding = new Uint8Array(32).fill(1);

  function fixture() {
    const cluster = {
      generation: 1,
      clusterId: CLUSTER,
      state: { machine: { manifest } },
      engine: { readBarrier: () => Promise.resolve() },
      members: () => [{ incarnation: 'member' }],
    };
    const context = {
      replica: { cluster },
      calls: storeOf(1).store,
      clock: { now: () => 5 },
      crypto: nodeCrypto,
      signing: { confirmed: () => undefined },
    } as unknown as ServiceContext;
    const caller = (service: typeof callService) => async (request: object, peer: object) => {
      const [{ method, handle }] = service(context).methods as unknown as [
        { method: DescMethod; handle: (request: unknown, call: unknown) => Promise<unknown> },
      ];
      return await handle(create(method.input, { ...request }), { peer });
    };
    const claims = { kind: 'workload', workloads: ['web'], generation: 1 };
    const signed = (key = owner, signedBinding = binding, id = CLUSTER): object => {
      const approval = approvalOf(key, readCallsBytes(id, signedBinding));
      return { signature: { ...approval, ownerFingerprint: fromHex(approval.ownerFingerprint) } };
    };
    return {
      signed,
      report: (workload: string, ...calls: readonly object[]) =>
        caller(callReportService)({ workload, calls }, { claims }),
      list: (request: object) => caller(callService)(request, { channelBinding: binding }),
      copy: (spkiSha256: string) => caller(callCopyService)({}, { spkiSha256 }),
    };
  }

  it('take a report only for the workload of the evidence, and only harmless names', async () => {
    const { report, list, signed } = fixture();
    const lookup = { kind: 'lookup', name: 'a.example', workload: 'db' };
    await expect(report('db', lookup)).rejects.toMatchObject({ code: 'WORKLOAD_NOT_YOURS' });
    const bad = [
      { name: '\u001B[2J' },
      { name: 'a'.repeat(254) },
      { kind: 'toString' },
      { port: 65_536 },
    ];
    for (const more of [...bad, { kind: 'started' }]) {
      const refused = report('web', { ...lookup, ...more });
      await expect(refused).rejects.toMatchObject({ code: 'CALLS_MALFORMED' });
    }
    await report('web', lookup);
    expect(await list(signed())).toMatchObject({
      page: { calls: [{ ...lookup, workload: 'web' }] },
    });
  });

  it("answer only an owner's signature for this cluster and connection", async () => {
    const { list, signed } = fixture();
    for (const [request, code] of [
      [{}, 'OWNER_SIGNATURE_MISSING'],
      [signed(testKey()), 'APPROVAL_UNKNOWN_OWNER'],
      [signed(owner, new Uint8Array(32)), 'APPROVAL_SIGNATURE_INVALID'],
      [signed(owner, binding, clusterId('d'.repeat(64))), 'APPROVAL_SIGNATURE_INVALID'],
    ] as const) {
      await expect(list(request)).rejects.toMatchObject({ code });
    }
  });

  it('let only members copy (I12)', async () => {
    const { copy } = fixture();
    await expect(copy('stranger')).rejects.toMatchObject({ code: 'NOT_A_MEMBER' });
    await expect(copy('member')).resolves.toMatchObject({ page: { hasMore: false } });
  });
});

it('replaces a call that was dated while the clock was ahead', () => {
  const table = new CallTable();
  const started = { workload: 'web', kind: 'started', name: '', port: 0 } as const;
  table.add({ ...started, timeMs: 900 }, 1_000);
  table.add({ ...started, timeMs: 5 }, 10);
  expect(table.page(undefined).calls).toEqual([{ ...started, timeMs: 5 }]);
});
