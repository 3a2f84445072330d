/** What a machine with only an owner's key accepts from an API server that the host controls. */
import { createPrivateKey, randomUUID } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { run } from '@witan/cli';
import { clusterId } from '@witan/core';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { CommandContext } from '../../packages/cli/src/context.ts';
import { Steps } from '../../packages/cli/src/kubernetes/steps.ts';
import { readManifest } from '../../packages/cli/src/manifests/manifest-file.ts';
import { recordCluster } from '../../packages/cli/src/owner-keys/cluster-line.ts';
import { openSigners } from '../../packages/cli/src/owner-keys/signer.ts';
import { publishValues } from '../../packages/cli/src/workspace/published.ts';
import { isInstalled } from '../../packages/kubernetes/test/support/api-server.ts';
import { useDeployment } from '../support/deployment.ts';
import { HelmReleases, IMAGE } from '../support/helm-releases.ts';

type Json = Readonly<Record<string, unknown>>;

const OTHER = 'ab'.repeat(32);
const absent = ['kube-apiserver', 'etcd', 'kubectl', 'helm'].filter((one) => !isInstalled(one));
const needed = skipUnless(absent.length === 0, `not installed: ${absent.join(', ')}`);
const read = (path: string): string => readFileSync(path, 'utf8');

describe('first contact', { ...needed, timeout: 280_000 }, () => {
  const test = useDeployment({ slotCount: 1 });
  let host: HelmReleases;
  let id: string;
  let values: Json;

  const keyOf = (name: string): string => host.path(`keys/${name}.key.pem`);
  const newMachine = () => ({
    PATH: process.env['PATH'] ?? '',
    HOME: host.path(''),
    KUBECONFIG: host.path('kubeconfig'),
    WITAN_CONFIG_HOME: host.path(randomUUID()),
  });
  const preview = (key: string, flags = '', env = newMachine()) =>
    host.helm(`install shop --dry-run --owner-key ${keyOf(key)} ${flags}`.trim(), env);

  /** No pod runs here, so an installation is interrupted when it starts to wait. */
  async function local(line: string, env = newMachine()): Promise<string> {
    const stop = new AbortController();
    let output = '';
    const write = (text: string): void => {
      output += text;
      if (text.includes('Waiting for the')) stop.abort();
    };
    await run({ argv: line.split(' '), env, stdout: write, stderr: write, signal: stop.signal });
    return output;
  }

  async function publish(owner: string, changes: Json = {}): Promise<void> {
    const { signal } = new AbortController();
    const context = {
      env: newMachine(),
      signal,
      pinned: {},
      kubernetes: {},
    } as unknown as CommandContext;
    await publishValues(
      new Steps(context, 60_000),
      { name: 'witan', namespace: 'default' },
      {
        path: host.write('values.json', { ...values, ...changes }),
        clusterId: id,
        manifest: await readManifest(host.path('manifest.json')),
        signers: await openSigners(context, [keyOf(owner)]),
      },
    );
  }

  beforeAll(async () => {
    host = new HelmReleases(() => test.current);
    await host.start();
    const runtimeClass = { apiVersion: 'node.k8s.io/v1', kind: 'RuntimeClass', handler: 'kata' };
    host.kubectl('create -f -', { ...runtimeClass, metadata: { name: 'kata-qemu-snp' } });
    host.kubectl('create serviceaccount default');
    const labels = 'app.kubernetes.io/name=witan,app.kubernetes.io/instance=witan';
    host.kubectl(`run witan-0 --image=unused --labels=${labels}`);
    const { cluster, manifestFile, ownerKeyFile, options } = test.current;
    values = JSON.parse(read(cluster.layout.referenceValues)) as Json;
    host.write('keys/alice.key.pem', read(ownerKeyFile));
    const manifest = JSON.parse(read(manifestFile)) as { owners: object[] };
    for (const name of ['bob', 'carol']) {
      await local(`owner create --name ${name} --out ${host.path('keys')}`);
      manifest.owners.push({
        name,
        publicKey: read(host.path(`keys/${name}.pub.pem`)),
        roles: ['update'],
      });
    }
    const next = host.write('manifest.json', { ...manifest, updateThreshold: 2 });
    const result = await test.current.witan([
      'set',
      '--manifest',
      next,
      '--owner-key',
      ownerKeyFile,
      ...options,
    ]);
    id = String(result['clusterId']);
    await publish('alice');
  }, 240_000);
  afterAll(() => host.server.stop());

  it('takes a simulated cluster under --strict only by its ID (I11)', async () => {
    const machine = newMachine();
    const refused = await preview('alice', '--strict', machine);
    expect(refused.stderr).toContain('CLI_CLUSTER_SIMULATED');
    expect(refused.code).toBe(3);
    const { stderr } = await preview('alice', `--strict --cluster ${id}`, machine);
    expect(stderr).toMatch(/now pinned[^]*SIMULATED TEE/);
  });

  it('accepts only the cluster that the key file names (I12)', async () => {
    for (const [name, cluster] of [
      ['own', id],
      ['other', OTHER],
    ] as const) {
      await recordCluster(
        host.write(`keys/${name}.key.pem`, read(keyOf('alice')).trim()),
        clusterId(cluster),
      );
    }
    expect(
      createPrivateKey(read(keyOf('own'))).equals(createPrivateKey(read(keyOf('alice')))),
    ).toBe(true);
    host.write('keys/windows.key.pem', `\uFEFF${read(keyOf('own')).replaceAll('\n', '\r\n')}`);
    host.write('keys/cut.key.pem', read(keyOf('own')).slice(0, -5));
    expect((await preview('windows', '--strict')).stderr).toContain('now pinned');
    expect((await preview('other')).stderr).toContain('CLIENT_OTHER_CLUSTER');
    expect((await preview('other', '--cluster new')).stderr).toContain('CLIENT_OTHER_CLUSTER');
    expect((await preview('cut')).stderr).toContain('CLI_KEY_CLUSTER_INVALID');
    expect((await preview('own', `--owner-key ${keyOf('other')}`)).stderr).toContain(
      'CLI_KEY_OF_OTHER_CLUSTER',
    );
  });

  it('is made by doctor with a key, and by verify with a manifest and an ID', async () => {
    const doctor = ['doctor', '--no-pods', '--owner-key', keyOf('alice')];
    for (const argv of [doctor, ['verify', '--manifest', host.path('manifest.json')]]) {
      const machine = newMachine();
      expect((await host.witan([...argv, '--cluster', OTHER], machine)).code).not.toBe(0);
      expect((await host.witan(['verify'], machine)).stderr).toContain('CLI_NOTHING_TO_TRUST');
      expect(await host.witan([...argv, '--cluster', id], machine)).toMatchObject({ code: 0 });
      expect(await host.witan(['verify'], machine)).toMatchObject({ code: 0 });
    }
    expect(await host.witan(doctor, newMachine())).toMatchObject({ code: 0 });
  });

  it('takes from one owner of two only what the manifest accepts (I13)', async () => {
    const machine = newMachine();
    const [guest] = [values['workload']].flat() as Json[];
    const coordinators = values['coordinators'] as Json[];
    const image = { workload: { ...guest, measurement: ['cd'.repeat(48)] } };
    await publish('bob', { workload: [guest], settings: {} });
    expect(await preview('alice', '', machine)).toMatchObject({ code: 0 });
    const upgrade = await host.witan(['upgrade', '--owner-key', keyOf('alice')], machine);
    expect(upgrade.stderr).toMatch(/CLI_REFERENCE_VALUES_UNAPPROVED.*settings/);
    for (const changes of [
      { workload: { ...guest, debug: true } },
      { coordinators: [...coordinators, { ...coordinators[0], hostData: OTHER }] },
      { keyBrokerEndpoint: 'broker.example.com:7072' },
      image,
      // A second signature of the same owner counts for nothing.
      image,
    ]) {
      await publish('bob', changes);
      expect((await preview('alice', '', machine)).stderr).toContain('VALUES_UNAPPROVED');
    }
    await publish('carol', image);
    expect(await preview('alice', '', machine)).toMatchObject({ code: 0 });
  });

  it('uses a new key, and replaces a pinned cluster only on request (I16)', async () => {
    const machine = newMachine();
    const guest = host.write('guest.json', { coordinators: values['coordinators'] });
    const inputs = `--image ${IMAGE} --reference-values-from ${guest}`;
    const install = `install --apply -n next --tee snp ${inputs}`;
    const key = (name: string): string =>
      `${machine.WITAN_CONFIG_HOME}/installations/${name}/keys/owner.key.pem`;
    expect(await local(install, machine)).toContain('Waiting for the');
    const first = read(key('next'));
    // A rerun continues with the same key.
    expect(await local(install, machine)).toContain('Waiting for the');
    host.kubectl('delete statefulset witan -n next');
    await local(`context set next --endpoint kubernetes:next/witan --cluster ${OTHER}`, machine);
    expect(await local(install, machine)).toMatch(/CLI_INSTALLED_ALREADY[^]*--cluster new/);
    await local(`owner create --name dave --cluster ${OTHER} --out ${host.path('keys')}`);
    expect(await local(`${install} --cluster new --owner-key ${keyOf('dave')}`, machine)).toContain(
      'CLI_KEY_OF_OTHER_CLUSTER',
    );
    expect(await local('context list --json', machine)).toContain(OTHER);
    expect(existsSync(key('next.1'))).toBe(false);
    expect(await local(`${install} --cluster new`, machine)).toMatch(/next\.1[^]*Waiting for the/);
    expect(read(key('next.1'))).toBe(first);
    expect(read(key('next'))).not.toBe(first);
  });
});
