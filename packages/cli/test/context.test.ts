/** Named clusters: which one a command means, and what a refusal says of an earlier one. */
import { mkdir, utimes } from 'node:fs/promises';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { ClientError, type PinnedDeployment } from '@witan/client';
import { clusterId } from '@witan/core';
import { findTarget } from '../src/contexts/find.ts';
import { remember } from '../src/contexts/remember.ts';
import { pinnedClusterHint } from '../src/output/pinned-cluster-hint.ts';
import { Desk } from './support/desk.ts';
import { FakeKubectl } from './support/fake-kubectl.ts';
import { surroundings, type Surroundings } from './support/surroundings.ts';

const ID = 'ab'.repeat(32);
let desk: Desk;

beforeEach(async () => {
  desk = await Desk.open();
});

afterEach(async () => {
  await desk.close();
});

/** Around a command of this desk. */
function around(env: Readonly<Record<string, string>> = {}): Surroundings {
  return surroundings({ WITAN_CONFIG_HOME: desk.path('config'), HOME: desk.directory, ...env });
}

describe('witan context', () => {
  it('keeps every context that concurrent commands set', async () => {
    const names = Array.from({ length: 12 }, (_, at) => `c${at.toString(16)}`);
    await Promise.all([
      ...names.map((name) => desk.witan(['context', 'set', name, '--endpoint', 'a:1'])),
      remember(around().context, {}, { endpoints: ['other:1'] }),
    ]);
    const { stdout } = await desk.witan(['context', 'list', '--output', 'name']);
    expect(stdout.trim().split('\n')).toEqual([...names, 'other']);
  });

  it('reports a lock that a killed command left behind', async () => {
    await mkdir(desk.path('config'));
    await utimes(await desk.write('config/contexts.json.lock', ''), 0, 0);
    const said = await desk.witan(['context', 'set', 'shop', '--endpoint', 'a:1']);
    expect(said.code).toBe(1);
    expect(said.stderr).toContain('contexts.json.lock');
  });

  it('names clusters, chooses one, and forgets it', async () => {
    expect((await desk.witan(['context'])).stdout).toContain('There are no contexts');
    await desk.witan(['context', 'set', 'shop', '--endpoint', 'a:1,b:2']);
    await desk.witan(['context', 'set', 'test', '--endpoint', 'c:3', '--cluster', ID]);
    const first = await desk.witan(['context', 'list', '--json']);
    expect(JSON.parse(first.stdout)).toEqual({
      apiVersion: 'witan.dev/v1',
      kind: 'ContextList',
      ok: true,
      current: 'shop',
      contexts: [
        { name: 'shop', current: true, endpoints: ['a:1', 'b:2'] },
        { name: 'test', current: false, endpoints: ['c:3'], cluster: ID },
      ],
    });
    expect((await desk.witan(['context', 'use', 'test'])).stdout).toMatch(/\* +test +c:3/);
    await desk.witan(['context', 'remove', 'test']);
    const { stdout } = await desk.witan(['context', '--json']);
    expect(JSON.parse(stdout)).toMatchObject({ contexts: [{ name: 'shop', current: false }] });
  });

  it('forgets the id of a cluster whose address changes', async () => {
    await desk.witan(['context', 'set', 'test', '--endpoint', 'c:3', '--cluster', ID]);
    const { stdout } = await desk.witan(['context', 'set', 'test', '--endpoint', 'd:4', '--json']);
    expect(stdout).not.toContain(ID);
  });

  it('refuses what is no name, no address, and not there', async () => {
    const unknown = await desk.witan(['context', 'use', 'shpo']);
    expect(unknown).toMatchObject({ code: 2 });
    expect(unknown.stderr).toContain('CLI_CONTEXT_UNKNOWN');
    const blank = await desk.witan(['context', 'set', 'a b', '--endpoint', 'a:1']);
    expect(blank.stderr).toContain('letters, digits');
    expect((await desk.witan(['context', 'set', 'shop'])).stderr).toContain('--endpoint');
  });

  it('names the file and the place where the list is damaged', async () => {
    await mkdir(desk.path('config'));
    await desk.write('config/contexts.json', { apiVersion: 'witan.dev/v1', contexts: [{}] });
    const { code, stderr } = await desk.witan(['context']);
    expect(code).toBe(2);
    expect(stderr).toContain('contexts[0].name');
  });
});

