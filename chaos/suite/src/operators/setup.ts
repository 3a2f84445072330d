/** Installs a cluster, deploys the application and starts its pod. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readReferenceValues, waitForStatuses } from '@witan/devcluster';
import { application, GENERATE } from './application.ts';
import { documentOf, factsOfManifest, SECRET } from './model.ts';
import { Operator } from './operator.ts';
import type { Plan } from './plan.ts';
import { Pod } from './pod.ts';
import { install } from './rollouts.ts';
import { Fixture, type FixtureParts } from './fixture.ts';
import type { Build, Site } from './site.ts';
import { PATIENCE_MS } from './violation.ts';

/** Alice may update the cluster at first. Either owner's share recovers it. */
export async function setUp(
  site: Site,
  { hasRival }: Plan,
  directory: string,
  signal: AbortSignal,
): Promise<Fixture> {
  const { cluster } = site;
  const at = (name: string): string => join(directory, name);
  // Replicas run with the initdata of `witan install`, not that of a development cluster.
  if (!hasRival) await site.stop(site.slots, 'SIGKILL');
  const { coordinators, workload } = await readReferenceValues(cluster);
  const guest = { ...(coordinators[0] as object), hostData: undefined };
  await writeFile(at('guest.json'), JSON.stringify({ coordinators: guest, workload }));
  await writeFile(at('app.yaml'), application([]));
  const alice = await enrol('alice', directory, signal);
  const operators = [alice, await enrol('bob', directory, signal)] as const;
  const values = at('values.json');
  const applied = await install(site, alice, { values, replicas: site.slots.length });
  const rival = hasRival ? await rivalBackup(site, applied, directory, signal) : undefined;
  await site.stop(site.slots, 'SIGKILL');
  await site.replaceDisks();
  await site.startAll(applied);

  await alice.must([
    ...GENERATE,
    '-f',
    at('app.yaml'),
    '--out',
    at('made'),
    '--reference-values',
    values,
    '--owner',
    alice.publicKey,
    '--recovery-owner',
    operators[1].publicKey,
    '--recovery-threshold',
    '1',
  ]);
  const file = at('made/manifest.json');
  const manifest = await readFile(file, 'utf8');
  const pod = new Pod(cluster, await readFile(at('made/initdata/app.toml')));
  const secret = 'value-0';
  const fixture = new Fixture(
    { directory, signal, site, pod, operators, rival },
    { facts: factsOfManifest(manifest), manifest, secret, token: {} },
    { applied, target: undefined, valuesFiles: [values], manifestFiles: [] },
  );
  await fixture.phase('founded');
  await alice.must(['set', '--manifest', file, ...fixture.approval], cluster.endpoints);
  const value = ['--from-file', await fixture.write('value', secret)];
  await alice.must(['secret', 'set', SECRET, ...value, ...fixture.approval], cluster.endpoints);
  fixture.intent = { [`secret ${SECRET}`]: 'version 1', slots: String(applied.replicas) };
  await pod.start();
  await fixture.check();
  return fixture;
}

async function enrol(name: string, directory: string, signal: AbortSignal): Promise<Operator> {
  const operator = new Operator(name, directory, signal);
  await operator.must(['owner', 'create', '--name', name, '--out', directory]);
  return operator;
}

/** A stranger takes the development cluster, lists the owners' build, and saves a backup. */
async function rivalBackup(
  { cluster }: Site,
  build: Build,
  directory: string,
  signal: AbortSignal,
): Promise<FixtureParts['rival']> {
  const operator = await enrol('stranger', directory, signal);
  const [out, backup] = [join(directory, 'stranger'), join(directory, 'stranger.backup')];
  await operator.must([
    ...GENERATE,
    '-f',
    join(directory, 'app.yaml'),
    '--out',
    out,
    '--reference-values',
    cluster.layout.referenceValues,
    '--owner',
    operator.publicKey,
  ]);
  const file = join(out, 'manifest.json');
  const document = documentOf(await readFile(file, 'utf8'));
  const coordinators = [...document.coordinators, build.entry];
  await writeFile(file, JSON.stringify({ ...document, coordinators }));
  const isFounded: Parameters<typeof waitForStatuses>[2] = (statuses) =>
    statuses.filter(({ leader }) => leader !== '').length === cluster.slots.length;
  await waitForStatuses(cluster, 'a founding', isFounded, PATIENCE_MS, signal);
  await operator.must(['set', '--manifest', file, '--owner-key', operator.key], cluster.endpoints);
  await operator.must(['backup', 'save', backup], cluster.endpoints);
  return { operator, backup, build };
}
