/** The list of protections is short by default, and still hides nothing that is missing (I13). */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { describeDiff } from '../../src/approvals/changes.ts';
import { withoutRepeats } from '../../src/approvals/short-diff.ts';
import { summarizeReview } from '../../src/protections/describe.ts';
import { kindOf } from '../../src/protections/kinds.ts';
import type { Protection, Review } from '../../src/protections/list.ts';
import { deployment, GenerateFixture, IMAGE } from '../support/generate-fixture.ts';
import { shortWarnings } from '../../src/generator/report/short-warnings.ts';

const NAMES = ['core', 'jobs', 'portal', 'registry', 'database', 'redis', 'trivy'];

/** Seven workloads, each with a probe, a claim, and a key and a password from the host. */
function chart(argument = 'v1'): string {
  return NAMES.map((name, at) => {
    const app = {
      name,
      image: IMAGE,
      args: [name === 'portal' ? argument : 'v1'],
      securityContext: { runAsUser: 1000 },
      env: [{ name: 'PASSWORD', valueFrom: { secretKeyRef: { name, key: 'password' } } }],
      readinessProbe: { httpGet: { path: '/', port: 8080 + at } },
      volumeMounts: [
        { name: 'key', mountPath: '/etc/signing-key', readOnly: true },
        { name: `${name}-data`, mountPath: '/data' },
      ],
    };
    const volumes = [
      { name: 'key', secret: { secretName: name } },
      { name: `${name}-data`, persistentVolumeClaim: { claimName: name } },
    ];
    return deployment(name, { containers: [app], volumes });
  }).join('');
}

describe('generate for a chart of seven workloads', () => {
  let fixture: GenerateFixture;
  beforeAll(async () => void (fixture = await GenerateFixture.open()));
  afterAll(() => fixture.desk.close());

  async function generate(text: string, ...more: readonly string[]): Promise<string> {
    const { desk } = fixture;
    const files = ['-f', await fixture.write('in.yaml', text), '--out', desk.path('made')];
    const images = ['--image-configurations', desk.path('images.json')];
    const mesh = ['--mesh', '--kubernetes', '1.34'];
    const argv = ['generate', ...fixture.options, ...files, ...images, ...mesh, ...more];
    const { code, stdout, stderr } = await desk.witan(argv, undefined, fixture.env);
    expect(code, stderr).toBe(0);
    return stderr + stdout;
  }

  it('fits one screen, with the worst first; --verbose and JSON have everything', async () => {
    const short = await generate(chart());
    expect(short.split('\n').length, short).toBeLessThanOrEqual(26);
    expect(short).toMatch(/MISSING.*lost.*EXPOSED.*signing-key.*Fix: .* host .*network probes/s);
    const verbose = await generate(chart(), '--verbose');
    expect(short.match(/are lost with/g)).toHaveLength(1);
    expect(short).toContain(`details): ${NAMES.join(', ')}`);
    expect(verbose).toMatch(/Deployment default\/trivy .* vCPU/);
    const { protections, warnings } = JSON.parse(
      await generate(chart(), '--json').then((text) => text.slice(text.indexOf('{"apiVersion'))),
    ) as {
      readonly protections: { readonly items: readonly Protection[] };
      readonly warnings: readonly string[];
    };
    expect(protections.items.length).toBeGreaterThan(30);
    for (const text of [...protections.items.map((one) => one.text), ...warnings]) {
      expect(verbose).toContain(text);
    }
    const kept = await fixture.write(
      'made/kept.json',
      await fixture.desk.read('made/manifest.json'),
    );
    const update = await generate(chart('v2'), '--keep', kept);
    expect(update).toMatch(/portal \+ containers\.portal\.arguments.*v2/);
    expect(update).toMatch(/MISSING.*lost.*EXPOSED {2}unchanged: files from the host/s);
    expect(update).not.toContain('signing-key');
  }, 60_000);

  it('also fits if the workloads are alike, so that their list is short', async () => {
    const env = [{ name: 'PASSWORD', valueFrom: { secretKeyRef: { name: 'db', key: 'db' } } }];
    const spec = { containers: [{ name: 'app', image: IMAGE, env }] };
    const pod = { annotations: { 'witan.dev/calls-pods': 'core:80' } };
    const short = await generate(NAMES.map((name) => deployment(name, spec, { pod })).join(''));
    expect(short.split('\n').length, short).toBeLessThanOrEqual(24);
    expect(short).toContain(`${NAMES.join(', ')} may call *:80`);
  }, 60_000);
});

it('keeps a warning that the list of protections does not repeat', () => {
  const warnings = NAMES.map(
    (name) => `Deployment a/${name}: writes are lost with a confidential pod`,
  );
  expect(shortWarnings(warnings, { items: [], changes: [], calls: [], advice: [] })).toEqual([
    `${warnings[0]} (6 more of this kind for ${NAMES.slice(1).join(', ')})`,
  ]);
});

