/** Callers without credentials cannot take more than their share of one memory budget (I10). */
import { once } from 'node:events';
import { createServer, IncomingMessage } from 'node:http';
import { connect, type AddressInfo, type Socket } from 'node:net';
import { gzipSync } from 'node:zlib';
import { create, fromBinary, toBinary, type DescMessage } from '@bufbuild/protobuf';
import fc from 'fast-check';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ApproveRequestSchema, SubmitShareRequestSchema, UserService } from '@witan/protocol';
import { CallGuards, REQUEST_ELEMENTS_MAX } from '../src/server/call-guard.ts';
import { MemoryBudget, serveWithoutPipelining, serviceRegistration } from '../src/index.ts';
import { countElements } from '../src/server/message-elements.ts';
import { MessageReader } from '../src/server/message-reader.ts';
import { attackServer, helloOf } from './support/attacker.ts';
import { closeAll, codeOf, serve, userHandlers } from './support/fixture.ts';
import { makeIdentity } from './support/identity.ts';

const MIB = 1024 * 1024;
const { setManifest, getStatus, getDeployment } = UserService.method;

afterEach(closeAll);

describe('the budget', () => {
  function holders(budget: MemoryBudget) {
    const evicted: string[] = [];
    const hold = (name: string, bytes: number, more: object = {}) => {
      const account = budget.open({
        caller: [name.charAt(0)],
        evict: () => evicted.push(name),
        ...more,
      });
      account.add(bytes);
      return account;
    };
    return { evicted, hold };
  }

  it('evicts the largest connection of the caller that holds the most', () => {
    const budget = new MemoryBudget(100);
    const { evicted, hold } = holders(budget);
    hold('a1', 20);
    const largest = hold('a2', 30);
    hold('a3', 20);
    hold('b1', 50);
    largest.add(-30);
    expect([evicted, budget.usedBytes]).toEqual([['a2'], 90]);
  });

  it('evicts expendable holders first, and counts no allowance', () => {
    const { evicted, hold } = holders(new MemoryBudget(100));
    hold('a', 500, { allowanceBytes: 500, isExpendable: true });
    hold('b', 10, { isExpendable: true });
    hold('c', 95);
    expect(evicted).toEqual(['b']);
  });
});

it("keeps room for others while one address's handlers outlast its connections", async () => {
  const budget = new MemoryBudget(MIB);
  const guards = new CallGuards(budget);
  const { promise: slow, resolve: finish } = Promise.withResolvers<void>();
  let running = 0;
  const call = (source: string, bytes: number, work = Promise.resolve()): Promise<string> => {
    const account = budget.open({ caller: [source], evict: () => undefined });
    const schema = setManifest.input;
    const request = toBinary(schema, create(schema, { manifest: new Uint8Array(bytes) }));
    const guard = guards.guardOf('initializer', source, account);
    const served = guard.serve(schema, request, new AbortController().signal, () => {
      running += bytes;
      return work;
    });
    account.close();
    return codeOf(served);
  };
  const abandoned = [MIB / 4, MIB / 32, 1].flatMap((bytes) =>
    Array.from({ length: 32 }, () => call('stranger', bytes, slow)),
  );
  expect(running).toBeLessThan(2 * MIB);
  expect(await call('owner', MIB / 4)).toBe('NO_ERROR');
  finish();
  expect(new Set(await Promise.all(abandoned))).toEqual(new Set(['NO_ERROR', 'OVERLOADED']));
  expect(await call('stranger', MIB / 4)).toBe('NO_ERROR');
});

