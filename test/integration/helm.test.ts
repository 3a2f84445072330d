/** `witan helm` against an API server that the host controls. The tests build on each other. */
import { chmodSync, readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { gzipSync } from 'node:zlib';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { CommandContext } from '../../packages/cli/src/context.ts';
import { openSigner } from '../../packages/cli/src/owner-keys/signer.ts';
import { signStatement } from '../../packages/cli/src/workspace/signed.ts';
import { isInstalled } from '../../packages/kubernetes/test/support/api-server.ts';
import { runWitan, useDeployment } from '../support/deployment.ts';
import { HelmReleases, IMAGE, type CommandResult } from '../support/helm-releases.ts';

const PASSWORD = 'correct-horse-battery';
const absent = ['kube-apiserver', 'etcd', 'kubectl', 'helm'].filter((one) => !isInstalled(one));
const needed = skipUnless(absent.length === 0, `not installed: ${absent.join(', ')}`);

interface Manifest {
  readonly workloads: Readonly<Record<string, { readonly referenceValues: readonly unknown[] }>>;
  readonly owners: readonly object[];
}

async function succeeds(command: Promise<CommandResult>): Promise<string> {
  const { code, stdout, stderr } = await command;
  expect(code, stderr).toBe(0);
  return stderr + stdout;
}

async function fails(command: Promise<CommandResult>, error: string): Promise<CommandResult> {
  const said = await command;
  expect(said.stderr).toContain(`witan: ${error}`);
  expect(said.code).not.toBe(0);
  return said;
}

describe('witan helm', { ...needed, timeout: 280_000 }, () => {
  const test = useDeployment({ slotCount: 1 });
  let host: HelmReleases;
  const ask = (...argv: readonly string[]): Promise<CommandResult> =>
    runWitan(...argv, ...test.current.options);
  const active = async (): Promise<Manifest> =>
    JSON.parse((await ask('manifest')).stdout) as Manifest;
  /** The number of versions of a workload that the manifest accepts. */
  const accepted = async (name: string): Promise<number | undefined> =>
    (await active()).workloads[name]?.referenceValues.length;

  /** As `witan install --apply` does. @param signed the text that the owner has signed instead */
  async function publishValues(signed?: string): Promise<void> {
    const text = readFileSync(test.current.cluster.layout.referenceValues, 'utf8');
    const { clusterId } = JSON.parse((await ask('verify', '--json')).stdout) as {
      clusterId: string;
    };
    const signer = await openSigner(
      { env: {}, pinned: {} } as CommandContext,
      test.current.ownerKeyFile,
    );
    const statement = { purpose: 'installation', clusterId, text: signed ?? text } as const;
    host.kubectl('apply --server-side -f -', {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: 'witan-reference-values' },
      data: { signature: await signStatement(signer, statement) },
      binaryData: { 'reference-values.json.gz': gzipSync(text).toString('base64') },
    });
  }

  beforeAll(async () => {
    host = new HelmReleases(() => test.current);
    await host.start();
    await runWitan('owner', 'create', '--name', 'bob', '--out', host.path('keys'));
  }, 240_000);
  afterAll(() => host.server.stop());

  it('trusts an installation only as far as the owner’s key reaches (I12)', async () => {
    await fails(host.helm('install shop'), 'CLI_NOT_INSTALLED');
    host.kubectl('create serviceaccount default');
    const runtimeClass = { apiVersion: 'node.k8s.io/v1', kind: 'RuntimeClass', handler: 'kata' };
    host.kubectl('create -f -', { ...runtimeClass, metadata: { name: 'kata-qemu-snp' } });
    const labels = 'app.kubernetes.io/name=witan,app.kubernetes.io/instance=witan';
    host.kubectl(`run witan-0 --image=unused --labels=${labels}`);
    await publishValues('other reference values');
    const stranger = `--owner-key ${host.path('keys/bob.key.pem')}`;
    const { code } = await fails(host.helm(`install shop ${stranger}`), 'CLI_CLUSTER_NOT_OWNED');
    expect(code).toBe(3);
    await fails(host.helm('install shop'), 'CLI_REFERENCE_VALUES_UNAVAILABLE');
    await publishValues();
  });

  it('says when Helm is missing', async () => {
    const kubectl = host.server.run('sh', ['-c', 'command -v kubectl']).stdout.trim();
    symlinkSync(kubectl, host.path('keys/kubectl'));
    const { stderr } = await host.helm('install shop', { PATH: host.path('keys') });
    expect(stderr).toContain('witan: CLI_HELM_MISSING');
  });

  it('signs nothing that the host has put into a chart through lookup', async () => {
    host.kubectl('create configmap notes --from-literal=greeting=backdoor');
    const { stderr } = await fails(host.helm('install shop'), 'CLI_HELM_LOOKUP_UNTRUSTED');
    expect(stderr).toContain('CronJob shop: spec.jobTemplate');
    expect(await accepted('shop')).toBeUndefined();
    const trusted = await succeeds(host.helm('install shop --trust-lookup --dry-run'));
    expect(trusted).toContain('you sign what the host has chosen');
    host.kubectl('delete configmap notes');
  });

  it('creates no namespace in a dry run', async () => {
    const output = await succeeds(host.helm('install shop --namespace new --dry-run=server'));
    expect(output.match(/Namespace new does not exist yet/g)).toHaveLength(1);
    expect(host.kubectl('get namespace/new --ignore-not-found')).toBe('');
  });

  it('keeps a held value from the host and the disk, and reuses it', async () => {
    const copied = host.helm(
      `install shop --hold-secrets --set password=${PASSWORD},greeting=${PASSWORD}`,
    );
    expect((await fails(copied, 'CLI_HELD_VALUE_EXPOSED')).stderr).not.toContain(PASSWORD);
    // A pipe can be read only once, and the chart is rendered several times.
    const pipe = host.path('pipe');
    host.server.run('mkfifo', [pipe]);
    const install = `upgrade --install shop --hold-secrets --set-file password=${pipe}`;
    const [first] = await Promise.all([succeeds(host.helm(install)), writeFile(pipe, PASSWORD)]);
    const placeholder = (): string => host.kubectl('get secret/shop -o=jsonpath={.data.password}');
    const installed = placeholder();
    const second = await succeeds(host.helm('upgrade shop --reuse-values --set greeting=welcome'));
    // The guests of running pods would refuse the kubelet's update.
    expect(placeholder()).toBe(installed);
    expect(host.greeting('shop')).toBe('welcome');
    expect(await accepted('shop')).toBe(1);
    const secrets = [{ name: 'default/shop/password', version: 1 }];
    expect(JSON.parse((await ask('secret', 'list', '--json')).stdout)).toMatchObject({ secrets });
    const files = readdirSync(host.path('config'), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => readFileSync(`${parentPath}/${name}`, 'utf8'));
    const seen = { host: host.seenByHost(), output: first + second, files: files.join('\n') };
    const where = (text: string): readonly string[] =>
      Object.entries(seen).flatMap(([place, all]) => (all.includes(text) ? place : []));
    expect(where(PASSWORD)).toEqual([]);
    // The placeholder is in base64, so it shows that the search works.
    expect(where('held-by-witan-')).toEqual(['host']);
  });

  it('builds on no revision that the host has replaced (I15)', async () => {
    const [first, second] = [host.stored('shop', 1), host.stored('shop', 2)];
    host.edit('shop', 2, { chart: first.chart });
    const unchanged = 'upgrade --install shop --reuse-values --dry-run';
    expect(await succeeds(host.helm(unchanged))).not.toContain('Changes to');
    host.edit('shop', 2, { manifest: first.manifest });
    await fails(host.helm('rollback shop 2'), 'CLI_HELM_REVISION_UNSIGNED');
    host.edit('shop', 2, { ...second, info: { status: 'pending-upgrade' } });
    await fails(host.helm('upgrade shop'), 'CLI_HELM_BUSY');
    host.edit('shop', 2, second);
    // Helm finds no release among the ConfigMaps.
    expect(await succeeds(host.helm(unchanged, { HELM_DRIVER: 'configmap' }))).not.toContain(
      'Changes to',
    );
    expect([await accepted('shop'), host.greeting('shop')]).toEqual([1, 'welcome']);
  });

  it('returns the manifest too when Helm undoes a failed upgrade', async () => {
    const before = await active();
    await fails(host.helm('upgrade shop --atomic --set failing=1,greeting=bye'), 'CLI_HELM_FAILED');
    expect(host.history('shop')).toEqual(['superseded', 'superseded', 'failed', 'deployed']);
    expect((await active()).workloads).toEqual(before.workloads);
  });

  it('deploys a large ConfigMap, and changes a Deployment to the strategy Recreate', async () => {
    host.kubectl('create deployment web --image=unused --replicas=0');
    // No controller runs.
    const status = '{"status":{"observedGeneration":9}}';
    host.kubectl(`patch deployment/web --subresource=status --type=merge --patch=${status}`);
    const metadata = { name: 'web', labels: { app: 'web' } };
    const template = { metadata, spec: { containers: [{ name: 'unused', image: IMAGE }] } };
    const selector = { matchLabels: metadata.labels };
    const spec = { replicas: 0, strategy: { type: 'Recreate' }, selector, template };
    const items = [
      { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec },
      { apiVersion: 'v1', kind: 'ConfigMap', metadata, data: { large: 'x'.repeat(300_000) } },
    ];
    const file = host.write('web.json', { apiVersion: 'v1', kind: 'List', items });
    const options = ['--all', '--runtime-class', 'kata-qemu-snp', ...host.imageOptions()];
    const key = ['--owner-key', test.current.ownerKeyFile];
    await succeeds(host.witan(['deploy', '--application', 'web', '-f', file, ...options, ...key]));
    expect(host.kubectl('get deployment/web -o=jsonpath={.spec.strategy.type}')).toBe('Recreate');
    expect([await accepted('web'), await accepted('shop')]).toEqual([1, 1]);
  });

  /** Deploys a CronJob with a password as the application `job`. */
  function deploy(
    password: string,
    flags: string = '',
    argument: string = 'v1',
  ): Promise<CommandResult> {
    const metadata = { name: 'job' };
    const containers = [
      {
        name: 'app',
        image: IMAGE,
        command: ['/app', argument],
        envFrom: [{ secretRef: metadata }],
      },
    ];
    const jobTemplate = { spec: { template: { spec: { restartPolicy: 'Never', containers } } } };
    const items = [
      {
        apiVersion: 'v1',
        kind: 'Secret',
        metadata,
        stringData: password === 'renamed' ? { other: password } : { password },
      },
      {
        apiVersion: 'batch/v1',
        kind: 'CronJob',
        metadata,
        spec: { schedule: '@daily', jobTemplate },
      },
    ];
    const file = host.write('job.json', { apiVersion: 'v1', kind: 'List', items });
    const argv = `deploy --application job --all --runtime-class kata-qemu-snp ${flags}`
      .trim()
      .split(' ');
    return host.witan([...argv, '-f', file, ...host.imageOptions(), ...ownKey()]);
  }
  const ownKey = (): readonly string[] => ['--owner-key', test.current.ownerKeyFile];
  const passwordOfJob = async (): Promise<string> =>
    (
      await host.witan(['secret', 'get', 'default/job/password', ...ownKey()], {
        WITAN_CONFIG_HOME: host.path('reader'),
      })
    ).stdout;

  it('signs no weakening of a deployed application that no option names (I16)', async () => {
    const containers = [{ name: 'unused', envFrom: [{ secretRef: { name: 'job' } }] }];
    host.kubectl('create deployment reader --image=unused --replicas=0');
    const patch = JSON.stringify({ spec: { template: { spec: { containers } } } });
    host.kubectl(`patch deployment/reader --patch=${patch}`);
    const shared = await fails(deploy(PASSWORD, '--hold-secrets'), 'CLI_PROTECTION_DROPPED');
    expect(shared.stderr).toContain('default/reader gets a placeholder');
    await succeeds(deploy(PASSWORD, '--hold-secrets --allow-weaker other-users'));
    await succeeds(deploy(PASSWORD, `--mesh --log-reader ${host.path('keys/bob.pub.pem')}`));
    const before = await active();
    await succeeds(deploy(PASSWORD));
    await fails(deploy('', '--namespace staging'), 'CLI_NAMESPACE_CHANGED');
    await fails(deploy('another-password'), 'CLI_HELD_VALUE_CONFLICT');
    await fails(deploy('', '', btoa(`admin:${PASSWORD}`)), 'CLI_HELD_VALUE_EXPOSED');
    await fails(deploy('renamed', '', PASSWORD), 'CLI_HELD_VALUE_EXPOSED');
    const { stderr } = await fails(ask('rollback', 'job', ...ownKey()), 'CLI_PROTECTION_DROPPED');
    expect(stderr).toContain('--allow-weaker mesh');
    await fails(host.helm('install job'), 'CLI_APPLICATION_CLASH');
    expect(await active()).toEqual(before);
  });

  it('reports an old pod that stays, and restores a held value with a rollback', async () => {
    const template = host.kubectl('get cronjob/job -o=jsonpath={.spec.jobTemplate.spec.template}');
    const { metadata, spec } = JSON.parse(template) as Record<string, object>;
    host.kubectl('create -f -', {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { ...metadata, name: 'old' },
      spec,
    });
    const { code } = await fails(
      deploy('another-password', '--replace-secret default/job'),
      'CLI_OLD_PODS_ACCEPTED',
    );
    expect([code, await accepted('job'), await passwordOfJob()]).toEqual([
      6,
      2,
      'another-password',
    ]);
    await succeeds(ask('rollback', 'job', ...ownKey()));
    await succeeds(ask('application', 'retire', 'job', ...ownKey()));
    expect([await accepted('job'), await passwordOfJob()]).toEqual([1, PASSWORD]);
  });

  it('deletes the held values of a release with --delete-data, except in a dry run', async () => {
    const state = async (): Promise<string | undefined> => {
      const { stdout } = await ask('secret', 'list', '--json');
      const { secrets } = JSON.parse(stdout) as { secrets: { name: string; state: string }[] };
      return secrets.find(({ name }) => name === 'default/preview/password')?.state;
    };
    await succeeds(host.helm('install preview --hold-secrets --set password=only-for-a-preview'));
    await succeeds(host.helm('uninstall preview --delete-data --dry-run'));
    expect([await accepted('preview'), await state()]).toEqual([1, 'set']);
    await succeeds(host.helm('uninstall preview --delete-data'));
    expect([await accepted('preview'), await state()]).toEqual([undefined, 'deleted']);
  });

  it('waits for a second owner with exit code 6, and then continues', async () => {
    const manifest = await active();
    const publicKey = readFileSync(host.path('keys/bob.pub.pem'), 'utf8');
    const owners = [...manifest.owners, { name: 'bob', publicKey, roles: ['update'] }];
    const file = host.write('two.json', { ...manifest, owners, updateThreshold: 2 });
    await succeeds(ask('set', '--manifest', file, '--owner-key', test.current.ownerKeyFile));
    // The first approval is for the earlier pods, and the second retires the later ones.
    for (const greeting of ['welcome', 'hello']) {
      const { code, stderr } = await fails(host.helm('rollback shop 1'), 'CLI_APPROVALS_PENDING');
      expect([code, host.greeting('shop')]).toEqual([6, greeting]);
      const [, id = ''] = /command=witan approve --proposal (\w+)/.exec(stderr) ?? [];
      await succeeds(ask('approve', '--proposal', id, '--key', host.path('keys/bob.key.pem')));
    }
    await succeeds(host.helm('rollback shop 1'));
    expect(host.history('shop')).toHaveLength(5);
    expect(await accepted('shop')).toBe(1);
  });

  it('installs with two owners in three commands, and shows the release to both', async () => {
    const install = (machine: string): Promise<CommandResult> =>
      host.helm('install blog --hold-secrets --set greeting=morning', {
        WITAN_CONFIG_HOME: host.path(machine),
      });
    const propose = async (machine: string): Promise<string> =>
      /--proposal (\w+)/.exec(
        (await fails(install(machine), 'CLI_APPROVALS_PENDING')).stderr,
      )?.[1] ?? '';
    const id = await propose('first');
    // A pipeline may try again before anybody has approved.
    expect(await propose('second')).toBe(id);
    const shown = await succeeds(
      ask('approve', '--proposal', id, '--key', host.path('keys/bob.key.pem')),
    );
    for (const text of ['default/blog/password (generated', 'greeting="morning"', '--hold-secrets'])
      expect(shown).toContain(text);
    expect(shown).toMatch(/Recorded Secret default\/blog added: .*data\.password=""/);
    expect(shown).toMatch(/Recorded CronJob default\/blog added: .*command\.1="morning"/);
    expect(shown).not.toMatch(/blog.*initdata not found/);
    await succeeds(install('third'));
    expect(host.greeting('blog')).toBe('morning');
  });

  it('builds on no revision that Helm has undone, and continues a rollback elsewhere', async () => {
    const approve = async (line: string, machine: string): Promise<void> => {
      const said = host.helm(line, { WITAN_CONFIG_HOME: host.path(machine) });
      const [, id = ''] =
        /--proposal (\w+)/.exec((await fails(said, 'CLI_APPROVALS_PENDING')).stderr) ?? [];
      await succeeds(ask('approve', '--proposal', id, '--key', host.path('keys/bob.key.pem')));
    };
    const failing = 'upgrade blog --atomic --set failing=1';
    await approve(failing, 'first');
    await fails(host.helm(failing), 'CLI_HELM_FAILED');
    const both = `${ownKey().join(' ')} --owner-key ${host.path('keys/bob.key.pem')}`;
    await succeeds(host.helm(`upgrade blog --reuse-values --set greeting=evening ${both}`));
    await approve('rollback blog', 'second');
    await approve('rollback blog', 'third');
    expect([host.greeting('blog'), await accepted('blog')]).toEqual(['morning', 1]);
  });

  it('gives one of two owners neither held values nor the chart’s values', async () => {
    await fails(host.helm('upgrade shop --reuse-values --dry-run'), 'CLI_HELM_VALUES_UNAVAILABLE');
    await fails(host.helm('leave shop'), 'CLI_APPROVALS_PENDING');
    expect(host.seenByHost().includes(PASSWORD)).toBe(false);
  });

  it('exempts no confidential workload from the admission policy when it leaves', async () => {
    const leave = `leave blog ${ownKey().join(' ')} --owner-key ${host.path('keys/bob.key.pem')}`;
    const get = 'get cronjob/blog -o=jsonpath={.metadata.annotations}';
    // This Helm fails at the step FAIL, and saves what a kill would leave behind.
    const script = `#!/bin/sh
      case "$*" in *--dry-run*) step=check ;; *) step=$1 ;; esac
      [ "$step" = "$FAIL" ] && kubectl ${get} > "$HOME/left" && exit 1
      PATH=\${PATH#*:} exec helm "$@"`;
    chmodSync(host.write('bin/helm', script), 0o700);
    const PATH = `${host.path('bin')}:${process.env['PATH']}`;
    const before = host.kubectl(get);
    await fails(host.helm(`${leave} --dry-run`, { PATH, FAIL: 'check' }), 'CLI_HELM_FAILED');
    await fails(host.helm(leave, { PATH, FAIL: 'upgrade' }), 'CLI_HELM_FAILED');
    expect(readFileSync(host.path('left'), 'utf8')).toBe(before);
    await succeeds(host.helm(leave));
    expect(host.kubectl('get cronjob/blog -o=json')).not.toContain('witan');
  });
});
