/** Backs up, loses the Coordinators' volumes and then the whole namespace, and restores. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { COORDINATORS, until, type Owner } from '@witan/suite';
import { inOtherNamespace, install } from './other-namespace.ts';
import { KubernetesFixture } from './fixture.ts';

const example = (name: string): string =>
  new URL(`../../deploy/examples/${name}`, import.meta.url).pathname;

export async function checkBackup(fixture: KubernetesFixture): Promise<void> {
  await inOtherNamespace(fixture, 'backup', async (owner) => {
    const { cluster } = owner;
    const deploy = ['deploy', '-f', example('talk.yaml'), '--namespace', cluster.namespace];
    const { stdout: coordinators } = await install(owner);
    await cluster.apply(coordinators);
    await owner.witan(deploy);
    const before = await new KubernetesFixture(owner).told('client');
    assert.match(await doctor(owner), /warning +backup.*\n.*witan backup schedule/);
    writeFileSync(owner.path('shop.backup'), await scheduledBackup(owner));
    assert.match(await doctor(owner), /ok +backup/);
    const saved = new Date();
    // The pods see more than the backup has.
    await owner.ask(['rotate', 'mesh-ca', 'prepare', '--owner-key', owner.keyFile]);
    await renewed(owner, saved);
    const pods = await podsOf(owner);

    await loseCoordinators(owner);
    const lost = new Date();
    await restore(owner, coordinators, 2);
    await renewed(owner, lost);
    assert.equal(await podsOf(owner), pods, 'no application pod was restarted');

    await cluster.remove();
    await cluster.create();
    await restore(owner, coordinators, 3);
    await owner.witan(deploy);
    const after = await new KubernetesFixture(owner).told('client');
    assert.ok(before.root !== undefined && before.secret !== undefined);
    assert.deepEqual([after.root, after.secret], [before.root, before.secret]);
  });
}

/** Restores a backup from before a scaling, in both ways that docs/operate/backup.md describes. */
export async function checkRestoreAfterScale(fixture: KubernetesFixture): Promise<void> {
  await inOtherNamespace(fixture, 'scaled', async (owner) => {
    const { cluster } = owner;
    const { stdout: three } = await install(owner);
    await cluster.apply(three);
    await owner.witan(['deploy', '-f', example('talk.yaml'), '--namespace', cluster.namespace]);
    await owner.ask(['backup', 'save', 'shop.backup']);
    await owner.ask(['backup', 'schedule']);
    await owner.witan(['scale', '5']);
    // The job accepts the new Coordinators.
    await cluster.kubectl('create', 'job', 'scaled', '--from=cronjob/witan-backups');
    await cluster.kubectl('wait', 'job/scaled', '--for=condition=complete', '--timeout=180s');
    await unschedule(owner);
    await owner.ask(['backup', 'save', 'five.backup']);
    await followed(owner, 3);
    const pods = await podsOf(owner);
    const extract = async (name: string): Promise<string> => {
      await owner.witan(['backup', 'extract', `${name}.backup`, '--out', name]);
      return readFileSync(owner.path(`${name}/coordinators.yaml`), 'utf8');
    };
    assert.equal(await extract('shop'), three);

    // Into the latest installation: the pods keep running.
    await loseCoordinators(owner);
    const lost = new Date();
    await cluster.apply(await extract('five'));
    await cluster.ready(COORDINATORS, 5);
    const argv = ['backup', 'restore', 'shop.backup', '--key', owner.keyFile, '--accept-loss'];
    assert.match(await failure(owner, argv), /CLI_RESTORE_OTHER_INSTALLATION/);
    const approved = ['--manifest', 'shop/latest-manifest.json', '--owner-key', owner.keyFile];
    assert.match(await owner.ask([...argv, ...approved]), /serving in epoch 2/);
    assert.match(await failure(owner, ['doctor']), /witan scale 5/);
    await owner.witan(['scale', '5']);
    await cluster.ready(COORDINATORS, 5);
    await owner.ask(['doctor']);
    await renewed(owner, lost);
    assert.equal(await podsOf(owner), pods, 'no application pod was restarted');

    // Into the backup's own installation.
    await loseCoordinators(owner);
    await cluster.apply(three);
    await cluster.ready(COORDINATORS, 3);
    const restored = await owner.ask([...argv, '--manifest', 'shop/manifest.json']);
    assert.match(restored, /serving in epoch 3/);
    assert.match(await owner.ask(['verify']), /OWNERS GAVE UP/);
  });
}

