/** How a replica gets, renews and replaces its token at a Vault with several nodes (I10). */
import { writeFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { clusterId } from '@witan/core';
import { startTransitServer, type TransitServer } from '@witan/coordinator/testing';
import { createSeed, parseTransitSettings, type TransitSettings } from '@witan/keys';
import { VirtualScheduler } from '@witan/testkit';
import { envelopeProvider, type SealingProvider } from '../../src/sealing/envelope.ts';
import { VaultClient } from '../../src/sealing/vault-client.ts';
import { VaultToken } from '../../src/sealing/vault-token.ts';
import { vaultTransit } from '../../src/sealing/vault-transit.ts';
import { useScratch } from '../support/scratch.ts';

const scratch = useScratch('vault-login');
const binding = { clusterId: clusterId('c'.repeat(64)), label: 'seed' };
const seed = createSeed();
let server: TransitServer;

beforeAll(async () => {
  server = await startTransitServer();
  server.createKey('witan');
});

afterAll(() => server.close());

function settingsWith(change: object): TransitSettings {
  const { address, certificateAuthorities } = server;
  const given = { provider: 'vault-transit', key: 'witan', address, certificateAuthorities };
  const parsed = parseTransitSettings({ ...given, ...change });
  if ('field' in parsed) throw new Error(`${parsed.field}: ${parsed.expected}`);
  return parsed;
}

function file(name: string, content: string): string {
  const path = join(scratch, name);
  writeFileSync(path, content);
  return path;
}

function tokenOf(change: object): VaultToken {
  const settings = settingsWith(change);
  return new VaultToken(new VaultClient(settings, 5_000), settings.login);
}

function providerOf(change: object): {
  readonly provider: SealingProvider;
  readonly scheduler: VirtualScheduler;
  readonly events: readonly string[];
} {
  const scheduler = new VirtualScheduler();
  const events: string[] = [];
  const onEvent = (event: string, fields: object): void => {
    events.push(`${event} ${JSON.stringify(fields)}`);
  };
  const wrapper = vaultTransit(settingsWith(change), { scheduler, onEvent });
  return { provider: envelopeProvider(wrapper), scheduler, events };
}

function refusalOf(code: string, fields: object = {}) {
  return expect.objectContaining({
    code,
    fields: expect.objectContaining(fields) as unknown,
  }) as Error;
}

describe('a login', () => {
  it('sends what its method takes, read anew each time', async () => {
    const jwtFile = file('jwt', 'a.service.account\n');
    const secretIdFile = file('secret-id', 'a-secret-id');
    server.logins.set('kubernetes', { role: 'witan', jwt: 'a.service.account' });
    server.logins.set('cloud/jwt', { role: 'coordinators', jwt: 'a.service.account' });
    server.logins.set('approle', { role_id: 'an-id', secret_id: 'a-secret-id' });
    const logins = [
      { method: 'kubernetes', role: 'witan', jwtFile },
      { method: 'jwt', mount: 'cloud/jwt', role: 'coordinators', jwtFile },
      { method: 'approle', roleId: 'an-id', secretIdFile },
    ];
    for (const login of logins) {
      const { provider } = providerOf({ login });
      const wrapped = await provider.wrap(seed, binding);
      expect((await provider.unwrap(wrapped, binding)).equals(seed), login.method).toBe(true);
      provider.close();
    }
    file('jwt', 'the.next.one');
    server.logins.set('kubernetes', { role: 'witan', jwt: 'the.next.one' });
    const token = tokenOf({ login: logins[0] });
    expect(server.tokens.has(await token.current())).toBe(true);
  });

  it('takes a JWT from the attestation agent of the guest', async () => {
    const answers = ['{"token":"an.attestation.token","tee_keypair":"-----"}', 'plain.text.jwt'];
    const asked: string[] = [];
    let isBroken = false;
    const agent = createServer((request, response) => {
      asked.push(request.url ?? '');
      const answer = answers.shift();
      if (isBroken) request.socket.destroy();
      response.writeHead(answer === undefined ? 500 : 200);
      response.end(answer ?? 'no evidence');
    });
    await new Promise<void>((resolve) => agent.listen(0, '127.0.0.1', resolve));
    const origin = `http://127.0.0.1:${(agent.address() as AddressInfo).port}`;
    const jwtUrl = `${origin}/aa/token?token_type=kbs`;
    const login = { method: 'jwt', role: 'witan', jwtUrl };
    try {
      server.logins.set('jwt', { role: 'witan', jwt: 'an.attestation.token' });
      expect(server.tokens.has(await tokenOf({ login }).current())).toBe(true);
      server.logins.set('jwt', { role: 'witan', jwt: 'plain.text.jwt' });
      expect(server.tokens.has(await tokenOf({ login }).current())).toBe(true);
      expect(asked).toEqual(Array(2).fill('/aa/token?token_type=kbs'));
      await expect(tokenOf({ login }).current()).rejects.toThrow(
        refusalOf('COORDINATOR_SEALING_TOKEN_UNREADABLE', { url: jwtUrl, reason: 'status 500' }),
      );
      isBroken = true;
      await expect(tokenOf({ login }).current()).rejects.toThrow(
        refusalOf('COORDINATOR_SEALING_TOKEN_UNREADABLE', { reason: 'ECONNRESET' }),
      );
    } finally {
      agent.closeAllConnections();
      await new Promise((resolve) => agent.close(resolve));
    }
  });

  it('that is refused says so, without the credential', async () => {
    const jwtFile = file('jwt', 'a.secret.jwt');
    server.logins.delete('kubernetes');
    const { provider } = providerOf({ login: { method: 'kubernetes', role: 'witan', jwtFile } });
    const error: unknown = await provider.wrap(seed, binding).catch((cause: unknown) => cause);
    expect(error).toEqual(
      refusalOf('COORDINATOR_SEALING_LOGIN_REFUSED', { method: 'kubernetes', status: 403 }),
    );
    const { inspect } = await import('node:util');
    expect(inspect(error, { depth: 10, showHidden: true })).not.toContain('a.secret.jwt');
    expect(provider.state()).toEqual({ failure: 'COORDINATOR_SEALING_LOGIN_REFUSED' });
    rmSync(jwtFile);
    await expect(provider.wrap(seed, binding)).rejects.toThrow(
      refusalOf('COORDINATOR_SEALING_TOKEN_UNREADABLE', { file: jwtFile }),
    );
  });
});

describe('a token', () => {
  const login = { method: 'approle', roleId: 'an-id', secretIdFile: '' };

  function logInWith(leaseSeconds: number, isRenewable: boolean): VaultToken {
    login.secretIdFile = file('secret-id', 'a-secret-id');
    server.logins.set('approle', { role_id: 'an-id', secret_id: 'a-secret-id' });
    server.lease = { leaseSeconds, isRenewable };
    return tokenOf({ login });
  }

  it('of a login is renewed, and replaced when a renewal gives little or is refused', async () => {
    const token = logInWith(3600, true);
    const first = await token.current();
    expect(await token.renew()).toEqual({ secondsLeft: 3600, canBeRenewed: true });
    expect(await token.current()).toBe(first);
    const known = server.tokens.get(first);
    if (known !== undefined) known.renewedSeconds = 1000;
    expect(await token.renew()).toEqual({ secondsLeft: 3600, canBeRenewed: true });
    const second = await token.current();
    expect(second).not.toBe(first);
    server.tokens.delete(second);
    await token.renew();
    expect(await token.current()).not.toBe(second);
  });

  it('of a login that cannot be renewed is replaced by another login', async () => {
    const token = logInWith(600, false);
    const first = await token.current();
    expect(await token.renew()).toEqual({ secondsLeft: 600, canBeRenewed: true });
    expect(await token.current()).not.toBe(first);
  });

  it('stays in use while the service is away', async () => {
    const token = logInWith(3600, true);
    const first = await token.current();
    server.sealed = true;
    await expect(token.renew()).rejects.toThrow(refusalOf('COORDINATOR_SEALING_SERVICE_SEALED'));
    server.sealed = false;
    expect(await token.current()).toBe(first);
  });

  it('from a file is renewed where it can be, and its end is said where it cannot', async () => {
    const tokenFile = file('token', server.token);
    const token = tokenOf({ tokenFile });
    expect(await token.renew()).toEqual({ canBeRenewed: false });
    const made = { leaseSeconds: 3600, isRenewable: true, renewedSeconds: 3600 };
    server.tokens.set('periodic', made);
    server.tokens.set('at-its-maximum', { ...made, renewedSeconds: 900 });
    server.tokens.set('batch', { ...made, isRenewable: false });
    const lives = [
      ['periodic', { secondsLeft: 3600, canBeRenewed: true }],
      ['at-its-maximum', { secondsLeft: 900, canBeRenewed: false }],
      ['batch', { secondsLeft: 1800, canBeRenewed: false }],
      ['unknown', { canBeRenewed: false }],
    ] as const;
    for (const [name, life] of lives) {
      file('token', name);
      expect(await token.renew(), name).toEqual(life);
    }
  });

  it('that was revoked is replaced in the middle of the work', async () => {
    logInWith(3600, true);
    const { provider } = providerOf({ login });
    const wrapped = await provider.wrap(seed, binding);
    server.tokens.clear();
    expect((await provider.unwrap(wrapped, binding)).equals(seed)).toBe(true);
    expect(server.tokens.size).toBe(1);
  });
});

describe('a provider', () => {
  it('checks its access for as long as it runs, and says until when it lasts', async () => {
    server.tokens.set('batch', { leaseSeconds: 7200, isRenewable: false, renewedSeconds: 0 });
    const { provider, scheduler, events } = providerOf({ tokenFile: file('token', 'batch') });
    expect(provider.state()).toEqual({});
    await provider.wrap(seed, binding);
    server.requests.length = 0;
    const checks = (): number => server.requests.filter((path) => path.includes('/keys/')).length;
    await expect.poll(() => scheduler.run(3_600_000).then(checks)).toBeGreaterThan(2);
    const { succeededAtMs = 0, tokenEndsAtMs = 0, failure } = provider.state();
    expect(failure).toBeUndefined();
    expect(Math.abs(tokenEndsAtMs - succeededAtMs - 3_600_000)).toBeLessThan(60_000);
    expect(events.join()).toContain('sealing provider token expires soon');
    file('token', 'revoked');
    await expect
      .poll(() => scheduler.run(3_600_000).then(() => provider.state().failure))
      .toBe('COORDINATOR_SEALING_FORBIDDEN');
    expect(events.join()).toContain('sealing provider not ready');
    provider.close();
    server.requests.length = 0;
    await scheduler.run(86_400_000);
    expect(server.requests).toEqual([]);
  });
});

describe('several nodes', () => {
  it('are asked one after the other, beginning with the one that served', async () => {
    const [second, third] = [await server.startNode(), await server.startNode()];
    const tokenFile = file('token', server.token);
    const address = [server, second, third].map((node) => node.address);
    const { provider } = providerOf({ address, tokenFile });
    try {
      const wrapped = await provider.wrap(seed, binding);
      server.sealed = true;
      second.fault = { kind: 'answer', status: 500, body: '{"errors":["no active node"]}' };
      expect((await provider.unwrap(wrapped, binding)).equals(seed)).toBe(true);
      server.requests.length = 0;
      expect((await provider.unwrap(wrapped, binding)).equals(seed)).toBe(true);
      expect(server.requests).toEqual([]);
      third.fault = { kind: 'broken' };
      await expect(provider.unwrap(wrapped, binding)).rejects.toThrow(
        refusalOf('COORDINATOR_SEALING_HTTP_STATUS', { status: 500 }),
      );
      second.fault = undefined;
      expect((await provider.unwrap(wrapped, binding)).equals(seed)).toBe(true);
    } finally {
      server.sealed = false;
      await second.close();
      await third.close();
    }
  });

  it('that redirect are followed to measured addresses alone, with the token', async () => {
    const [standby, stranger] = [await server.startNode(), await server.startNode()];
    const tokenFile = file('token', server.token);
    const { provider } = providerOf({ address: [standby.address, server.address], tokenFile });
    const alone = providerOf({ address: standby.address, tokenFile }).provider;
    try {
      standby.fault = { kind: 'redirect', to: server.address };
      const wrapped = await provider.wrap(seed, binding);
      expect((await provider.unwrap(wrapped, binding)).equals(seed)).toBe(true);
      const targets = [
        stranger.address,
        server.address,
        server.address.replace('https:', 'http:'),
        server.address.replace('localhost', '127.0.0.1'),
      ];
      for (const target of targets) {
        standby.fault = { kind: 'redirect', to: target };
        await expect(alone.wrap(seed, binding), target).rejects.toThrow(
          refusalOf('COORDINATOR_SEALING_REDIRECT_REFUSED', { expected: standby.address }),
        );
      }
      expect(stranger.requests).toEqual([]);
      standby.fault = { kind: 'redirect', to: standby.address };
      standby.requests.length = 0;
      await expect(alone.wrap(seed, binding)).rejects.toThrow(
        refusalOf('COORDINATOR_SEALING_REDIRECT_REFUSED', { expected: 'at most 3 redirects' }),
      );
      expect(standby.requests).toHaveLength(4);
    } finally {
      await standby.close();
      await stranger.close();
    }
  });
});
