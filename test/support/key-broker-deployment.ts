/**
 * Sets up private images on a development cluster, with the commands of
 * docs/deploy/private-images.md.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { statusesOf, waitForStatuses, type Deployment } from '@witan/devcluster';
import { readInitdata } from '@witan/manifest';

/** The secret with the registry credentials. */
export const LOGIN = 'default/registry/login';
/** Its value. */
export const DOCKER_CONFIG = '{"auths":{"registry.example.com":{"auth":"dXNlcjpwYXNzd29yZA=="}}}';
/** A secret that is granted, but has no value. */
export const IMAGE_KEY = 'default/image-key/app';

const podOf = (name: string, annotations: object): object => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name, annotations },
  spec: {
    runtimeClassName: 'kata-qemu-snp',
    containers: [{ name, image: `registry.example.com/${name}@sha256:${'1'.repeat(64)}` }],
  },
});

/** A deployment with the workloads `private` and `public`. */
export interface PrivateImages {
  readonly manifestFile: string;
  readonly initdataFile: (workload: string) => string;
  /** The root CA that `private` has measured, in PEM. */
  readonly ca: string;
  /** Runs a command with the owner's key. */
  readonly asOwner: (...argv: readonly string[]) => Promise<unknown>;
  readonly setSecret: (name: string, value: string) => Promise<void>;
}

/** @param keyBroker `name:port` */
export async function deployPrivateImages(
  { cluster, witan, options, ownerKeyFile, manifestFile: first }: Deployment,
  directory: string,
  keyBroker: string,
): Promise<PrivateImages> {
  const [input, out] = [join(directory, 'pods.json'), join(directory, 'private')];
  const annotations = {
    'witan.dev/registry-credentials': LOGIN,
    'witan.dev/image-keys': IMAGE_KEY,
  };
  const items = [podOf('private', annotations), podOf('public', {})];
  await writeFile(input, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  const clusterId = (await statusesOf(cluster))[0]?.clusterId ?? '';
  const values = ['--reference-values', cluster.layout.referenceValues];
  const pinned = ['--keep', first, '--pin-cluster', clusterId, ...options.slice(2)];
  await witan([
    'generate',
    '-f',
    input,
    '--out',
    out,
    ...values,
    ...pinned,
    '--key-broker',
    keyBroker,
  ]);
  const asOwner = (...argv: readonly string[]): Promise<unknown> =>
    witan([...argv, '--owner-key', ownerKeyFile, ...options]);
  const setSecret = async (name: string, value: string): Promise<void> => {
    await writeFile(join(directory, 'value'), value);
    await asOwner('secret', 'set', name, '--from-file', join(directory, 'value'));
  };
  const manifestFile = join(out, 'manifest.json');
  await asOwner('set', '--manifest', manifestFile);
  // A replica has no certificate for the broker until it has applied the manifest.
  await waitForStatuses(cluster, 'generation 2 everywhere', (all) =>
    cluster.slots.every((_slot, at) => all[at]?.generation === 2),
  );
  await setSecret(LOGIN, DOCKER_CONFIG);
  const initdataFile = (workload: string): string => join(out, 'initdata', `${workload}.toml`);
  const aaToml = readInitdata(await readFile(initdataFile('private'))).get('aa.toml') ?? '';
  const ca = JSON.parse(/^cert = (.*)$/m.exec(aaToml)?.[1] ?? '') as string;
  return { manifestFile, initdataFile, ca, asOwner, setSecret };
}
