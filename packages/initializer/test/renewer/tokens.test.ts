/** The JWT-SVID profile of the Workload API, with a function in place of the Coordinators. */
import { generateKeyPairSync, sign, type KeyObject } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import { status } from '@grpc/grpc-js';
import { ClientError } from '@witan/client';
import { signJwtSvid, spkiOf, tokenKeySet } from '@witan/keys';
import { ValidateJWTSVIDRequestSchema, ValidateJWTSVIDResponseSchema } from '@witan/protocol';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Identity } from '../../src/shared/identity.ts';
import { listenPrivately } from '../../src/renewer/spiffe/private-socket.ts';
import { PENDING_MAX, TokenCache, type IssueToken } from '../../src/shared/tokens/cache.ts';
import { WorkloadApi } from '../../src/renewer/spiffe/workload-api.ts';
import { callUnary, fetchToken } from '../support/tokens.ts';

const newKey = (): KeyObject => generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
const [KEY, OTHER_KEY] = [newKey(), newKey()];
const ID = 'spiffe://witan-1/workload/web';
const NONE = new Uint8Array();
const IDENTITY: Identity = {
  notBefore: 0,
  spiffeId: ID,
  trustDomain: 'witan-1',
  chain: NONE,
  privateKey: NONE,
  roots: NONE,
  revocationLists: [],
  tokenKeys: tokenKeySet([spkiOf(KEY)], 'jwt-svid'),
  notAfter: Number.POSITIVE_INFINITY,
};

function issue(audiences: readonly string[], key = KEY, now = Date.now()): Promise<string> {
  const times = { now, lifetimeSeconds: 300 };
  const rest = { issuer: undefined, simulated: false };
  return signJwtSvid(key, { spiffeId: ID, audiences, ...times, ...rest });
}

/** Signs without `jose`, which would refuse some of these tokens. */
function craft(header: object, claims: object, key = KEY): string {
  const valid = { sub: ID, aud: 'db', exp: Date.now() / 1000 + 3600 };
  const parts = [
    { alg: 'ES256', ...header },
    { ...valid, ...claims },
  ];
  const text = parts.map((one) => Buffer.from(JSON.stringify(one)).toString('base64url')).join('.');
  const signature = sign('sha256', Buffer.from(text), { key, dsaEncoding: 'ieee-p1363' });
  return `${text}.${signature.toString('base64url')}`;
}