/** The output of a command that must fail. */
async function failure(owner: Owner, args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await owner.tryWitan([...args, '--endpoint', owner.endpoint]);
  assert.notEqual(code, 0, stdout);
  return stdout + stderr;
}

/** Waits until a running pod has logged a certificate of this generation. */
async function followed({ cluster }: Owner, generation: number): Promise<void> {
  await until(`a certificate of generation ${generation}`, 240_000, async () => {
    const log = await cluster.kubectl('logs', 'deployment/server', '-c', 'witan-renewer');
    return log.includes(`certificate of generation ${generation} `) || undefined;
  });
}

/** Deletes the Coordinators and their volumes. */
async function loseCoordinators({ cluster }: Owner): Promise<void> {
  await cluster.kubectl('delete', 'statefulset', 'witan', '--cascade=orphan');
  await cluster.kubectl('delete', 'pods', '-l', COORDINATORS, '--grace-period=1');
  await cluster.kubectl('delete', 'pvc', '--all', '--wait=false');
  await until('the volumes to be deleted', 120_000, async () =>
    (await cluster.kubectl('get', 'pvc', '-o', 'name')).includes('witan-') ? undefined : true,
  );
}

/** Its findings, also if another check fails on this machine. */
async function doctor(owner: Owner): Promise<string> {
  return (await owner.tryWitan(['doctor', '--endpoint', owner.endpoint])).stdout;
}

interface Job {
  readonly spec: { readonly template: { readonly spec: { readonly containers: object[] } } };
}

/** Schedules backups. @returns the file that the first job has written to the claim */
async function scheduledBackup(owner: Owner): Promise<Buffer> {
  const { cluster } = owner;
  const { job } = JSON.parse(await owner.ask(['backup', 'schedule', '--json'])) as { job: string };
  const pods = [`--selector=job-name=${job}`, '--field-selector=status.phase=Succeeded'];
  const name = await cluster.kubectl(
    'get',
    'pods',
    ...pods,
    '-o=jsonpath={.items[0].metadata.name}',
  );
  // The image has no shell and no tar, so a second pod prints the file.
  const { spec } = (await cluster.json<Job>('get', `job/${job}`)).spec.template;
  const script = `fs.readFileSync('/backups/${name.trim()}.backup', 'base64')`;
  const reader = { ...spec.containers[0], command: ['/usr/local/bin/node'], args: ['-p', script] };
  const pod = { metadata: { name: 'reader' }, spec: { ...spec, containers: [reader] } };
  await cluster.apply(JSON.stringify({ apiVersion: 'v1', kind: 'Pod', ...pod }));
  const isDone = '--for=jsonpath={.status.phase}=Succeeded';
  await cluster.kubectl('wait', 'pod/reader', isDone, '--timeout=120s');
  const file = Buffer.from(await cluster.kubectl('logs', 'pod/reader'), 'base64');
  await cluster.kubectl('delete', 'pod/reader');
  await unschedule(owner);
  return file;
}

/** The jobs' pods would keep their claim from being deleted. */
async function unschedule({ cluster }: Owner): Promise<void> {
  await cluster.kubectl('delete', 'cronjob/witan-backups');
  await cluster.kubectl('delete', 'jobs', '--all', '--ignore-not-found');
}

async function restore(owner: Owner, coordinators: string, epoch: number): Promise<void> {
  await owner.cluster.apply(coordinators);
  await owner.cluster.ready(COORDINATORS, 3);
  const argv = ['backup', 'restore', 'shop.backup', '--key', owner.keyFile, '--accept-loss'];
  assert.match(await owner.ask(argv), new RegExp(`serving in epoch ${epoch}`));
  await owner.cluster.ready(COORDINATORS, 3);
  assert.match(await owner.ask(['verify']), /OWNERS GAVE UP/);
}

/** Reads the pods' logs, because a restore resets the cluster's count of certificates. */
async function renewed({ cluster }: Owner, since: Date): Promise<void> {
  const options = ['--container=witan-renewer', `--since-time=${since.toISOString()}`];
  for (const name of ['client', 'server']) {
    let log = '';
    await until(
      () => `the ${name} to renew: ${log.slice(-1_000)}`,
      240_000,
      async () => {
        log = await cluster.kubectl('logs', `deployment/${name}`, ...options);
        return log.includes('certificate of generation') || undefined;
      },
    );
  }
}

/** The names and restart counts of the application pods. */
function podsOf({ cluster }: Owner): Promise<string> {
  const columns = '{range .items[*]}{.metadata.name} {..restartCount}{"\\n"}{end}';
  return cluster.kubectl('get', 'pods', '-l', 'app in (client,server)', `-o=jsonpath=${columns}`);
}
