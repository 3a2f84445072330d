/** `witan approve --out` and `witan set --approval`: owners who sign apart from each other. */
import { createPrivateKey, sign } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { makeHardware, Fixture, makeOwner, type Hardware } from '@witan/client/testing';
import { Desk, type Said } from '../support/desk.ts';

let hardware: Hardware;
let fixture: Fixture;
let desk: Desk;
let bobPem = '';
let env: Record<string, string>;
const HOUR_MS = 3_600_000;

beforeAll(() => {
  hardware = makeHardware();
}, 60_000);

beforeEach(async () => {
  env = {};
  desk = await Desk.open();
  fixture = new Fixture(hardware);
  await fixture.start();
  const bob = makeOwner('bob');
  bobPem = pemOf(bob);
  await desk.write('alice.key.pem', pemOf(fixture.alice));
  await desk.write('bob.key.pem', bobPem);
  const owners = [fixture.alice, bob].map(({ name, pair }) => ({
    name,
    publicKey: pair.publicKeyPem,
    roles: ['update'],
  }));
  await desk.write('first.json', fixture.manifestJson({ owners, updateThreshold: 2 }));
  const next = { owners, updateThreshold: 2, workloads: {} };
  await desk.write('next.json', fixture.manifestJson(next));
});

afterEach(async () => {
  await fixture.close();
  await desk.close();
});

function pemOf({ pair }: ReturnType<typeof makeOwner>): string {
  return Buffer.from(pair.privateKeyPem.expose()).toString('utf8');
}

function witan(...argv: readonly string[]): Promise<Said> {
  const endpoints = fixture.replicas.map(({ address }) => address).join(',');
  return desk.witan([...argv, '--endpoint', endpoints, '--json'], {}, env);
}

function approve(manifest: string, ...more: readonly string[]): Promise<Said> {
  return witan('approve', '--manifest', desk.path(manifest), ...more);
}

function set(manifest: string, ...more: readonly string[]): Promise<Said> {
  return witan('set', '--manifest', desk.path(manifest), ...more);
}

function codeOf({ stdout }: Said): string {
  return (JSON.parse(stdout) as { error?: { code: string } }).error?.code ?? '';
}

/** Alice's approval by her key file, Bob's by a machine that sees the prepared bytes alone. */
async function signApart(manifest: string): Promise<readonly string[]> {
  const [alice, bob, bytes] = ['alice.jws', 'bob.jws', 'to-sign'].map((name) => desk.path(name));
  const here = await approve(manifest, '--key', desk.path('alice.key.pem'), '--out', alice ?? '');
  expect(here, here.stderr).toMatchObject({ code: 0 });
  const prepared = await approve(manifest, '--owner', 'bob', '--prepare', bytes ?? '');
  expect(prepared, prepared.stderr).toMatchObject({ code: 0 });
  const data = await readFile(bytes ?? '');
  await writeFile(desk.path('to-sign.sig'), sign('sha256', data, createPrivateKey(bobPem)));
  // An editor may have saved the file again since it was signed.
  await writeFile(bytes ?? '', `\uFEFF${data.toString()}\r\n`);
  const elsewhere = ['--prepare', bytes ?? '', '--attach', desk.path('to-sign.sig')];
  const attached = await approve(manifest, ...elsewhere, '--out', bob ?? '');
  expect(attached, attached.stderr).toMatchObject({ code: 0 });
  return ['--approval', alice ?? '', '--approval', bob ?? ''];
}

describe('the first manifest of a cluster with several owners', () => {
  it('is set with approvals that were made apart and elsewhere', async () => {
    const approvals = await signApart('first.json');
    const summary = await desk.read('to-sign.txt');
    expect(summary).toContain(`cluster     ${fixture.cluster.clusterId}`);
    expect(summary).toContain('The first manifest of this cluster.');
    const said = await set('first.json', ...approvals);
    expect(said, said.stderr).toMatchObject({ code: 0 });
    expect(JSON.parse(said.stdout)).toMatchObject({ generation: 1, approvedBy: ['alice', 'bob'] });
    // One history, one first manifest: the same approvals are worth nothing any more (I6).
    const again = await set('next.json', ...approvals);
    expect(codeOf(again)).toBe('APPROVAL_SIGNATURE_INVALID');
  });

  it('takes files and keys together, and counts an owner once', async () => {
    const [, alice = ''] = await signApart('first.json');
    const key = ['--owner-key', desk.path('alice.key.pem')];
    expect(codeOf(await set('first.json', '--approval', alice, ...key))).toBe(
      'CLI_THRESHOLD_NOT_MET',
    );
    const bob = ['--owner-key', desk.path('bob.key.pem')];
    const said = await set('first.json', '--approval', alice, '--approval', alice, ...key, ...bob);
    expect(said, said.stderr).toMatchObject({ code: 0 });
    expect(JSON.parse(said.stdout)).toMatchObject({ approvedBy: ['alice', 'bob'] });
  });

  it('refuses approvals of another manifest, of another cluster, and other files', async () => {
    const approvals = await signApart('first.json');
    const before = fixture.cluster.manifests.length;
    expect(codeOf(await set('next.json', ...approvals))).toBe('APPROVAL_SIGNATURE_INVALID');
    // A host that founds the cluster again has another one, for which nobody signed.
    await fixture.close();
    fixture = new Fixture(hardware);
    await fixture.start();
    expect(codeOf(await set('first.json', ...approvals))).toBe('APPROVAL_SIGNATURE_INVALID');
    await desk.write('alice.jws', 'no approval');
    expect(codeOf(await set('first.json', ...approvals))).toBe('CLI_APPROVAL_UNREADABLE');
    expect(fixture.cluster.manifests).toHaveLength(before);
  });

  it('is never sent to wait in the cluster, and no file is overwritten', async () => {
    const key = ['--key', desk.path('alice.key.pem')];
    expect(codeOf(await approve('first.json', ...key))).toBe('CLI_USAGE');
    await desk.write('there', 'kept');
    expect(codeOf(await approve('first.json', ...key, '--out', desk.path('there')))).toBe(
      'CLI_FILE_EXISTS',
    );
    expect(await desk.read('there')).toBe('kept');
    const stranger = makeOwner('eve');
    await desk.write('eve.key.pem', pemOf(stranger));
    const eve = ['--key', desk.path('eve.key.pem'), '--out', desk.path('eve.jws')];
    expect(codeOf(await approve('first.json', ...eve))).toBe('CLI_KEY_NOT_AN_OWNER');
    // Neither is a cluster that has a manifest taken for one that has none.
    expect((await set('first.json', ...(await signApart('first.json')))).code).toBe(0);
    const other = [...key, '--out', desk.path('again.jws'), '--cluster', 'new'];
    expect(codeOf(await approve('first.json', ...other))).toBe('CLI_NOTHING_TO_TRUST');
  });
});

