/** PostgreSQL on an encrypted volume, under power cuts and without its sidecar or Coordinators. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { globSync } from 'node:fs';
import { chown, mkdir, readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { Secret } from '@witan/core';
import {
  decodeVolumeLabelUnverified,
  loadShareOwnerPrivateKey,
  openVolumeEscrow,
} from '@witan/keys';
import { readLabels } from '../../packages/cli/src/volume-image/index.ts';
import { execute, FS_GROUP, USER, witan } from './deployment.ts';
import { listen, until, type Machine } from './machine.ts';
import { Pod } from './pod.ts';
import { assertExit, blankDisk, boot, MIB, restore, type Context } from './scenario.ts';

const ORDINAL = 0;
const MARKER = 'confidential-row-';
const BIN = dirname(globSync('/usr/lib/postgresql/*/bin/postgres').toSorted().at(-1) ?? '');
const INITDB = '--username=test --auth=trust --no-locale --wal-segsize=1 --data-checksums';
const SETTINGS = '-c listen_addresses= -c recovery_init_sync_method=syncfs';
/** Each life writes IDs from a range of its own. */
const IDS_PER_LIFE = 1_000_000;
const ROWS_PER_STEP = 20;

/** The rows whose commits a client has reported, over a connection that leaves the machine. */
interface Acknowledged {
  readonly port: number;
  readonly ids: number[];
}

/** Must run last, because it deletes the cluster. */
export async function powerCuts(context: Context): Promise<void> {
  assert.ok(BIN !== '.', 'PostgreSQL is not installed in /usr/lib/postgresql');
  const { deployment, passed } = context;
  const image = await blankDisk(context, 'postgres', 512 * MIB);
  const acknowledged = await collectAcknowledgements();
  const archive = context.isInitdbOutside ? await initdbOutside(deployment.directory) : undefined;
  for (let life = 0; life <= context.powerCuts; life += 1) {
    await using machine = await boot(context, [image], [acknowledged.port]);
    const pod = await Pod.create(machine, deployment, ORDINAL);
    await pod.mount();
    const psql = await startPostgres(machine, pod, life === 0, archive);
    const found = await machine.run(`${psql} -c "select id from t where v = '${MARKER}' || id"`);
    assertHasAll(found.split('\n'), acknowledged.ids);
    if (life > 0)
      passed(`power cut ${life}: all ${acknowledged.ids.length} acknowledged rows exist`);
    await machine.run(
      `seq -f %.0f ${life * IDS_PER_LIFE + 1} ${(life + 1) * IDS_PER_LIFE} |
      sed "s/.*/insert into t values (&, '${MARKER}&') returning id;/" |
      ${psql} -v ON_ERROR_STOP=1 >/dev/tcp/127.0.0.1/${acknowledged.port} 2>client.log &`,
    );
    await moreRows(acknowledged);
    if (life === 0) await withoutWitan(context, machine, pod, image, acknowledged);
    // Some cuts fall into a checkpoint, which writes data files and not only the log.
    if (life % 2 === 1) await machine.run(`${psql} -c checkpoint &>checkpoint.log &`);
    await sleep(randomInt(1500));
  }
  const disk = await readFile(image);
  for (const text of [MARKER, 'PG_VERSION', 'postgresql.conf'])
    assert.ok(!disk.includes(text), text);
  passed('the disk image contains no row and no file name');
  // Without --keep-files, the CLI would also forget that it has verified the cluster.
  await witan(deployment.directory, 'dev', 'down', '--keep-files');
  await rm(join(deployment.directory, '.witan'), { recursive: true });
  const restored = await restore(context, image);
  assert.ok((await readFile(restored)).includes(MARKER));
  assertHasAll(await rowsOf(restored), acknowledged.ids);
  passed(`without a cluster, the owner's key restores all ${acknowledged.ids.length} rows`);
}

/** @returns the command line of a client */
async function startPostgres(
  machine: Machine,
  pod: Pod,
  isFirst: boolean,
  archive: string | undefined,
): Promise<string> {
  if (archive !== undefined && isFirst) {
    await machine.run(`cp ${archive} ${pod.directory}/socket/initdb.tar`);
  }
  const create =
    archive === undefined
      ? `${BIN}/initdb ${INITDB} /database`
      : 'tar -xmf /socket/initdb.tar -C /database; chmod 700 /database; sync -f /database';
  // The former server may have had the same process ID, and then its lock file looks current.
  await pod.startApplication(
    `${isFirst ? create : 'rm -f /database/postmaster.pid'}
    exec ${BIN}/postgres -D /database -k /socket ${SETTINGS}`,
  );
  await until(
    'PostgreSQL',
    async () => {
      const { code, output } = await pod.status('application');
      assert.ok(Number.isNaN(code), output);
      return output.includes('ready to accept connections');
    },
    1000,
  );
  const psql = `${BIN}/psql -XAtq -h ${pod.directory}/socket -U test postgres`;
  if (isFirst) await machine.run(`${psql} -c 'create table t (id int primary key, v text)'`);
  return psql;
}

