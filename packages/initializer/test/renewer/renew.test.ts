/** Renewal, and versions of secrets, against real attested servers with simulated hardware. */
import { X509Certificate, createPrivateKey, generateKeyPairSync } from 'node:crypto';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { spkiOf } from '@witan/keys';
import { PublicError } from '@witan/transport';
import {
  hardware,
  fixture,
  directory,
  launch,
  setManifest,
  initialize,
  output,
  written,
  callCount,
  type Result,
} from '../support/pod.ts';

describe('an initializer that renews', () => {
  /** Runs until `until` holds of what it wrote, then stops it. */
  async function renewing(until: () => Promise<boolean>, change: () => void): Promise<Result> {
    const stop = new AbortController();
    const running = initialize(['--renew', '--check', '1'], { signal: stop.signal });
    try {
      await vi.waitUntil(async () => (await written()).includes('cert.pem'), { timeout: 10_000 });
      change();
      await vi.waitUntil(until, { timeout: 10_000, interval: 50 });
    } finally {
      stop.abort();
    }
    return await running;
  }

  it('gets another certificate for the same key before the first one expires', async () => {
    await setManifest();
    for (const { faults } of fixture.replicas) faults.lifetimeMs = 3_000;
    const first = { cert: '', key: '' };
    const read = async (name: string): Promise<string> => (await output(name)).toString();
    const { code, stderr } = await renewing(
      async () => {
        first.cert ||= await read('cert.pem');
        first.key ||= await read('key.pem');
        return (await read('cert.pem')) !== first.cert && callCount() >= 3;
      },
      () => undefined,
    );
    expect(code).toBe(0);
    expect(stderr.match(/: attested /g)).toHaveLength(1);
    expect(await read('key.pem')).toBe(first.key);
    const leaf = new X509Certificate(await read('cert.pem'));
    expect(leaf.checkPrivateKey(createPrivateKey(first.key))).toBe(true);
  });

  it('takes over the key of another process, and looks at no volumes', async () => {
    await setManifest();
    expect(await initialize()).toMatchObject({ code: 0 });
    const first = await Promise.all([output('key.pem'), output('cert.pem')]);
    const stop = new AbortController();
    const running = initialize(['--renew-only', '--check', '1'], { signal: stop.signal });
    await vi.waitUntil(async () => !(await output('cert.pem')).equals(first[1]), {
      timeout: 10_000,
    });
    stop.abort();
    expect(await running).toMatchObject({ code: 0 });
    expect(await output('key.pem')).toEqual(first[0]);
  });

  it('restores trust files that a rerun initializer has replaced (I6)', async () => {
    await setManifest();
    const file = join(directory, 'witan', 'ca.pem');
    let current = '';
    const { code } = await renewing(
      async () => (await output('ca.pem')).toString() === current,
      () => {
        current = readFileSync(file, 'utf8');
        writeFileSync(`${file}.old`, 'an older bundle');
        renameSync(`${file}.old`, file);
      },
    );
    expect([code, callCount()]).toEqual([0, 1]);
  });

  it('comes at once when the cluster has changed something', async () => {
    await setManifest();
    const { code } = await renewing(
      () => Promise.resolve(callCount() >= 2),
      () => {
        for (const { faults } of fixture.replicas) {
          const trust = { version: 2n };
          faults.trust = (answer) => ({ ...answer, trust });
          faults.issue = (answer) => ({ ...answer, trust });
        }
      },
    );
    expect(code).toBe(0);
  });

  it('keeps what it has, and says until when, while it is refused', async () => {
    await setManifest();
    let refusals = 0;
    const { code, stderr } = await renewing(
      () => Promise.resolve(refusals >= 2),
      () => {
        for (const { faults } of fixture.replicas) {
          faults.before = () => {
            refusals += 1;
            throw new PublicError('PERMISSION_DENIED', 'EVIDENCE_REFUSED', 'no longer listed');
          };
        }
      },
    );
    expect(code).toBe(0);
    expect(stderr).toMatch(/not renewed, valid until 20.*CLIENT_REQUEST_REFUSED/);
    expect(await written()).toContain('cert.pem');
  });

  it.each(['0', 'often', '100000'])('refuses to ask every %s seconds', async (check) => {
    const { code, stderr } = await initialize(['--renew', '--check', check]);
    expect(code).toBe(2);
    expect(stderr).toContain('INITIALIZER_USAGE');
  });
});

it("drops a retired root's token key, even if an older Coordinator reports it", async () => {
  await setManifest();
  const key = spkiOf(generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey);
  const hasKeysAfter = async (tokenKeys: Uint8Array[], isRotating: boolean): Promise<boolean> => {
    for (const { faults } of fixture.replicas) {
      faults.issue = (answer) => {
        const otherRoots = isRotating ? [answer.rootCertificate ?? new Uint8Array()] : [];
        return { ...answer, trust: { version: 1n, otherRoots, tokenKeys } };
      };
    }
    expect(await initialize()).toMatchObject({ code: 0 });
    return (await written()).includes('jwks.json');
  };
  expect(await hasKeysAfter([key], true)).toBe(true);
  expect(await hasKeysAfter([], true)).toBe(true);
  expect(await hasKeysAfter([], false)).toBe(false);
});

describe('versions of a secret', () => {
  it('are written as long as they are given out, the current one under the name', async () => {
    const entry = {
      referenceValues: [hardware.referenceValues(launch())],
      secrets: [{ name: 'database', kind: 'shared', keep: 2 }],
    };
    await fixture.set(fixture.client(), fixture.manifest({ workloads: { web: entry } }));
    const give = (...versions: readonly number[]): void => {
      for (const { faults } of fixture.replicas) {
        const value = (version: number) => new Uint8Array(32).fill(version);
        const secrets = versions.map((version) => ({
          name: 'database',
          version,
          value: value(version),
        }));
        faults.issue = (answer) => ({ ...answer, secrets });
      }
    };
    const names = async (): Promise<readonly string[]> =>
      (await readdir(join(directory, 'witan', 'secrets'))).toSorted();
    give(3, 2, 1);
    expect(await initialize()).toMatchObject({ code: 0 });
    expect(await names()).toEqual(['database', 'database.v1', 'database.v2']);
    expect((await output('secrets/database'))[0]).toBe(3);
    give(4, 3);
    expect(await initialize()).toMatchObject({ code: 0 });
    expect(await names()).toEqual(['database', 'database.v3']);
    give(4, 2);
    expect(await initialize()).toMatchObject({ code: 3 });
  });
});
