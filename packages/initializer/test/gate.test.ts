/** The start gate opens after a successful initialization, and at no other time. */
import { existsSync } from 'node:fs';
import { mkdir, readlink, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import {
  bind,
  callCount,
  directory,
  initialize,
  launch,
  output,
  fixture,
  setManifest,
  written,
} from './support/pod.ts';

describe('the start gate', () => {
  it('opens when the initializer succeeds, also a second time', async () => {
    await setManifest();
    expect(await initialize()).toMatchObject({ code: 0 });
    expect((await stat(join(directory, 'witan/.started'))).isDirectory()).toBe(true);
    expect(await written()).not.toContain('.discard-output');
    expect(await initialize()).toMatchObject({ code: 0 });
  });

  it('of a peer pod is a link, which a directory of the forwarder cannot replace', async () => {
    const firstOwners = { keys: [fixture.alice.pair.publicKeyPem], threshold: 1 };
    await bind({ firstOwners }, { peerPod: true });
    await setManifest();
    const gate = join(directory, 'witan/.started');
    expect([await initialize(), await initialize()]).toMatchObject([{ code: 0 }, { code: 0 }]);
    expect(await readlink(gate)).toBe('/dev/witan-started');
    await rm(gate);
    await mkdir(gate);
    expect((await initialize(['--renew-only', '--once'])).stderr).toContain('nothing to renew');
    expect((await initialize()).stderr).toContain('the start gate cannot be opened');
  });

  it('stays closed when the Coordinator refuses the pod', async () => {
    await setManifest(fixture, { ...launch(), hostData: '00'.repeat(32) });
    expect(await initialize()).toMatchObject({ code: 3 });
    expect(await written()).not.toContain('.started');
  });

  it('stays closed, and nothing is requested, while an encrypted volume is missing', async () => {
    const claim = { name: 'data', uid: 0, gid: 0, mounts: [{ name: 'data', subPath: '' }] };
    const firstOwners = { keys: [fixture.alice.pair.publicKeyPem], threshold: 1 };
    await bind({ firstOwners }, { volumes: { ordinals: false, claims: [claim] } });
    await setManifest();
    const { code, stderr } = await initialize();
    expect(stderr).toContain('INITIALIZER_VOLUME_NOT_MOUNTED');
    expect([code, callCount(), await written()]).toEqual([2, 0, []]);
  });

  it('stays closed when the initializer is terminated', async () => {
    expect(await initialize([], { signal: AbortSignal.abort() })).toMatchObject({ code: 1 });
    expect(await written()).not.toContain('.started');
  });

  it.each(['cert.pem', '.discard-output'])('stays closed if %s cannot be written', async (name) => {
    await setManifest();
    await mkdir(join(directory, 'witan', name, 'in-the-way'), { recursive: true });
    expect(await initialize(['--once', '--launcher'])).toMatchObject({ code: 1 });
    expect(await written()).not.toContain('.started');
  });

  it('opens with an executable launcher in place, if one was requested', async () => {
    await setManifest();
    const env = { WITAN_LAUNCHER: 'true' };
    expect(await initialize(['--once'], { env })).toMatchObject({ code: 0 });
    expect((await stat(join(directory, 'witan/.discard-output'))).mode & 0o777).toBe(0o555);
  });
});

describe('the renewer', () => {
  it('fetches and writes nothing before an initializer has run', async () => {
    await setManifest();
    const { code, stderr } = await initialize(['--renew-only', '--timeout', '1']);
    expect(code).toBe(1);
    expect(stderr).toContain('nothing to renew until an initializer has succeeded');
    expect(callCount()).toBe(0);
    expect(await written()).toEqual([]);
  });

  it.each(['.started', 'key.pem', 'cert.pem'])('fetches nothing without %s', async (name) => {
    await setManifest();
    await initialize();
    await rm(join(directory, 'witan', name), { recursive: true });
    expect(await initialize(['--renew-only', '--once'])).toMatchObject({ code: 1 });
    expect(callCount()).toBe(1);
    expect(await written()).not.toContain(name);
  });

  it('that started first serves the certificate before the initializer exits', async () => {
    await setManifest();
    const stop = new AbortController();
    const [socket, ready] = [join(directory, 'api.sock'), join(directory, 'ready')];
    const serving = ['--renew-only', '--workload-api', socket, '--ready-file', ready];
    const renewer = initialize(serving, { signal: stop.signal });
    await vi.waitUntil(() => existsSync(socket), { timeout: 20_000 });
    expect(await initialize(['--wait-for', socket, '--wait-for', ready])).toMatchObject({
      code: 0,
    });
    expect(existsSync(ready)).toBe(true);
    stop.abort();
    await renewer;
  });

  it('keeps the initializer from succeeding while it is absent', async () => {
    await setManifest();
    const env = { WITAN_WAIT_FOR: join(directory, 'ready') };
    const stop = new AbortController();
    const initializer = initialize([], { env, signal: stop.signal });
    await vi.waitUntil(() => existsSync(join(directory, 'witan/.started')), { timeout: 20_000 });
    stop.abort();
    expect(await initializer).toMatchObject({ code: 1 });
  });

  it('takes over once an initializer that started later has succeeded', async () => {
    await setManifest();
    const stop = new AbortController();
    const renewer = initialize(['--renew-only', '--check', '1'], { signal: stop.signal });
    expect(await initialize()).toMatchObject({ code: 0 });
    const [key, certificate] = await Promise.all([output('key.pem'), output('cert.pem')]);
    const isRenewed = async (): Promise<boolean> => !(await output('cert.pem')).equals(certificate);
    await vi.waitUntil(isRenewed, { timeout: 20_000 });
    stop.abort();
    expect(await renewer).toMatchObject({ code: 0 });
    expect(await output('key.pem')).toEqual(key);
  });
});
