/** The token service against a scripted state. An integration test uses a cluster. */
import { create } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';
import { clusterId, fromBase64Url, fromUtf8, Secret } from '@witan/core';
import { SIMULATED_CLAIM } from '@witan/keys';
import { IssueTokenRequestSchema } from '@witan/protocol';
import type { ServiceContext } from '../../src/services/context.ts';
import { issueToken } from '../../src/services/workload/tokens.ts';

it.each([true, false])('marks a token as its CA is marked: %s (I11)', async (simulated) => {
  const web = {
    referenceValues: [],
    ordinals: { start: 0, count: 1 },
    encryptedVolumes: [],
    certificateLifetimeSeconds: 3600,
  };
  const machine = {
    generation: 2,
    // It no longer lists a development root.
    manifest: { coordinators: [], workloads: new Map([['web', web]]) },
    rotations: { root: { phase: 'idle', active: 0 }, seedOfRoot: () => 1 },
  };
  const cluster = {
    generation: 2,
    clusterId: clusterId('c'.repeat(64)),
    seeds: { of: () => new Secret(new Uint8Array(32).fill(1)) },
    state: { machine },
    engine: { readBarrier: () => Promise.resolve() },
  };
  const context = {
    replica: { cluster },
    clock: { now: () => 0 },
    counters: { count: () => undefined },
    signing: { confirmed: () => undefined, mark: () => undefined, meshCa: () => ({ simulated }) },
  } as unknown as ServiceContext;
  const peer = { claims: { kind: 'workload', workloads: ['web'], generation: 2 } } as never;
  const request = create(IssueTokenRequestSchema, { audiences: ['db'] });
  const { token = '' } = await issueToken(context, request, peer);
  const [, claims = ''] = token.split('.');
  expect(fromUtf8(fromBase64Url(claims)).includes(SIMULATED_CLAIM)).toBe(simulated);
});
