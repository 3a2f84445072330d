/** Many pods at once: how many requests for certificates are at work, and whose are dropped. */
import { expect, it } from 'vitest';
import { WorkloadService } from '@witan/protocol';
import type { CallContext } from '@witan/transport';
import type { PeerClaims } from '../../src/evidence/rules.ts';
import type { ServiceContext } from '../../src/services/context.ts';
import { workloadService } from '../../src/services/workload/workload.ts';

const REFUSED = { code: 'POSSESSION_NOT_PROVED' };

/** A service whose first step of each request is counted, and waits until a test says otherwise. */
function service() {
  const steps: string[] = [];
  const held = Promise.withResolvers<never>();
  const cluster = {
    generation: 1,
    engine: { isStopped: false },
    state: { machine: { rotations: { records: [], count: 0 }, secrets: { revision: 0 } } },
  };
  const context = {
    slot: 'witan-0',
    replica: { cluster },
    crypto: {
      verify: ({ publicKey }: { readonly publicKey: Uint8Array }) => {
        steps.push(Buffer.from(publicKey).toString());
        return publicKey.byteLength > 0;
      },
      hash: () => new Uint8Array(32),
    },
    writer: { execute: () => held.promise },
  } as unknown as ServiceContext;
  const registration = workloadService(context);
  const issue = registration.methods.find(
    ({ method }) => method === WorkloadService.method.issueCredentials,
  );
  if (issue?.kind !== 'unary') throw new Error('certificates are asked for one by one');
  const ask = (
    name: string,
    host: string,
    signal = new AbortController().signal,
    deferrable = false,
  ) => {
    const claims = {
      kind: 'workload',
      generation: 1,
      workloads: ['w'],
      claims: { measurements: [] },
    };
    const peer = { claims, remoteAddress: `${host}:1`, channelBinding: new Uint8Array(32) };
    const call = { peer, signal, deadlineMs: Infinity } as unknown as CallContext<PeerClaims>;
    const request = {
      publicKey: Buffer.from(name),
      proofOfPossession: new Uint8Array(),
      requestKey: new Uint8Array(16),
      workload: '',
      deferrable,
    };
    const answer = issue.handle(request as never, call);
    answer.catch(() => undefined);
    return answer;
  };
  return { steps, ask, fail: () => held.reject(new Error('stopped')) };
}

it('has 32 requests at work, lets others wait, and drops those that have gone', async () => {
  const { steps, ask, fail } = service();
  const first = Array.from({ length: 32 }, (_, at) => ask(`${at}`, '10.0.0.1'));
  const leaving = new AbortController();
  const gone = ask('gone', '10.0.0.1', leaving.signal);
  const patient = ask('', '10.0.0.1');
  expect(steps).toHaveLength(32);
  leaving.abort();
  await expect(gone).rejects.toMatchObject({ code: 'CALL_CANCELLED' });
  fail();
  await Promise.allSettled(first);
  await expect(patient).rejects.toMatchObject(REFUSED);
  expect(steps.slice(32)).toEqual(['']);
});

it('lets no host that asks often keep others waiting', async () => {
  const { steps, ask, fail } = service();
  for (let at = 0; at < 40; at += 1) void ask('greedy', '10.0.0.1');
  const modest = ask('modest', '10.0.0.2');
  fail();
  await Promise.allSettled([modest]);
  expect(steps.indexOf('modest')).toBe(33);
});

it('defers requests when the queue is full, but not those of a release (I10)', async () => {
  const { ask, fail } = service();
  const [signal, deferrable] = [new AbortController().signal, true];
  for (let at = 0; at < 32 + 64; at += 1) void ask('greedy', '10.0.0.1', signal, deferrable);
  await expect(ask('', '10.0.0.1', signal, deferrable)).rejects.toMatchObject({
    status: 'RESOURCE_EXHAUSTED',
    code: 'OVERLOADED',
    fields: { retryAfterMs: 250 },
  });
  const queued = [ask('', '10.0.0.1'), ask('', '10.0.0.2', signal, deferrable)];
  fail();
  for (const answer of queued) await expect(answer).rejects.toMatchObject(REFUSED);
});