function framed(message: Uint8Array, flag = 0): Buffer {
  const prefix = Buffer.of(flag, 0, 0, 0, 0);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

describe('the message reader', () => {
  const reader = (isStream: boolean, hold: (bytes: number) => void = () => undefined) =>
    new MessageReader({ messageBytesMax: 64, isStream, hold });

  it('finds the same messages however the bytes are cut', () => {
    const messages = fc.array(fc.uint8Array({ maxLength: 64 }), { maxLength: 8 });
    fc.assert(
      fc.property(messages, fc.integer({ min: 1, max: 99 }), (sent, size) => {
        let held = 0;
        const stream = reader(true, (bytes) => (held += bytes));
        const bytes = Buffer.concat(sent.map((one) => framed(one)));
        const found: Buffer[] = [];
        for (let at = 0; at < bytes.length; at += size) {
          found.push(...stream.write(bytes.subarray(at, at + size)));
        }
        expect([found, held]).toEqual([sent.map((one) => framed(one)), 0]);
      }),
    );
  });

  it.for([
    ['a compressed message', true, framed(gzipSync(Buffer.alloc(1000)), 1)],
    ['a length above the limit', true, framed(Buffer.alloc(65)).subarray(0, 5)],
    ['a frame full of empty messages', true, Buffer.alloc(16_000)],
    ['a second message of a unary call', false, Buffer.alloc(10)],
  ] as const)('refuses %s', ([, isStream, bytes]) => {
    expect(() => reader(isStream).write(bytes)).toThrow(
      expect.objectContaining({ code: 'REQUEST_FRAMING_REFUSED' }),
    );
  });
});

describe('the element count', () => {
  function objectsIn(value: unknown): number {
    if (typeof value !== 'object' || value === null) return 0;
    if (value instanceof Uint8Array) return 1;
    const inner = Object.values(value).reduce((sum: number, one) => sum + objectsIn(one), 0);
    return inner + (Array.isArray(value) ? value.length : 1);
  }

  it('bounds what the decoder makes of any bytes that it accepts', () => {
    // Mostly tags and lengths, so that many inputs are accepted.
    const byte = fc.constantFrom(
      0,
      0,
      0,
      1,
      2,
      4,
      6,
      0x08,
      0x0a,
      0x0b,
      0x12,
      0x1a,
      0x20,
      0x22,
      0x28,
      0x80,
    );
    const schemas = fc.constantFrom<DescMessage>(ApproveRequestSchema, SubmitShareRequestSchema);
    let accepted = 0;
    fc.assert(
      fc.property(schemas, fc.array(byte, { maxLength: 12 }), (schema, list) => {
        const bytes = Uint8Array.from(list);
        let count: number;
        let message: object;
        try {
          count = countElements(schema, bytes, 100);
          message = fromBinary(schema, bytes);
        } catch {
          return;
        }
        accepted += Number(count > 0);
        expect(objectsIn(message)).toBeLessThanOrEqual(objectsIn(create(schema)) + 6 * count);
      }),
      { numRuns: 20_000 },
    );
    expect(accepted).toBeGreaterThan(100);
  });

  it('counts nested lists, and refuses a list that is disguised as a number', () => {
    const nextManifest = { approvals: Array.from({ length: 50 }, () => ({})) };
    const schema = SubmitShareRequestSchema;
    const bytes = toBinary(schema, create(schema, { nextManifest }));
    expect(countElements(schema, bytes, 100)).toBe(51);
    expect(countElements(schema, bytes, 10)).toBe(11);
    // Field 4 as a varint, followed by what looks like one unknown field.
    expect(() => countElements(schema, Uint8Array.of(0x20, 2, 0x32, 0), 100)).toThrow('wire type');
  });
});

describe('a server', () => {
  it.for(['client', 'initializer'] as const)(
    'refuses too many elements from a %s',
    async (role) => {
      const connection = await (await serve()).connect(role);
      const approvals = Array.from({ length: REQUEST_ELEMENTS_MAX + 1 }, () => ({}));
      await expect(
        connection.unary(setManifest, { approvals }, { timeoutMs: 20_000 }),
      ).rejects.toMatchObject({
        detail: { code: 'REQUEST_TOO_COMPLEX' },
      });
    },
  );

  it('closes the connection that holds the most, and releases all memory', async () => {
    const { promise: released, resolve: release } = Promise.withResolvers<object>();
    const handlers = { ...userHandlers, setManifest: () => released };
    const fixture = await serve({
      limits: { memoryBytesMax: 3 * MIB },
      services: () => [serviceRegistration(UserService, handlers)],
    });
    const [small, large] = [await fixture.connect('client'), await fixture.connect('client')];
    const options = { timeoutMs: 20_000 };
    const waiting = small.unary(setManifest, { manifest: new Uint8Array(MIB / 2) }, options);
    const evicted = large.unary(setManifest, { manifest: new Uint8Array(1.25 * MIB) }, options);
    expect(await codeOf(evicted)).toBe('CONNECTION_LOST');
    expect((await fixture.event('connection-dropped')).error.code).toBe('MEMORY_BUDGET_EXCEEDED');
    release({});
    await waiting;
    await small.unary(getStatus, {}, options);
    await vi.waitFor(() => expect(fixture.server.memory.usedBytes).toBe(0), 10_000);
  });

  it('sends large responses to workloads in turn instead of evicting them', async () => {
    const manifest = new Uint8Array(MIB / 4);
    const handlers = { ...userHandlers, getDeployment: () => Promise.resolve({ manifest }) };
    const fixture = await serve({
      limits: { memoryBytesMax: 2 * MIB },
      services: () => [serviceRegistration(UserService, handlers)],
    });
    const pod = await fixture.connect('initializer');
    const calls = Array.from({ length: 6 }, () =>
      pod.unary(getDeployment, {}, { timeoutMs: 20_000 }),
    );
    expect(await Promise.all(calls.map(codeOf))).toEqual(calls.map(() => 'NO_ERROR'));
  });

  it('counts unfinished evidence', async () => {
    const fixture = await serve({ limits: { memoryBytesMax: MIB } });
    const end = await attackServer(fixture.port, makeIdentity());
    end.hello(helloOf('initializer'));
    end.socket.write(Buffer.concat([Buffer.of(2, 0, 0x10, 0, 0), Buffer.alloc(MIB - 1)]));
    expect((await fixture.event('connection-dropped')).error.code).toBe('MEMORY_BUDGET_EXCEEDED');
    await end.drain();
    expect(fixture.server.memory.usedBytes).toBe(0);
  });
});

it.for(['Host: a\r\n', '', 'Host: a\r\nExpect: x\r\n', 'Host: a\r\nExpect: 100-continue\r\n'])(
  'stops parsing pipelined HTTP requests with the headers %j',
  async (headers) => {
    let parsed = 0;
    class Counted extends IncomingMessage {
      constructor(socket: Socket) {
        super(socket);
        parsed += 1;
      }
    }
    const server = createServer({ IncomingMessage: Counted });
    serveWithoutPipelining(server, (_request, response) => void response.end());
    onTestFinished(() => void server.close());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
    socket.on('error', () => undefined).resume();
    socket.end(`GET / HTTP/1.1\r\n${headers}\r\n`.repeat(2000));
    await new Promise((closed) => socket.on('close', closed));
    expect(parsed).toBeGreaterThan(1);
    expect(parsed).toBeLessThan(100);
  },
);
