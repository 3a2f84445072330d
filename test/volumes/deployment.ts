/**
 * A development cluster of the built package, with a StatefulSet that has an encrypted volume, and
 * the files of the simulated initializer's image. It uses the same commands as a user.
 */
import { execFile } from 'node:child_process';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { layoutOf, readClusterFile } from '@witan/devcluster';
import { parseWorkloadInitdata } from '../../packages/initializer/src/shared/initdata.ts';
import { buildInto } from '../../scripts/build/build.ts';
import { readBase } from '../../scripts/images/base.ts';
import { readProgram } from '../../scripts/images/programs.ts';

/** Runs a program on this machine. */
export const execute: typeof execFile.__promisify__ = promisify(execFile);

/** The user and the `fsGroup` of the application. PostgreSQL needs a user with a name: nobody. */
export const USER: number = 65_534;
export const FS_GROUP: number = 4242;

const ROOT = join(import.meta.dirname, '../..');

/** /database is on the last claim. */
const statefulSet = (name: string, claims: readonly string[]): string => `apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ${name}
spec:
  replicas: 16
  serviceName: ${name}
  selector:
    matchLabels: { app: ${name} }
  template:
    metadata:
      labels: { app: ${name} }
      annotations:
        witan.dev/encrypted-volumes: ${claims.join(',')}
        witan.dev/secrets: password
    spec:
      runtimeClassName: kata-qemu-snp
      securityContext: { runAsUser: ${USER}, runAsGroup: ${USER}, fsGroup: ${FS_GROUP} }
      containers:
        - name: db
          image: localhost/db@sha256:${'0'.repeat(64)}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: ${claims.at(-1)}, mountPath: /database, subPath: postgres/main }
  volumeClaimTemplates:
${claims.map(claimTemplate).join('')}`;

const claimTemplate = (name: string): string => `    - metadata: { name: ${name} }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 1Gi }
`;

/** A StatefulSet with encrypted volumes. */
export interface Workload {
  readonly initdata: string;
  readonly claims: readonly string[];
  /** Names of the `emptyDir` volumes for the application's /data and /database. */
  readonly mounts: readonly string[];
}

/** A running cluster, and its StatefulSet with one claim. */
export interface Deployment extends Workload {
  /** A second StatefulSet. */
  readonly twoClaims: Workload;
  readonly directory: string;
  /** The root file system of the initializer's image, without Node. */
  readonly rootfs: string;
  readonly entry: string;
  readonly simulatedKeys: string;
  readonly ownerKey: string;
  readonly ports: readonly number[];
  readonly pids: readonly number[];
}

/** Runs the built CLI in the deployment's directory. */
export async function witan(directory: string, ...argv: readonly string[]): Promise<string> {
  const env = { ...process.env, WITAN_CONFIG_HOME: join(directory, 'config') };
  const program = join(directory, 'dist/bin/witan.js');
  return (await execute(process.execPath, [program, ...argv], { cwd: directory, env })).stdout;
}

/** Stop it with `witan dev down`. */
export async function deploy(directory: string): Promise<Deployment> {
  const dist = join(directory, 'dist');
  await buildInto(ROOT, dist);
  const { libraries, tools } = await readBase(
    ROOT,
    join(ROOT, 'node_modules/.cache/witan-images/debian'),
  );
  const { entry, files } = await readProgram(dist, 'simulated-initializer');
  const rootfs = join(directory, 'rootfs');
  for (const { path, mode, content = '' } of [...libraries, ...tools, ...files]) {
    await mkdir(dirname(join(rootfs, path)), { recursive: true });
    await writeFile(join(rootfs, path), content, { mode });
  }
  const objects = [statefulSet('db', ['data']), statefulSet('two', ['data', 'log'])];
  await writeFile(join(directory, 'db.yaml'), objects.join('---\n'));
  const layout = layoutOf(join(directory, '.witan/dev'));
  for (const command of [
    'dev up',
    'owner create --name owner --out keys',
    'generate -f db.yaml --no-policy --owner keys/owner.pub.pem --out made ' +
      '--reference-values .witan/dev/reference-values.json',
    'set --manifest made/manifest.json --owner-key keys/owner.key.pem',
  ]) {
    await witan(directory, ...command.split(' '));
  }
  const { slots } = await readClusterFile(layout);
  return {
    ...(await readWorkload(directory, 'db')),
    twoClaims: await readWorkload(directory, 'two'),
    directory,
    rootfs,
    entry,
    simulatedKeys: layout.tee,
    ownerKey: join(directory, 'keys/owner.key.pem'),
    ports: slots.map(({ address }) => Number(address.split(':')[1])),
    pids: slots.map(({ pid }) => pid),
  };
}

async function readWorkload(directory: string, workload: string): Promise<Workload> {
  const initdata = join(directory, `made/initdata/${workload}.toml`);
  const claims = parseWorkloadInitdata(await readFile(initdata)).volumes?.claims ?? [];
  const mounts = claims.flatMap((claim) => claim.mounts.map(({ name }) => name));
  return { initdata, claims: claims.map(({ name }) => name), mounts };
}