describe('clocks that are far apart', () => {
  const keys = () =>
    ['alice', 'bob'].flatMap((name) => ['--owner-key', desk.path(`${name}.key.pem`)]);

  it.each([
    [2 * HOUR_MS, 'behind', 'APPROVAL_EXPIRED'],
    [-31 * 24 * HOUR_MS, 'ahead of', 'APPROVAL_EXPIRY_TOO_FAR'],
  ])(
    'lock out no owner, and change no explicit expiry: ahead by %d ms',
    async (ahead, side, code) => {
      expect((await set('first.json', ...keys())).code).toBe(0);
      fixture.cluster.clockAheadMs = ahead;
      const minutes = Math.round(Math.abs(ahead) / 60_000);
      const alice = ['--key', desk.path('alice.key.pem'), '--out', desk.path('alice.jws')];
      const told = await approve('next.json', ...alice, '--expires-in', '1h');
      expect(told.code).toBe(0);
      expect(told.stderr).toContain(`clock is ${minutes} minutes ${side} the cluster's`);
      const given = ['--approval', desk.path('alice.jws'), ...keys().slice(2)];
      const refused = await set('next.json', ...given);
      expect(refused.stderr).toContain(`${minutes} minutes ${side}`);
      const { error } = JSON.parse(refused.stdout) as { error: { code: string; fields: object } };
      expect(JSON.stringify(error)).toContain(code);
      expect(JSON.stringify(error.fields)).toContain('by the leader');
      expect(fixture.cluster.manifests).toHaveLength(1);
      expect(await set('next.json', ...keys())).toMatchObject({ code: 0 });
      expect(fixture.cluster.manifests).toHaveLength(2);
    },
  );

  it('do not make an approval outlast its withdrawal (I15)', async () => {
    expect((await set('first.json', ...keys())).code).toBe(0);
    fixture.cluster.clockAheadMs = 30 * 24 * HOUR_MS;
    expect((await set('next.json', ...keys())).stdout).toContain('APPROVAL_EXPIRED');
  });

  it.each([60, -3650])('lock out no owner who sets the printed offset: %d days', async (days) => {
    expect((await set('first.json', ...keys())).code).toBe(0);
    fixture.cluster.clockAheadMs = days * 24 * HOUR_MS;
    const { stderr } = await set('next.json', ...keys(), '--dry-run');
    env = { WITAN_CLOCK_OFFSET_MINUTES: /OFFSET_MINUTES=(-?\d+)/.exec(stderr)?.[1] ?? '' };
    expect(await set('next.json', ...(await signApart('next.json')))).toMatchObject({ code: 0 });
    await desk.write('third.json', `${await desk.read('next.json')} `);
    const third = await set('third.json', ...keys());
    expect(third).toMatchObject({ code: 0 });
    // An update of one application would leave other approvals valid.
    expect(third.stderr).toContain('update the manifest with --previous');
    expect(fixture.cluster.manifests).toHaveLength(3);
  });

  it('leave no offset behind once they are corrected (I15)', async () => {
    expect((await set('first.json', ...keys())).code).toBe(0);
    env = { WITAN_CLOCK_OFFSET_MINUTES: '86400' };
    const said = await approve('next.json', ...keys().slice(0, 2), '--out', desk.path('a.jws'));
    expect(said.stdout).toContain('unset WITAN_CLOCK_OFFSET_MINUTES');
  });

  it('do not shorten a withdrawal (I15)', async () => {
    expect((await set('first.json', ...keys())).code).toBe(0);
    fixture.cluster.clockAheadMs = -600 * HOUR_MS;
    env = { WITAN_CLOCK_OFFSET_MINUTES: '-36000' };
    const said = await approve('next.json', ...keys().slice(0, 2), '--revoke');
    expect(said.stdout).toContain('update the manifest with --previous to cancel');
  });

  it('take only an offset in minutes', async () => {
    for (const offset of ['60d', '1e3', '-999999999']) {
      env = { WITAN_CLOCK_OFFSET_MINUTES: offset };
      expect(codeOf(await set('first.json', ...keys()))).toBe('CLI_USAGE');
    }
  });

  it('are no matter within a few minutes', async () => {
    fixture.cluster.clockAheadMs = 60_000;
    expect((await set('first.json', ...keys())).code).toBe(0);
    const said = await set('next.json', ...keys());
    expect(said).toMatchObject({ code: 0 });
    expect(said.stderr).not.toContain('clock is');
  });
});