describe('a long list', () => {
  const many = (id: string, level: Protection['level'], isNew: boolean): readonly Protection[] =>
    NAMES.map((name) => ({
      id,
      level,
      isNew,
      subjects: [name],
      text: `${id} ${isNew} of ${name}`,
    }));
  const summary = (items: readonly Protection[], more: Partial<Review> = {}): string =>
    summarizeReview({ items, changes: [], calls: [], advice: [], ...more });
  const added = (isNew: boolean): readonly Protection[] => [
    ...many('loader', 'missing', isNew),
    ...many('id-of-a-later-release', 'missing', isNew),
    ...many('mesh-exception', 'host', isNew),
    ...many('grants', 'ok', isNew),
  ];

  it('shows signers every missing protection, grant and exception that they add (I13)', () => {
    const first = summary(added(false), { proposal: 'first' });
    for (const { text } of added(false)) expect(first).toContain(text);
    const update = summary([...added(false), ...added(true)], { proposal: 'update' });
    for (const { text } of added(true)) expect(update).toContain(`(new) ${text}`);
    expect(update).not.toContain('grants false');
  });

  it('names every kind that is missing, with all its workloads (I13)', () => {
    for (const text of [summary(added(false)), summary(added(false), { proposal: 'update' })]) {
      const others = `6 more of this kind for ${NAMES.slice(1).join(', ')}.`;
      for (const id of ['loader', 'id-of-a-later-release']) {
        expect(text).toContain(`MISSING  core: ${id} false of core\n           ${others}`);
      }
    }
  });

  it('marks a minor kind as new, and lists only the calls that change', () => {
    const calls = NAMES.flatMap((name) =>
      (['none', 'added'] as const).map((change) => {
        return { from: 'web', name: `${name}.${change}:80`, to: [`${name}:80`], change };
      }),
    );
    const items = [...added(true), ...many('exec', 'host', true)];
    const text = summary(items, { proposal: 'update', calls });
    expect(text).toContain('also: probe and hook commands (new)');
    expect(text).toContain(`+ web may call ${NAMES.map((name) => `${name}.added:80`).join(', ')}`);
    expect(text).not.toContain('.none');
  });
});

it('has a remedy for every missing protection in the manual', () => {
  const page = readFileSync(
    join(import.meta.dirname, '../../../../docs/security/protections.md'),
    'utf8',
  );
  const table = page.slice(page.indexOf('## Missing protections'), page.indexOf('### Conditions'));
  const ids = [...table.matchAll(/^\| `([a-z-]+)`/gm)].map(([, id = '']) => id);
  expect(ids.length).toBeGreaterThan(30);
  const item = { level: 'missing', text: '', subjects: ['web'], isNew: false } as const;
  expect(ids.filter((id) => kindOf({ ...item, id }).remedy === '')).toEqual([]);
  const ofCoordinators = ['policy', 'own-containers', 'images', 'binding'].map(
    (id) => kindOf({ ...item, id, subjects: ['Coordinators'] }).remedy,
  );
  expect(ofCoordinators.join()).not.toContain('generate');
});

it('abbreviates only what added workloads repeat', () => {
  const added = (name: string, measurement: string, dnsNames: readonly string[]) => {
    const after = { referenceValues: [{ measurement, hostData: name }], dnsNames };
    return { kind: 'added', path: `workloads.${name}`, after } as const;
  };
  const names = ['b', 'b.shop', 'b.shop.svc', 'b.shop.svc.cluster.local', 'bank.example'];
  const changes = [added('a', '1', []), added('b', '1', names), added('c', '2', names.slice(1))];
  const [, a, b, c] = describeDiff(withoutRepeats(changes)).split('\n');
  expect(a).toContain('"measurement":"1"');
  expect(b).toContain('as in workloads.a');
  expect(b).toContain('["bank.example","b[.shop[.svc[.cluster.local]]]"]');
  expect(c).toContain(JSON.stringify(changes[2]?.after));
});

it('names the routine entries of a mesh, and prints a Service that others may call in full', () => {
  const workloads = Object.fromEntries(NAMES.map((name) => [name, { namespace: 'a', address: 1 }]));
  const service = { address: 2, ports: [{ port: 80, targets: ['core:8080'] }] };
  const services = { 'api.a': { ...service, callers: ['*'] }, 'db.a': service };
  const mesh = { clusterDomain: 'corp', workloads, services };
  const lines = describeDiff(withoutRepeats([{ kind: 'added', path: 'mesh', after: mesh }]));
  expect(lines.trimEnd().split('\n  ').slice(1)).toEqual([
    'added mesh.clusterDomain + "corp"',
    `added mesh.services["api.a"] + ${JSON.stringify(services['api.a'])}`,
    `added mesh.workloads + ${JSON.stringify(NAMES)}`,
    'added mesh.services + ["db.a (core)"]',
  ]);
});
