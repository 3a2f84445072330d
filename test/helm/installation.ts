/** Coordinators on simulated hardware, with the CLI and the initializer of a build. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { layoutOf, upCluster, waitForStatuses, type DevCluster } from '@witan/devcluster';
import { SIMULATED_SECRET } from '@witan/kubernetes';
import { INITDATA_ANNOTATION } from '@witan/manifest';
import { placeCommonVendor } from '@witan/tee-sim/testing';
import type { Build } from './builds.ts';
import type { Pod } from './objects.ts';
import { ENTRYPOINT, StartFailure, type Files, type Volumes } from './pod.ts';
import { start } from './programs.ts';

const DIGEST = `sha256:${'1'.repeat(64)}`;
const IMAGE_CONFIG = { Entrypoint: [ENTRYPOINT], Env: ['PATH=/bin'] };
/** An initializer that is refused tries again for this long. */
const INITIALIZER_SECONDS = 45;

export class Installation {
  readonly cluster: DevCluster;
  /** The build whose CLI runs. */
  build: Build;
  readonly #builds: readonly Build[];

  private constructor(cluster: DevCluster, builds: readonly [Build, ...Build[]]) {
    this.cluster = cluster;
    [this.build] = builds;
    this.#builds = builds;
  }

  /** @param builds the first one is installed, and pods can have the initializer of any */
  static async start(
    directory: string,
    builds: readonly [Build, ...Build[]],
    slotCount = 1,
  ): Promise<Installation> {
    placeCommonVendor(layoutOf(directory).tee);
    const cluster = await upCluster({
      directory,
      slotCount,
      exitWithParent: true,
      coordinator: builds[0].coordinator,
      extraPrograms: builds.map(({ initializer }) => initializer),
    });
    const installation = new Installation(cluster, builds);
    await installation.witan('owner', 'create', '--name=alice', '--out=.');
    const data = {
      'hierarchy.json': readFileSync(join(cluster.layout.tee, 'hierarchy.json'), 'base64'),
    };
    writeFileSync(installation.path('simulated-keys.json'), JSON.stringify({ data }));
    await waitForStatuses(
      cluster,
      'a founded cluster',
      (all) => all.length === slotCount && all.every(({ leader }) => leader !== ''),
      120_000,
    );
    return installation;
  }

  path(name: string): string {
    return join(this.cluster.layout.directory, name);
  }

  /** Runs a command that must succeed, with a configuration directory that lasts. */
  async witan(...argv: readonly string[]): Promise<string> {
    const env = {
      HOME: this.path('home'),
      NODE_COMPILE_CACHE: this.path('compile-cache'),
      WITAN_ENDPOINTS: this.cluster.endpoints.join(),
    };
    const command = [process.execPath, this.build.cli, ...argv];
    const { ok, stdout, stderr } = await start(command, { cwd: this.path('.'), env }).outcome;
    assert.ok(ok, stderr);
    return stdout;
  }

  /**
   * Generates pods as after `witan install --simulated`, instead of for Kata. Their claims are not
   * encrypted, so the initializer needs no block device.
   */
  useSimulatedPods(): void {
    const simulated = { secretName: SIMULATED_SECRET, runtimeClassName: 'kata-qemu-snp' };
    this.updateReferenceValues({ simulated });
  }

  updateReferenceValues(changes: object): void {
    const path = this.cluster.layout.referenceValues;
    const values = JSON.parse(readFileSync(path, 'utf8')) as object;
    writeFileSync(path, JSON.stringify({ ...values, ...changes }));
  }

  /** Gives each reference a digest and a configuration, so that no registry is needed. */
  provideImages(references: readonly string[]): void {
    const pinned = references.map((name) => (name.includes('@') ? name : `${name}@${DIGEST}`));
    const configurations = Object.fromEntries(
      [...references, ...pinned].map((name) => [name, IMAGE_CONFIG]),
    );
    writeFileSync(this.path('images.json'), JSON.stringify(configurations));
  }

  /** The command line of `witan helm` on a machine that has never seen this cluster. */
  helmCommand(argv: readonly string[]): readonly string[] {
    const forCharts = [
      `--owner=${this.path('alice.pub.pem')}`,
      `--initializer-image=${this.build.initializerImage}`,
      `--image-configurations=${this.path('images.json')}`,
    ];
    return [
      process.execPath,
      this.build.cli,
      'helm',
      ...argv,
      `--endpoint=${this.cluster.endpoints.join()}`,
      `--reference-values=${this.cluster.layout.referenceValues}`,
      `--simulated-keys=${this.path('simulated-keys.json')}`,
      `--owner-key=${this.path('alice.key.pem')}`,
      ...(argv[0] === 'install' || argv[0] === 'upgrade' ? forCharts : []),
    ];
  }

  /**
   * Runs a pod's initializer in a mount namespace that has its volumes.
   *
   * @returns the volumes afterwards @throws StartFailure
   */
  async initialize(hostname: string, pod: Pod, volumes: Volumes): Promise<Volumes> {
    const container = pod.spec.initContainers?.find(({ name }) => name === 'witan-initializer');
    if (container === undefined) return volumes;
    const build = this.#builds.find(({ initializerImage }) => initializerImage === container.image);
    const { root, entry } = build?.initializer ?? assert.fail(`no build has ${container.image}`);
    const cwd = mkdtempSync(this.path('guest-'));
    const mounts = container.volumeMounts ?? [];
    for (const { name, mountPath } of mounts) writeFiles(join(cwd, mountPath), volumes.get(name));
    writeFileSync(join(cwd, 'initdata'), pod.metadata?.annotations?.[INITDATA_ANNOTATION] ?? '');
    const env = {
      PATH: process.env['PATH'],
      NODE_COMPILE_CACHE: this.path('compile-cache'),
      HOSTNAME: hostname,
      WITAN_SIM_KEYS: this.cluster.layout.tee,
      WITAN_INITDATA: join(cwd, 'initdata'),
      WITAN_OUTPUT: join(cwd, 'witan'),
      WITAN_TIMEOUT: String(INITIALIZER_SECONDS),
    };
    const isolated = ['unshare', '-rm', 'sh', '-c', 'mount --bind run /run && exec "$@"', 'sh'];
    const command = [...isolated, process.execPath, join(root, entry)];
    const { ok, stdout, stderr } = await start(command, { cwd, env }).outcome;
    const written = mounts.map((one) => [one.name, readFiles(join(cwd, one.mountPath))] as const);
    rmSync(cwd, { recursive: true });
    if (ok) return new Map([...volumes, ...written]);
    const codes = new Set((stdout + stderr).match(/\b[A-Z]+(_[A-Z]+)+\b/g) ?? [stderr]);
    throw new StartFailure(`the initializer failed: ${[...codes].join(', ')}`);
  }
}

function writeFiles(directory: string, files: Files = new Map()): void {
  mkdirSync(directory, { recursive: true });
  for (const [path, bytes] of files) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), bytes);
  }
}

function readFiles(directory: string): Files {
  const paths = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  const files = paths.filter((path) => statSync(join(directory, path)).isFile());
  return new Map(files.map((path) => [path, readFileSync(join(directory, path))]));
}
