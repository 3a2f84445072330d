/** Every call of every service that clients use is checked against the floor (I6, I15). */
import { readdirSync, readFileSync } from 'node:fs';
import { create, type DescMessage, type DescMethod, type DescService } from '@bufbuild/protobuf';
import { WORKLOAD } from '@witan/client/testing';
import { epoch, generation, unixMillis } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { NEWER_STATE_GIVEN_UP, type Recovery } from '@witan/manifest';
import * as protocol from '@witan/protocol';
import { describe, expect, it } from 'vitest';
import { Anchors } from '../src/connection/anchors.ts';
import type { Attempt } from '../src/connection/connector.ts';
import { askAsOwner } from '../src/connection/history.ts';
import { memoryFloorStore, type Client, type FloorStore } from '../src/index.ts';
import { ResponseGuard } from '../src/responses/response-guard.ts';
import { code, Harness } from './support/harness.ts';

const harness = new Harness();

const SERVICES = (Object.values(protocol) as Partial<DescService>[]).filter(
  (one): one is DescService =>
    one.kind === 'service' && /^witan\.(user|workload)\./.test(one.typeName ?? ''),
);
/** They return no state. Adding a name here takes a call out of the floor's protection. */
const STATELESS = [
  'CanStop',
  'StepDown',
  'GetRecovery',
  'SubmitShare',
  'RestoreBackup',
  'ReportCalls',
];
const METHODS = SERVICES.flatMap(({ methods }) => methods)
  .filter(({ name }) => !STATELESS.includes(name))
  .map((method) => [method.name, method] as const);

/** A response with the cluster's current state in every field that can hold it. */
function responseOf(schema: DescMessage, isMarked: boolean = true): object {
  const { cluster } = harness.fixture;
  const values: Readonly<Record<string, unknown>> = {
    clusterId: cluster.idBytes(),
    generation: 1n,
    rootCertificate: cluster.root?.certificateDer,
    historyPublicKey: cluster.historyPublicKey,
    highWaterMark: isMarked ? cluster.mark() : undefined,
    highWaterMarkConfirmed: true,
    ...(schema === protocol.GetHistoryResponseSchema && {
      records: [{ transition: cluster.wireTransition(1) }],
      recoveries: cluster.wireRecoveries().map(({ recovery }) => recovery),
    }),
  };
  const fields = schema.fields.map((field) => {
    const isNested = field.fieldKind === 'message' && !(field.localName in values);
    return [
      field.localName,
      isNested ? responseOf(field.message) : values[field.localName],
    ] as const;
  });
  return create(schema, Object.fromEntries(fields));
}

/** Makes one call through a guard that knows what the client knows. */
async function call(
  { known }: Client,
  method: DescMethod,
  respond: (asked: DescMethod) => object = (asked) => responseOf(asked.output),
) {
  const connection = {
    peer: {},
    unary: (asked: DescMethod) => Promise.resolve(respond(asked)),
    stream: async function* (asked: DescMethod) {
      yield await Promise.resolve(respond(asked));
    },
  };
  const settings = { crypto: nodeCrypto } as never;
  const guard = new ResponseGuard(new Anchors(known, nodeCrypto), settings, askAsOwner);
  const { states } = await guard.run({ connection } as unknown as Attempt, async (attempt) => {
    if (method.methodKind === 'unary') await attempt.connection.unary(method as never, {});
    else for await (const _ of attempt.connection.stream(method as never, [] as never));
  });
  return states.at(-1)?.mark.mark;
}

/** Recovers from disks that lack the last entries, and then grows past them. */
function rollBack(entries: number, changes: Partial<Recovery> = {}): void {
  const { cluster } = harness.fixture;
  const [index, transitionHash] = [cluster.index - entries, cluster.head];
  const from = { epoch: epoch(cluster.epoch), term: 1, generation: generation(1), transitionHash };
  cluster.recover({ from: { ...from, index }, ...changes });
  cluster.index += 100;
}