/** Checks what happens to a running database when Witan's own processes fail. */
async function withoutWitan(
  { deployment, passed }: Context,
  machine: Machine,
  pod: Pod,
  image: string,
  acknowledged: Acknowledged,
): Promise<void> {
  assert.equal(await machine.run(`stat -c %u:%g:%a ${pod.data}`), `${USER}:${FS_GROUP}:2775`);
  await machine.run(`test -s ${pod.data}/postgres/main/PG_VERSION`);
  passed('PostgreSQL runs without privileges in a subPath, and the owner follows the pod');
  const [label = new Uint8Array()] = await readLabels(image);
  const owner = loadShareOwnerPrivateKey(new Secret(await readFile(deployment.ownerKey)));
  const { dataKey } = await openVolumeEscrow(decodeVolumeLabelUnverified(label), [owner]);
  const key = Buffer.from(dataKey.expose());
  const hex = key.toString('hex', 0, 16);
  assert.ok((await machine.run('dmsetup table --showkeys')).includes(hex));
  const forms = `-e ${hex} -e ${key.toString('base64', 0, 15)}`;
  const places = `${pod.directory}/state ${pod.directory}/sidecar.log /proc/[0-9]*/cmdline`;
  assert.equal(
    await machine.run(
      `dmesg >dmesg; cat ${places} >seen 2>&-
      grep -rlF ${forms} dmesg seen ${pod.directory}/state; true`,
    ),
    '',
  );
  passed('the key is in no log, argument or shared file');
  await pod.stop('sidecar', 'KILL');
  await moreRows(acknowledged);
  passed('commits continue after the sidecar is killed');
  for (const pid of deployment.pids) process.kill(pid, 'SIGSTOP');
  try {
    await pod.mount({ check: 30 });
    await moreRows(acknowledged);
  } finally {
    for (const pid of deployment.pids) process.kill(pid, 'SIGCONT');
  }
  passed('I8: a restarted sidecar takes over, and commits continue, without any Coordinator');
  await until(
    'an advance',
    async () => Buffer.compare((await readLabels(image))[0] ?? label, label) !== 0,
  );
  assertExit(await pod.runInitializer(), 0, 'certificate');
  passed('the restarted sidecar advances the counter, and the pod is still the holder');
}

async function collectAcknowledgements(): Promise<Acknowledged> {
  const { server, port } = await listen();
  const ids: number[] = [];
  server.on('connection', (input) => {
    const lines = createInterface({ input: input.unref() }).on('error', () => undefined);
    lines.on('line', (line) => ids.push(Number(line)));
  });
  return { port, ids };
}

async function moreRows({ ids }: Acknowledged): Promise<void> {
  const wanted = ids.length + ROWS_PER_STEP;
  await until('commits', () => ids.length >= wanted, 50);
}

function assertHasAll(found: readonly string[], ids: readonly number[]): void {
  const present = new Set(found.map(Number));
  const lost = ids.filter((id) => !present.has(id));
  assert.equal(lost.length, 0, `acknowledged rows are lost: ${lost.slice(0, 10).join()}`);
}

/** PostgreSQL refuses to run as root. */
function unprivileged(): { readonly uid?: number; readonly gid?: number; readonly cwd: string } {
  return { ...(process.getuid?.() === 0 && { uid: USER, gid: USER }), cwd: '/' };
}

/** @returns a tar file with a new data directory */
async function initdbOutside(directory: string): Promise<string> {
  const data = join(directory, 'initdb');
  await mkdir(data);
  if (unprivileged().uid !== undefined) await chown(data, USER, USER);
  await execute(`${BIN}/initdb`, [...INITDB.split(' '), '--no-sync', data], unprivileged());
  await execute('tar', ['-cf', `${data}.tar`, '-C', data, '.']);
  return `${data}.tar`;
}

/** Runs PostgreSQL's crash recovery on this machine, on the files of an ext4 image. */
async function rowsOf(ext4: string): Promise<readonly string[]> {
  const copy = `${ext4}.files`;
  await mkdir(copy);
  await execute('/sbin/debugfs', ['-R', `rdump /data/postgres/main ${copy}`, ext4]);
  await rm(join(copy, 'main/postmaster.pid'), { force: true });
  const options = ['--single', '-D', join(copy, 'main'), 'postgres'];
  const input = `select id from t where v = '${MARKER}' || id\n`;
  const settings = { ...unprivileged(), input, encoding: 'utf8', maxBuffer: 1024 * MIB } as const;
  const { status, stdout, stderr } = spawnSync(`${BIN}/postgres`, options, settings);
  assert.equal(status, 0, stderr);
  return [...stdout.matchAll(/id = "(\d+)"/g)].map(([, id = '']) => id);
}