describe('the Workload API', () => {
  const ask = vi.fn<(audiences: readonly string[]) => Promise<string>>();
  let api: WorkloadApi;
  let address = '';

  beforeEach(async () => {
    const directory = mkdtempSync(join(tmpdir(), 'witan-tokens-'));
    ask.mockReset().mockImplementation(issue);
    api = new WorkloadApi(ask);
    api.publish(IDENTITY);
    const path = join(directory, 'api.sock');
    const close = await listenPrivately(path, undefined, (socket) => api.accept(socket));
    address = `unix:${path}`;
    return async () => {
      await close();
      api.close();
      rmSync(directory, { recursive: true });
    };
  });

  async function validate(svid: string, audience = 'db'): Promise<object> {
    const schema = ValidateJWTSVIDRequestSchema;
    const request = toBinary(schema, create(schema, { svid, audience }));
    const response = await callUnary(address, 'ValidateJWTSVID', request);
    return fromBinary(ValidateJWTSVIDResponseSchema, response);
  }

  it('serves a token until the trust bundle changes, and validates it', async () => {
    const token = await fetchToken(address, ['db', 'queue']);
    const claims = { sub: ID, aud: ['db', 'queue'] };
    expect(await validate(token, 'queue')).toMatchObject({ spiffeId: ID, claims });
    expect(await validate(token)).not.toHaveProperty(['claims', 'dev.witan.simulated']);
    expect(await fetchToken(address, ['db', 'queue'], ID)).toBe(token);
    api.publish(IDENTITY);
    expect(await fetchToken(address, ['db', 'queue'])).not.toBe(token);
  });

  it('serves a token with the largest audiences', async () => {
    const audiences = Array.from({ length: 16 }, () => '"'.repeat(512));
    const token = await fetchToken(address, audiences);
    expect(await validate(token, audiences[0])).toMatchObject({ spiffeId: ID });
  });

  it.each([[[]], [['']], [['a\n']], [['a'.repeat(513)]], [Array.from({ length: 17 }, () => 'a')]])(
    'rejects invalid audiences without asking a Coordinator, case %#',
    async (audiences) => {
      await expect(fetchToken(address, audiences)).rejects.toMatchObject({
        code: status.INVALID_ARGUMENT,
        details: expect.stringContaining('KEYS_TOKEN_AUDIENCE_INVALID') as unknown,
      });
      expect(ask).not.toHaveBeenCalled();
    },
  );

  it.each(['FetchJWTSVID', 'ValidateJWTSVID'])('rejects bad requests to %s (I10)', async (name) => {
    const codeOf = (bytes: Uint8Array, caller?: string): Promise<unknown> =>
      callUnary(address, name, bytes, caller).catch((error: { code: number }) => error.code);
    expect(await codeOf(NONE)).toBe(status.INVALID_ARGUMENT);
    expect(await codeOf(Uint8Array.of(10, 200))).toBe(status.INVALID_ARGUMENT);
    expect(await codeOf(Uint8Array.of(10, 1, 97), 'false')).toBe(status.INVALID_ARGUMENT);
    expect(await codeOf(new Uint8Array(65_537))).toBe(status.RESOURCE_EXHAUSTED);
    expect(ask).not.toHaveBeenCalled();
  });

  it('tells a refusal from an outage, and serves no token of another cluster (I12)', async () => {
    const codeOf = (spiffeId?: string): Promise<unknown> =>
      fetchToken(address, ['db'], spiffeId).catch((error: { code: number }) => error.code);
    expect(await codeOf(`${ID}2`)).toBe(status.PERMISSION_DENIED);
    ask.mockRejectedValueOnce(new ClientError('CLIENT_EVIDENCE_REFUSED'));
    expect(await codeOf()).toBe(status.PERMISSION_DENIED);
    ask.mockRejectedValueOnce(new ClientError('CLIENT_UNREACHABLE'));
    expect(await codeOf()).toBe(status.UNAVAILABLE);
    ask.mockResolvedValueOnce(await issue(['db'], OTHER_KEY));
    expect(await codeOf()).toBe(status.UNAVAILABLE);
  });

  it('neither serves nor accepts a token that the host has postdated (I5)', async () => {
    const postdated = await issue(['db'], KEY, Date.now() + 86_400_000);
    await expect(validate(postdated)).rejects.toMatchObject({ code: status.INVALID_ARGUMENT });
    ask.mockResolvedValueOnce(postdated);
    await expect(fetchToken(address, ['db'])).rejects.toMatchObject({ code: status.UNAVAILABLE });
    const skewed = await issue(['db'], KEY, Date.now() + 59_000);
    ask.mockResolvedValueOnce(skewed);
    expect(await fetchToken(address, ['db'])).toBe(skewed);
  });

  it.each([undefined, 'JWT', 'JOSE'])('accepts the type %s', async (typ) => {
    expect(await validate(craft({ typ }, {}))).toMatchObject({ spiffeId: ID });
  });

  it.each([
    ['another key', craft({}, {}, OTHER_KEY)],
    ['an unknown key ID', craft({ kid: 'other' }, {})],
    ['the algorithm none', craft({ alg: 'none' }, {}).replace(/[^.]+$/, '')],
    ['a symmetric algorithm', craft({ alg: 'HS256' }, {})],
    ['another type', craft({ typ: 'at+jwt' }, {})],
    ['another header parameter', craft({ cty: 'JWT' }, {})],
    ['another audience', craft({}, { aud: 'queue' })],
    ['no audience', craft({}, { aud: undefined })],
    ['no expiry', craft({}, { exp: undefined })],
    ['a past expiry', craft({}, { exp: 1 })],
    ['another trust domain', craft({}, { sub: 'spiffe://witan-12/workload/web' })],
    ['a subject that is not text', craft({}, { sub: 1 })],
    ['too many characters', craft({}, { more: 'a'.repeat(32_768) })],
    ['no content', ''],
  ])('rejects a token with %s', async (_what, token) => {
    await expect(validate(token)).rejects.toMatchObject({
      code: status.INVALID_ARGUMENT,
      details: expect.stringContaining('KEYS_TOKEN_INVALID') as unknown,
    });
  });
});

describe('the token cache', () => {
  const source = vi.fn<IssueToken>();
  const textOf = async (audience = 'db'): Promise<unknown> => (await cache.get([audience]))?.text;
  const after = (seconds: number): unknown => vi.setSystemTime(Date.now() + seconds * 1000);
  let cache: TokenCache;

  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['Date'] });
    let count = 0;
    source.mockReset().mockImplementation(() => {
      count += 1;
      return Promise.resolve({ text: `token ${count}`, notAfter: Date.now() + 300_000 });
    });
    cache = new TokenCache(source);
  });
  afterEach(() => vi.useRealTimers());

  it('shares one request, and replaces its token after half of the lifetime', async () => {
    expect(await Promise.all([textOf(), textOf()])).toEqual(['token 1', 'token 1']);
    after(149);
    expect(await textOf()).toBe('token 1');
    after(2);
    expect(await textOf()).toBe('token 2');
  });

  it('covers an outage until shortly before the expiry, but not a refusal', async () => {
    await Promise.all([textOf(), textOf('queue')]);
    source.mockRejectedValue(new ClientError('CLIENT_UNREACHABLE'));
    after(289);
    expect(await textOf()).toBe('token 1');
    after(2);
    await expect(textOf()).rejects.toMatchObject({ code: 'CLIENT_UNREACHABLE' });
    after(-100);
    source.mockRejectedValueOnce(new ClientError('CLIENT_REQUEST_REFUSED'));
    await expect(textOf()).rejects.toMatchObject({ code: 'CLIENT_REQUEST_REFUSED' });
    await expect(textOf('queue')).rejects.toMatchObject({ code: 'CLIENT_UNREACHABLE' });
  });

  it('is bounded (I10)', async () => {
    for (let at = 0; at <= 256; at += 1) await textOf(String(at));
    expect([await textOf('1'), await textOf('0')]).toEqual(['token 2', 'token 258']);
    source.mockReturnValue(new Promise(() => undefined));
    for (let at = 0; at < PENDING_MAX; at += 1) void textOf(`waiting ${at}`);
    expect([await textOf('one more'), await textOf('0')]).toEqual([undefined, 'token 258']);
  });
});
