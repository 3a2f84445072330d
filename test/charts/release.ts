/** One Helm release that has the public charts, unmodified, and the test's client pod. */
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describeError } from '@witan/core';
import { Kubernetes } from '@witan/suite';
import type { Registry } from '../kata/registry.ts';
import { step, type Workspace } from '../kata/rig.ts';
import { print } from '../kata/runner.ts';
import type { Application, Setup, Shop } from './application.ts';
import { Client } from './client.ts';
import { serveImages, type Image } from './images/index.ts';
import { scan, type Finding, type Scope } from './scan.ts';

/** A running node, and the charts to install on it. */
export interface Site extends Workspace, Omit<Setup, 'secret'> {
  readonly registry: Registry;
  /** The directory with the public charts. */
  readonly charts: string;
}

/** Under runc, the node has the volumes that a guest would keep in its memory or encrypt. */
export const IN_GUEST: readonly RegExp[] = [
  /\/kubernetes\.io~(empty-dir|local-volume)$/,
  // Bind mounts of single files. The volumes of Secrets that they may come from are searched.
  /\/volume-subpaths$/,
  /\/volumes\/[\da-f-]{36}$/,
];

/** The image of the test's own pod. */
export const CLIENT: Image = {
  name: 'registry.example.com/shop/client',
  layer: 'node',
  files: { 'client.mts': 'client-main.ts' },
  entrypoint: ['/usr/local/bin/node', '/client.mts'],
};
/** Enough for all charts together. */
const CLAIMS = 10;

/** The node has no provisioner, so claims are bound to directories. */
export async function addVolumes({ directory }: Site, count: number): Promise<void> {
  const node = { key: 'kubernetes.io/os', operator: 'Exists' };
  const items = Array.from({ length: count }, () => {
    const name = randomUUID();
    const path = join(directory, 'volumes', name);
    mkdirSync(path, { recursive: true });
    const spec = {
      capacity: { storage: '10Gi' },
      accessModes: ['ReadWriteOnce'],
      local: { path },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [node] }] } },
    };
    return { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name }, spec };
  });
  await new Kubernetes('default').apply(JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
}

/** Helm compresses its releases, and Kubernetes stores Secrets as they are. */
export function placeOf({ path, form }: Finding): string {
  return path.startsWith('/run/etcd/') ? `etcd ${form}` : 'node';
}

/**
 * etcd, which is in /run, and the files of the kubelet, containerd, the logs and the claims.
 * `isolate.sh` has given the node its own /run, /var/lib and /var/log.
 */
export function nodeScope(
  { directory }: Workspace,
  skipped: readonly RegExp[],
  sinceMs: number,
): Scope {
  const own = ['node', 'volumes'].map((name) => join(directory, name));
  const except = [/^\/run\/netns$/, /io\.containerd\.content\.v1\.content$/, ...skipped];
  return { directories: ['/run', '/var/lib', '/var/log', ...own], except, sinceMs };
}

/** See above. Its name is `shop`, and its secrets are new. */
export class Release implements Setup {
  readonly applications: ReadonlyMap<string, Application>;
  readonly hasClaims: boolean;
  /** The values so far, by name. */
  readonly secrets: Map<string, string> = new Map();
  readonly #site: Site;
  readonly #cluster: Kubernetes;
  readonly #createdMs = Date.now();
  #shop: Shop | undefined;

  constructor(site: Site, cluster: Kubernetes) {
    this.applications = site.applications;
    this.hasClaims = site.hasClaims;
    this.#site = site;
    this.#cluster = cluster;
  }

  /** It starts with letters that NATS does not read as a number. */
  readonly secret = (name: string): string => {
    const value = this.secrets.get(name) ?? `pw${randomBytes(12).toString('hex')}`;
    this.secrets.set(name, value);
    return value;
  };

  /** Provides images and volumes, writes the chart and its values, and returns Helm's arguments. */
  async prepare(): Promise<readonly string[]> {
    const { registry, cache, charts, directory } = this.#site;
    const { namespace } = this.#cluster;
    const applications = [...this.applications];
    await serveImages(registry, cache, [CLIENT, ...applications.flatMap(([, one]) => one.images)]);
    await addVolumes(this.#site, CLAIMS);
    const chart = join(directory, 'releases', namespace);
    cpSync(join(import.meta.dirname, 'shop'), chart, { recursive: true });
    const dependencies = applications.map(([name]) => ({ name, version: '*' }));
    for (const { name } of dependencies) {
      cpSync(join(charts, name), join(chart, 'charts', name), { recursive: true });
    }
    const metadata = { apiVersion: 'v2', name: 'shop', version: '1.0.0', dependencies };
    writeFileSync(join(chart, 'Chart.yaml'), JSON.stringify(metadata));
    const values = Object.fromEntries(applications.map(([name, one]) => [name, one.values(this)]));
    writeFileSync(`${chart}.json`, JSON.stringify(values));
    const options = [`--namespace=${namespace}`, `--values=${chart}.json`, '--timeout=15m'];
    // The schema of Miniflux's chart does not expect it to be a subchart.
    return ['upgrade', '--install', 'shop', chart, ...options, '--skip-schema-validation'];
  }

  /** The installed release. */
  async shop(): Promise<Shop> {
    const [cluster, { cache }, { applications, hasClaims, secret }] = [
      this.#cluster,
      this.#site,
      this,
    ];
    const address = ['service/shop-client', '-o=jsonpath={.spec.clusterIP}'];
    const learn = (name: string, value: string): void => {
      assert.equal(value, this.secrets.get(name) ?? value, `the secret ${name} has not changed`);
      this.secrets.set(name, value);
    };
    const client = new Client(await cluster.kubectl('get', ...address));
    return (this.#shop ??= { cluster, cache, applications, hasClaims, secret, learn, client });
  }

  /** Checks each application's own function. */
  async check(): Promise<void> {
    const shop = await this.shop();
    const failed: string[] = [];
    for (const [name, { claim, check }] of this.applications) {
      await step(`${name}: ${claim}`, () => check(shop)).catch((error: unknown) => {
        print(`  FAILED ${name}: ${describeError(error)}`);
        failed.push(name);
      });
    }
    if (failed.length === 0) return;
    print(await shop.cluster.kubectl('get', 'pods'));
    throw new Error(`these applications do not work: ${failed.join(', ')}`);
  }

  /**
   * Searches the node for the release's secrets.
   *
   * @param inGuest paths that a confidential pod would have inside its guest
   * @param more other values to search for, by name
   */
  scan(
    inGuest: readonly RegExp[],
    more: Readonly<Record<string, string>> = {},
  ): readonly Finding[] {
    const values = new Map([...this.secrets, ...Object.entries(more)]);
    return scan(nodeScope(this.#site, inGuest, this.#createdMs), values);
  }
}