describe('the cluster that a command means', () => {
  it('is named by options, then by variables, then by the current context', async () => {
    for (const [name, endpoint] of [
      ['current', 'current:1'],
      ['named', 'named:1'],
    ] as const) {
      await desk.witan(['context', 'set', name, '--endpoint', endpoint]);
    }
    const found = async (
      options: Parameters<typeof findTarget>[1],
      env: Readonly<Record<string, string>> = {},
    ): Promise<readonly string[]> => (await findTarget(around(env).context, options)).endpoints;
    const endpoints = { WITAN_ENDPOINTS: 'environment:1' };
    expect(await found({ endpoint: ['given:1'], context: 'named' }, endpoints)).toEqual([
      'given:1',
    ]);
    expect(await found({ context: 'named' }, endpoints)).toEqual(['named:1']);
    const both = { ...endpoints, WITAN_CONTEXT: 'named' };
    expect(await found({}, both)).toEqual(['environment:1']);
    expect(await found({}, { WITAN_CONTEXT: 'named' })).toEqual(['named:1']);
    expect(await found({})).toEqual(['current:1']);
  });

  it('is the only installation that kubectl sees, and never one of several', async () => {
    const kubectl = await FakeKubectl.install(desk.path('bin'));
    const env = { ...kubectl.env, KUBECONFIG: desk.path('kubeconfig') };
    await kubectl.has({ 'shop/witan': 1 });
    const { context, notes } = around(env);
    expect(await findTarget(context, {})).toEqual({ endpoints: ['kubernetes:shop/witan'] });
    expect(notes.join('')).toContain('kubernetes:shop/witan');
    // Commands look for it more than once: kubectl is slow, and the user has read it.
    await findTarget(context, {});
    expect(notes).toHaveLength(1);
    expect((await kubectl.calls()).lines).toHaveLength(1);
    await kubectl.has({ 'shop/witan': 1, 'test/witan': 1 });
    await expect(findTarget(around(env).context, {})).rejects.toMatchObject({
      code: 'CLI_NO_ENDPOINT',
      fields: { found: 'kubernetes:shop/witan, kubernetes:test/witan' },
    });
  });
});

describe('what is remembered', () => {
  it('gives a cluster a name once, and follows it to another address and id', async () => {
    const { context, notes } = around();
    await remember(context, {}, { endpoints: ['kubernetes:shop/witan'] });
    await remember(context, {}, { endpoints: ['kubernetes:shop/witan'], cluster: ID });
    await remember(context, {}, { endpoints: ['other:7070'], cluster: 'cd'.repeat(32) });
    await remember(context, {}, { endpoints: ['moved:7070'], cluster: ID });
    const { stdout } = await desk.witan(['context', '--json']);
    expect(JSON.parse(stdout)).toMatchObject({
      current: 'shop',
      contexts: [
        { name: 'other', current: false },
        { name: 'shop', endpoints: ['moved:7070'], cluster: ID },
      ],
    });
    expect(notes.filter((text) => text.startsWith('Context'))).toHaveLength(2);
  });

  it('does not fail a command that has done its work', async () => {
    await desk.write('config', 'a file in the place of the directory');
    const { context, notes } = around();
    await remember(context, {}, { endpoints: ['a:1'] });
    expect(notes.join('')).toContain('No context was kept');
  });
});

it('says which earlier cluster a refused one was held to, and the way out', () => {
  const held = { clusterId: clusterId(ID), endpoints: ['witan-0:7070'] } as unknown;
  const refused = new ClientError('CLIENT_COORDINATOR_REFUSED');
  const text = pinnedClusterHint(refused, held as PinnedDeployment);
  expect(text).toContain('witan-0:7070');
  expect(text).toContain('--cluster new');
  // For an owner who has missed an upgrade.
  expect(text).toContain('witan verify --manifest');
  const mismatch = new ClientError('CLIENT_PIN_MISMATCH');
  expect(pinnedClusterHint(mismatch, held as PinnedDeployment)).not.toContain('upgraded');
  const away = new ClientError('CLIENT_UNREACHABLE');
  expect(pinnedClusterHint(away, held as PinnedDeployment)).toBe('');
  expect(pinnedClusterHint(refused, undefined)).toBe('');
});
