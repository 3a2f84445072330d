/** helmfile with `witan-helm` in place of Helm. */
import { execFile } from 'node:child_process';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { isInstalled } from '../../packages/kubernetes/test/support/api-server.ts';
import { runWitan, useDeployment } from '../support/deployment.ts';
import { HelmReleases } from '../support/helm-releases.ts';

const PROGRAMS = ['kube-apiserver', 'etcd', 'kubectl', 'helm', 'helmfile'];
const absent = PROGRAMS.filter((one) => !isInstalled(one));
const needed = skipUnless(absent.length === 0, `not installed: ${absent.join(', ')}`);
const WITAN_HELM = join(import.meta.dirname, '../../scripts/bin/witan-helm.mjs');
const PASSWORD = 'correct-horse-battery';
const NAMES = ['blog', 'shop'];

describe('helmfile', { ...needed, timeout: 500_000 }, () => {
  const test = useDeployment({ slotCount: 1 });
  let host: HelmReleases;

  async function helmfile(verb: string): Promise<void> {
    const { cluster, ownerKeyFile } = test.current;
    const options = [
      ['--hold-secrets', '--owner-key', ownerKeyFile, '--endpoint', cluster.endpoints.join()],
      ['--reference-values', cluster.layout.referenceValues],
      host.imageOptions(),
    ].flat();
    const { directory: cwd } = host.server;
    const env = {
      PATH: `${dirname(process.execPath)}:${process.env['PATH']}`,
      HOME: cwd,
      NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'],
      KUBECONFIG: host.path('kubeconfig'),
      WITAN_CONFIG_HOME: host.path('config'),
      WITAN_IMAGES: process.env['WITAN_IMAGES'],
      WITAN_HELM_OPTIONS: options.map((word) => `"${word}"`).join(' '),
    };
    await promisify(execFile)('helmfile', ['--helm-binary', WITAN_HELM, verb], { cwd, env });
  }

  async function accepted(): Promise<readonly string[]> {
    const { stdout } = await runWitan('manifest', ...test.current.options);
    const { workloads } = JSON.parse(stdout) as { readonly workloads: object };
    return NAMES.filter((name) => name in workloads);
  }

  beforeAll(async () => {
    host = new HelmReleases(() => test.current);
    await host.start();
    host.kubectl('create serviceaccount default');
    const runtimeClass = { apiVersion: 'node.k8s.io/v1', kind: 'RuntimeClass', handler: 'kata' };
    host.kubectl('create -f -', { ...runtimeClass, metadata: { name: 'kata-qemu-snp' } });
  }, 240_000);
  afterAll(() => host.server.stop());

  it('installs and removes two releases at once, with held Secrets', async () => {
    const releases = NAMES.map((name) => {
      const values = [{ greeting: name, password: PASSWORD + name }];
      return { name, namespace: 'default', chart: './chart', values };
    });
    const defaults = 'helmDefaults: { kubeContext: test, timeout: 400 }';
    host.write('helmfile.yaml', `${defaults}\nreleases: ${JSON.stringify(releases)}\n`);
    await helmfile('sync');
    expect(await accepted()).toEqual(NAMES);
    expect(NAMES.map((name) => host.greeting(name))).toEqual(NAMES);
    expect(host.seenByHost().includes(PASSWORD)).toBe(false);
    await helmfile('destroy');
    expect(await accepted()).toEqual([]);
    expect(NAMES.flatMap((name) => host.history(name))).toEqual([]);
  });
});
