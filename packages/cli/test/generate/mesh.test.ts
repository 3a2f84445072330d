/** What signers and verifiers are told about the service mesh (I13). */
import { readFile } from 'node:fs/promises';
import type { VerifyReport } from '@witan/client';
import { beforeAll, expect, it } from 'vitest';
import { verdictPage } from '../../src/verification/verdict-page.ts';
import type { Output } from '../../src/output/printer.ts';
import { readDocuments } from '../../src/protections/documents.ts';
import { describeReview, reviewOf } from '../../src/protections/review.ts';
import { deployment, GenerateFixture } from '../support/generate-fixture.ts';
import { readManifest } from '../../src/manifests/manifest-file.ts';

const SERVICE = `---
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {selector: {app: db},
  ports: [{port: 5432}]}
`;
const OPEN = {
  'witan.dev/calls': 'db:5432',
  'witan.dev/ingress': '80/open, 443/tls',
  'witan.dev/egress': '*.example.com:443',
  'witan.dev/udp-in': '8125',
  'witan.dev/udp-out': '123',
  'witan.dev/mesh-metrics': 'true',
  'witan.dev/evidence': 'true',
};
const shop = (annotations: object = {}): string =>
  deployment('web', {}, { pod: { annotations } }) + deployment('db') + SERVICE;

let fixture: GenerateFixture;
beforeAll(async () => {
  fixture = await GenerateFixture.open();
  return () => fixture.desk.close();
});
const manifestFile = (): string => fixture.desk.path('made/manifest.json');

async function generate(text: string, ...more: readonly string[]) {
  const outcome = await fixture.generate(text, ...more);
  expect(outcome.code, outcome.stdout).toBe(0);
  const { protections } = JSON.parse(outcome.stdout) as { protections: Output['Protections'] };
  const withId = (id: string) => protections.items.filter((item) => item.id === id);
  return { calls: protections.calls, withId };
}

async function update(text: string, ...more: readonly string[]) {
  const kept = await fixture.write('made/kept.json', await readFile(manifestFile(), 'utf8'));
  return await generate(text, '--keep', kept, ...more);
}

it('lists every call and exception in words, and draws them in the report', async () => {
  const { withId } = await generate(shop(OPEN), '--mesh');
  expect(withId('mesh')).toMatchObject([{ level: 'ok', subjects: ['web', 'db'] }]);
  expect(withId('mesh-exception')).toHaveLength(7);
  const manifest = await readManifest(manifestFile());
  const text = describeReview(
    reviewOf(manifest, await readDocuments({ manifest: manifestFile() })),
  );
  expect(text).toContain('web may call db.default:5432, served by db:5432');
  expect(text).toContain('web: anyone can connect to port 80, and the mesh does not encrypt');
  const report = { ok: true, replicas: [], checks: [], recoveries: [] } as unknown as VerifyReport;
  const page = verdictPage(report, { manifest, nameOf: () => undefined, workloads: [] });
  expect(page.match(/<path /g)).toHaveLength(4);
  expect(page.match(/stroke-dasharray/g)).toHaveLength(3);
  expect(page).toContain('>*.example.com:443</text>');
});

it('shows a removed call, and lists firewall exceptions until their pods are gone', async () => {
  await generate(shop(OPEN), '--mesh');
  const rolling = await update(shop(), '--mesh');
  expect(rolling.calls).toMatchObject([{ from: 'web', change: 'removed' }]);
  expect(rolling.withId('mesh-exception')).toHaveLength(4);
  const done = await update(shop(), '--mesh', '--upgrade-done');
  expect(done.withId('mesh-exception')).toEqual([]);
});

it('says whether the host can redirect localhost outside the mesh', async () => {
  const textOf = async (annotations: object) =>
    (await generate(deployment('web', {}, { pod: { annotations } }))).withId('mesh')[0]?.text;
  expect(await textOf({})).toContain('except localhost');
  expect(await textOf({ 'witan.dev/check-hosts': 'false' })).toContain('including localhost');
});

it('reports a missing protection while pods from before the mesh are accepted', async () => {
  const plain = await generate(shop());
  expect(plain.withId('mesh')).toMatchObject([{ level: 'host' }]);
  const rolling = await update(shop(), '--mesh');
  expect(rolling.withId('mesh').map(({ level }) => level)).toEqual(['missing', 'ok']);
});

it('reports a missing protection for a mesh without guest policies', async () => {
  const { stdout } = await fixture.run(
    '-f',
    await fixture.write('in.yaml', shop()),
    '--mesh',
    '--no-policy',
  );
  expect(stdout).toContain('no current guest policy keeps the host from bypassing it');
});

it('shows signers that a Service now selects another member', async () => {
  const selecting = (member: string): string =>
    deployment('web', {}, { pod: { annotations: { 'witan.dev/calls': 'db:5432' } } }) +
    deployment('db')
      .replace('Deployment', 'StatefulSet')
      .replace('\nspec:\n', '\nspec:\n  replicas: 2\n') +
    SERVICE.replace('app: db', `statefulset.kubernetes.io/pod-name: ${member}`);
  await generate(selecting('db-0'), '--mesh');
  const { calls } = await update(selecting('db-1'), '--mesh');
  expect(calls).toMatchObject([
    { ordinal: 1, change: 'added' },
    { ordinal: 0, change: 'removed' },
  ]);
});