describe('the response guard', () => {
  it('is tested with every service that the proto files define for clients', async () => {
    harness.empty();
    const defined = ['user', 'workload'].flatMap((name) => {
      const directory = new URL(`../../../proto/witan/${name}/v1/`, import.meta.url);
      const texts = readdirSync(directory).map((file) => readFileSync(new URL(file, directory)));
      return texts.join('\n').match(/(?<=^service )\w+/gm) ?? [];
    });
    expect(SERVICES.map(({ name }) => name).toSorted()).toEqual(defined.toSorted());
  });

  it('takes a mark from every call, and refuses rollbacks that owners did not accept', async () => {
    const client = await harness.settled();
    const { cluster } = harness.fixture;
    const outcomes = async (): Promise<object> =>
      Object.fromEntries(
        await Promise.all(
          METHODS.map(
            async ([name, method]) =>
              [
                name,
                await call(client, method).then(
                  (mark) => mark?.commitIndex,
                  (error: { readonly fields?: { readonly check: string } }) => error.fields?.check,
                ),
              ] as const,
          ),
        ),
      );
    const all = (outcome: unknown): object =>
      Object.fromEntries(METHODS.map(([name]) => [name, outcome]));
    cluster.index += 1;
    expect(await outcomes()).toEqual(all(cluster.index));
    cluster.index -= 2;
    expect(await outcomes()).toEqual(all('lower-index'));
    rollBack(0);
    expect(await outcomes()).toEqual(all('recovered-from-lower-index'));
    rollBack(0, { acceptedMissing: [NEWER_STATE_GIVEN_UP] });
    expect(await outcomes()).toEqual(all(cluster.index));
  });

  it('reads a mark where an older Coordinator sends none, and requires it elsewhere', async () => {
    const client = await harness.settled();
    const { getRotations, getRevocations } = protocol.RotationService.method;
    const respond = ({ output, name }: DescMethod): object =>
      responseOf(output, name === 'GetHistory');
    harness.fixture.cluster.index += 1;
    const mark = await call(client, getRotations, respond);
    expect(mark?.commitIndex).toBe(harness.fixture.cluster.index);
    await expect(call(client, getRevocations, respond)).rejects.toThrow(
      code('CLIENT_MARK_INVALID'),
    );
  });

  it('repeats a change without a mark if a recovery may have undone it', async () => {
    const client = await harness.settled();
    const sent: number[] = [];
    await call(client, protocol.RotationService.method.rotate, ({ output, name }) => {
      if (name === 'Rotate' && sent.push(harness.fixture.cluster.epoch) === 1) rollBack(0);
      return responseOf(output);
    });
    expect(sent).toEqual([1, 2]);
  });
});

describe('a client (I15)', () => {
  const pod = (store: FloorStore): Client =>
    harness.fixture.client({ prover: harness.hardware.prover(WORKLOAD), store });

  it('in a running pod follows a rollback only after owners accepted the loss', async () => {
    await harness.settled();
    const client = pod(memoryFloorStore());
    await client.getTrust();
    rollBack(1);
    await expect(client.getTrust()).rejects.toThrow(code('CLIENT_BELOW_FLOOR'));
    await expect(client.getTrust({ isHedged: true })).rejects.toThrow(code('CLIENT_BELOW_FLOOR'));
    rollBack(0, { acceptedMissing: [NEWER_STATE_GIVEN_UP] });
    await client.getTrust();
    expect(client.known.floor?.epoch).toBe(3);
  });

  it('in a pod reports its calls to no state below its floor, and raises none', async () => {
    await harness.settled();
    const { cluster, replicas } = harness.fixture;
    const client = pod(memoryFloorStore());
    await client.getTrust();
    const { floor } = client.known;
    const report = { workload: '', calls: [] };
    cluster.index += 1;
    await client.reportCalls(report);
    expect(client.known.floor).toEqual(floor);
    rollBack(2);
    await expect(client.reportCalls(report)).rejects.toThrow(code('CLIENT_BELOW_FLOOR'));
    expect(replicas[0]?.calls.filter((name) => name === 'reportCalls')).toHaveLength(1);
  });

  it('in a pod refuses a second recovery into the epoch that it has seen', async () => {
    await harness.settled();
    const { cluster } = harness.fixture;
    cluster.recover();
    const client = pod(memoryFloorStore());
    await client.getTrust();
    client.close();
    const other = cluster.recoveries.map((one) => ({ ...one, timeMs: unixMillis(5) }));
    cluster.recoveries.splice(0, 1, ...other);
    await expect(client.getTrust()).rejects.toThrow(code('CLIENT_HISTORY_FORKED'));
  });

  it('stores the mark of a status, and refuses a rollback in one', async () => {
    await harness.settled();
    const store = memoryFloorStore();
    await harness.fixture.client({ store }).getDeployment();
    harness.fixture.cluster.index += 5;
    await harness.fixture.client({ store }).getStatus();
    expect(await store.list()).toMatchObject([
      { floor: { commitIndex: harness.fixture.cluster.index } },
    ]);
    rollBack(1);
    const refused = [{ error: { code: 'CLIENT_BELOW_FLOOR' } }];
    expect(await harness.fixture.client({ store }).getStatus()).toMatchObject(refused);
  });

  it('keeps the floor of another process against a recovery from below it', async () => {
    await harness.settled();
    const store = memoryFloorStore();
    const slow = harness.fixture.client({ store });
    await slow.getDeployment();
    harness.fixture.cluster.index += 5;
    await harness.fixture.client({ store }).getDeployment();
    rollBack(1);
    await expect(slow.getDeployment()).rejects.toThrow(code('CLIENT_BELOW_FLOOR'));
    expect(await store.list()).toMatchObject([{ floor: { epoch: 1 } }]);
  });
});
