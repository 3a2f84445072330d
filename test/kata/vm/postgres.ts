/** The example PostgreSQL, in the mesh and on an encrypted volume, keeps a row for its next pod. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { until, type Owner } from '@witan/suite';
import { digestOf } from '../../../scripts/images/layer.ts';
import { clusterOf, NATIVE_CLASS } from '../cluster.ts';
import { REPOSITORY, step, type Rig } from '../rig.ts';
import { missingFor } from './classes.ts';
import { EMULATED_MS, recordMachine, withApplication } from './deployment.ts';
import { checkDisk, withVolume } from './volume.ts';

const CLASS = 'kata-qemu-tdx';
const MIB = 1024 * 1024;
const DATA = '/var/lib/postgresql/data';

/** Stands in for the official image's entrypoint, with a copy in place of initdb. */
const ENTRYPOINT = `#!/bin/sh -e
[ -e $PGDATA/PG_VERSION ] || { cp -r /empty/. $PGDATA; chmod 700 $PGDATA; }
exec postgres "$@"
`;
/** Writes one row with a random value, and from then on only reads. */
const CLIENT = `trap exit TERM
ask() { psql -Atc "$1" "host=postgres user=orders dbname=postgres sslmode=require \\
  sslcert=/witan/cert.pem sslkey=/witan/key.pem"; }
until ask 'create table if not exists notes as select md5(random()::text) as note'; do
  sleep 10
done
while :; do
  ask "select 'row', note, extract(epoch from pg_postmaster_start_time()) from notes"
  sleep 10
done
`;

async function addImage(rig: Rig): Promise<string> {
  const { registry } = await clusterOf(rig);
  const tar = execFileSync('tar', ['-cC', join(rig.cache, 'vm/postgres'), '.'], {
    maxBuffer: 512 * MIB,
  });
  const layer = { diffId: digestOf(tar), blob: gzipSync(tar, { level: 0 }), purpose: 'PostgreSQL' };
  const files = [
    { path: 'entrypoint', mode: 0o755, content: Buffer.from(ENTRYPOINT) },
    // PostgreSQL requires the directory of its extensions.
    { path: 'usr/lib/postgresql/17/lib/none', mode: 0o644, content: new Uint8Array() },
  ];
  return await registry.add('registry.example.com/library/postgres', files, {
    entrypoint: ['/entrypoint'],
    path: '/usr/lib/postgresql/17/bin:/bin',
    layers: [layer],
  });
}

/** The example with patient probes, and its client in a native guest. */
function yamlWith(image: string): string {
  const example = readFileSync(join(REPOSITORY, 'deploy/examples/postgres.yaml'), 'utf8')
    .replace(/image: .*/, `image: ${image}`)
    // The official image sets this variable.
    .replace(/^( +)env:$/m, `$&\n$1  - { name: PGDATA, value: ${DATA} }`)
    .replace(/runtimeClassName: .*/, `runtimeClassName: ${CLASS}`)
    .replace(/^( +)witan.dev\/encrypted-volumes.*/m, '$&\n$1witan.dev/logs: postgres')
    .replace(/^( +)timeoutSeconds: 10/m, '$&\n$1periodSeconds: 20')
    .replaceAll('timeoutSeconds: 10', 'timeoutSeconds: 300');
  const annotations = { 'witan.dev/calls': 'postgres:5432', 'witan.dev/logs': '*' };
  const spec = {
    runtimeClassName: NATIVE_CLASS,
    securityContext: { runAsUser: 999, runAsGroup: 999 },
    containers: [{ name: 'client', image, command: ['/bin/sh', '-c', CLIENT] }],
  };
  const client = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'orders', annotations }, spec };
  return `${example}---\n${JSON.stringify(client)}\n`;
}

/** Waits until the client has read the row from a server that did not start at `former`. */
async function readRow({ cluster }: Owner, former = ''): Promise<readonly [string, string]> {
  const read = async (): Promise<readonly [string, string] | undefined> => {
    const log = await cluster.kubectl('logs', 'orders', '-c', 'client').catch(() => '');
    const [, note = '', started = former] = [...log.matchAll(/^row\|(\w+)\|(.+)\n/gm)].at(-1) ?? [];
    return started === former ? undefined : [note, started];
  };
  return await until("a row in the client's log", EMULATED_MS, read, 5_000);
}

export async function postgresScenario(rig: Rig): Promise<string | void> {
  const missing = missingFor(rig, CLASS);
  if (missing !== undefined) return missing;
  const yaml = yamlWith(await addImage(rig));
  const application = { namespace: 'postgres', runtimeClass: CLASS, yaml } as const;
  const file = join(rig.directory, 'volume.img');
  return await withVolume(file, () =>
    withApplication(rig, application, async (owner, machines) => {
      const [note, started] = await step('a meshed client wrote a row', () => readRow(owner));
      await recordMachine(rig, owner, machines().at(-1), 'postgres-0', 'go/meshed-postgres');
      await step('it read the row from the next pod', async () => {
        const count = machines().length;
        await owner.cluster.kubectl('delete', 'pod', 'postgres-0', '--wait=false');
        assert.equal((await readRow(owner, started))[0], note);
        assert.ok(machines().length > count, 'the pod has a new virtual machine');
      });
      await step('the disk has no plaintext', () => Promise.resolve(checkDisk(file, [note])));
    }),
  );
}
