/** `witan doctor` and the dashboard show denied calls to owners, with their fix. */
import type { Client } from '@witan/client';
import type { ClusterId } from '@witan/core';
import type { ObservedCall } from '@witan/manifest';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { CommandContext } from '../../src/context.ts';
import { overviewOf } from '../../src/diagnosis/overview.ts';
import { callFindings, ownerKeyOf } from '../../src/diagnosis/calls.ts';
import { deployment, GenerateFixture } from '../support/generate-fixture.ts';
import { readManifest } from '../../src/manifests/manifest-file.ts';

it('lists denied calls by application, and asks for them only with an owner’s key', async () => {
  const fixture = await GenerateFixture.open();
  const { desk } = fixture;
  onTestFinished(() => desk.close());
  await fixture.generate(deployment('web'), '--mesh', '--application', 'shop');
  const manifest = await readManifest(desk.path('made/manifest.json'));
  const calls = Array.from({ length: 22 }, (_, at): ObservedCall => {
    const name = `api${at}.example.com`;
    return { workload: 'web', kind: 'connection', name, port: 443, timeMs: Date.now() };
  });
  const listCalls = vi.fn<Client['listCalls']>(() =>
    Promise.resolve({ calls, sinceMs: 0, missingSlots: [] }),
  );
  const env = { WITAN_CONFIG_HOME: desk.path('config') };
  const context = { env, pinned: {} } as unknown as CommandContext;
  const findingsWith = async (options: Parameters<typeof ownerKeyOf>[1]) => {
    const openKey = ownerKeyOf(context, options);
    const cluster = { clusterId: 'c'.repeat(64) as ClusterId, manifest };
    return openKey === undefined ? [] : await callFindings({ listCalls }, cluster, openKey);
  };
  const ownerKey = desk.path('alice.key.pem');

  expect(await findingsWith({ ownerKey, calls: false })).toEqual([]);
  expect((await findingsWith({}))[0]?.found).toContain('only to owners');
  expect(listCalls).not.toHaveBeenCalled();

  const { groups } = overviewOf(manifest, await findingsWith({ ownerKey }), []);
  expect(groups.map(({ name }) => name)).toEqual(['shop']);
  expect(groups[0]?.problems[0]).toMatchObject({
    title: 'Denied call',
    lines: ['web may not connect to api0.example.com:443'],
    fix: expect.stringContaining('witan.dev/egress: api0.example.com:443') as string,
  });
  expect(groups[0]?.problems.at(-1)?.lines).toEqual(['2 more were denied']);
});
