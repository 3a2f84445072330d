/**
 * A development cluster of the built package, with a StatefulSet that has an encrypted volume, and
 * the files of the simulated initializer's image. It uses the same commands as a user.
 */
import { execFile } from 'node:child_process';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { layoutOf, readClusterFile } from '@witan/devcluster';
import { parseWorkloadInitdata } from '../../packages/initializer/src/initdata.ts';
import { buildInto } from '../../scripts/build/build.ts';
import { readBase } from '../../scripts/images/base.ts';
import { readProgram } from '../../scripts/images/programs.ts';

/** Runs a program on this machine. */
export const execute: typeof execFile.__promisify__ = promisify(execFile);

/** The user and the `fsGroup` of the application. PostgreSQL needs a user with a name: nobody. */
export const USER: number = 65_534;
export const FS_GROUP: number = 4242;

const ROOT = join(import.meta.dirname, '../..');

const STATEFUL_SET = `apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: db
spec:
  replicas: 16
  serviceName: db
  selector:
    matchLabels: { app: db }
  template:
    metadata:
      labels: { app: db }
      annotations:
        witan.dev/encrypted-volumes: data
        witan.dev/secrets: password
    spec:
      runtimeClassName: kata-qemu-snp
      securityContext: { runAsUser: ${USER}, runAsGroup: ${USER}, fsGroup: ${FS_GROUP} }
      containers:
        - name: db
          image: localhost/db@sha256:${'0'.repeat(64)}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: data, mountPath: /database, subPath: postgres/main }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 1Gi }
`;

/** A running cluster whose manifest lists the StatefulSet. */
export interface Deployment {
  readonly directory: string;
  /** The root file system of the initializer's image, without Node. */
  readonly rootfs: string;
  readonly entry: string;
  readonly initdata: string;
  readonly simulatedKeys: string;
  readonly ownerKey: string;
  readonly ports: readonly number[];
  readonly pids: readonly number[];
  /** Names of the `emptyDir` volumes for the application's /data and /database. */
  readonly mounts: readonly string[];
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
  await writeFile(join(directory, 'db.yaml'), STATEFUL_SET);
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
  const initdata = join(directory, 'made/initdata/db.toml');
  const [claim] = parseWorkloadInitdata(await readFile(initdata)).volumes?.claims ?? [];
  return {
    directory,
    rootfs,
    entry,
    initdata,
    simulatedKeys: layout.tee,
    ownerKey: join(directory, 'keys/owner.key.pem'),
    ports: slots.map(({ address }) => Number(address.split(':')[1])),
    pids: slots.map(({ pid }) => pid),
    mounts: claim?.mounts.map(({ name }) => name) ?? [],
  };
}
