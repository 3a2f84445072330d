/** What `witan helm` asks of Helm and of a real API server, before and after it signs. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, symlinkSync } from 'node:fs';
import { INITDATA_ANNOTATION } from '@witan/manifest';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { parseArguments } from '../../packages/cli/src/commands/helm/arguments.ts';
import { Helm } from '../../packages/cli/src/commands/helm/client.ts';
import { checkFlags, prepareInstall } from '../../packages/cli/src/commands/helm/install.ts';
import type { ReleaseJob } from '../../packages/cli/src/commands/helm/release.ts';
import { objectsIn } from '../../packages/cli/src/kubernetes/objects.ts';
import { Steps } from '../../packages/cli/src/kubernetes/steps.ts';
import { previewOnServer } from '../../packages/cli/src/rollout/preflight.ts';
import { surroundings } from '../../packages/cli/test/support/surroundings.ts';
import { ApiServer, isInstalled } from '../../packages/kubernetes/test/support/api-server.ts';

const absent = ['kube-apiserver', 'etcd', 'kubectl', 'helm'].filter((one) => !isInstalled(one));
const needed = skipUnless(absent.length === 0, `not installed: ${absent.join(', ')}`);

let server: ApiServer;

function kubectl(line: string, ...items: readonly object[]): string {
  const list = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
  const { status, stdout, stderr } = server.run('kubectl', line.split(' '), list);
  expect(status, stderr).toBe(0);
  return stdout;
}

function object(type: string, name: string, fields: object = {}): object {
  const [kind, apiVersion = 'v1'] = type.split(' ');
  return { apiVersion, kind, metadata: { name }, ...fields };
}

function deployment(container: object = {}, pod: object = {}): object {
  const labels = { app: 'web' };
  const metadata = { labels, annotations: { [INITDATA_ANNOTATION]: 'unused' } };
  const spec = { containers: [{ name: 'app', image: 'app', ...container }], ...pod };
  return object('Deployment apps/v1', 'web', {
    spec: { selector: { matchLabels: labels }, template: { metadata, spec } },
  });
}

const filesOf = (objects: readonly object[]): { name: string; text: string }[] => [
  { name: 'all.yaml', text: objects.map((one) => JSON.stringify(one)).join('\n---\n') },
];

/** A release in a namespace of its own. */
class Release {
  readonly job: ReleaseJob;
  readonly notes: readonly string[];
  readonly namespace = `test-${randomBytes(4).toString('hex')}`;

  constructor(program: string = 'helm', flags: readonly string[] = []) {
    const { directory: scratch } = server;
    const PATH = `${scratch}/bin/${program}:${process.env['PATH']}`;
    const env = { PATH, HOME: scratch, KUBECONFIG: `${scratch}/kubeconfig` };
    const { context, notes } = surroundings(env);
    const session = { steps: new Steps(context, 200_000) };
    const helm = new Helm(context, 'shop', this.namespace, scratch);
    const given = parseArguments(flags, 'upgrade');
    this.job = { session, helm, given, scratch, timeout: '--timeout=0s' } as ReleaseJob;
    this.notes = notes;
  }

  with(...objects: readonly object[]): this {
    const own = [object('Namespace', this.namespace), object('ServiceAccount', 'default')];
    kubectl(`create --validate=false -n ${this.namespace} -f -`, ...own, ...objects);
    return this;
  }

  async preview(...objects: readonly object[]): Promise<boolean> {
    const mode = { namespace: [], isForHelm: true, mayRecreate: false };
    const placed = objectsIn(filesOf(objects), this.namespace);
    return (await previewOnServer(this.job.session.steps, placed, mode)).isChecked;
  }

  prepare(objects: readonly object[], more: object = {}): ReturnType<typeof prepareInstall> {
    const metadata = { name: 'shop', version: '1.0.0' };
    const empty = { notes: '', annotations: {}, config: {}, definitions: [] };
    return prepareInstall(this.job, { metadata, files: filesOf(objects), ...empty, ...more });
  }

  async install(objects: readonly object[], more: object = {}): Promise<void> {
    await this.preview(...objects);
    const prepared = await this.prepare(objects, more);
    await prepared.check();
    await prepared.run();
  }

  get(what: string, path: string): string {
    return kubectl(`get ${what} -n ${this.namespace} --ignore-not-found -o=jsonpath={${path}}`);
  }
}

const failure = (code: string, found: string): object => ({
  code,
  fields: { found: expect.stringContaining(found) as string },
});

function updateTests(program: string, index: number): void {
  it('replaces a port, the type of a volume and the source of a variable', async () => {
    const release = new Release(program).with();
    const service = (port: number): object =>
      object('Service', 'web', {
        spec: { type: 'NodePort', ports: [{ name: 'http', port, nodePort: 30_080 + index }] },
      });
    const web = (variable: object, volume: object): object =>
      deployment({ env: [{ name: 'A', ...variable }] }, { volumes: [{ name: 'a', ...volume }] });
    const valueFrom = { secretKeyRef: { name: 'a', key: 'a' } };
    await release.install([service(80), web({ valueFrom }, { secret: { secretName: 'a' } })]);
    await release.install([service(81), web({ value: 'a' }, { emptyDir: {} })]);
    expect(release.get('service/web', '.spec.ports[*].port')).toBe('81');
    expect(release.get('deployment/web', '..volumes')).toBe('[{"emptyDir":{},"name":"a"}]');
    expect(release.notes.join('')).not.toContain('Warning');
  });

  it('refuses a change of an immutable field before Helm applies anything', async () => {
    const release = new Release(program).with();
    const requests = { storage: '1Gi' };
    const { spec } = deployment() as { spec: object };
    const fixed = (name: string): readonly object[] => {
      const claim = {
        accessModes: ['ReadWriteOnce'],
        resources: { requests },
        storageClassName: name,
      };
      const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: claim }];
      return [
        object('StatefulSet apps/v1', 'db', { spec: { ...spec, volumeClaimTemplates } }),
        object('PersistentVolumeClaim', 'data', { spec: claim }),
        object('Secret', 'key', { immutable: true, stringData: { name } }),
      ];
    };
    await release.install(fixed('a'));
    expect(await release.preview(...fixed('a'))).toBe(true);
    for (const one of fixed('b'))
      await expect(release.preview(one)).rejects.toThrow('would reject');
  });
}

function storageTests(program: string): void {
  it('keeps the white space at the end of every document', async () => {
    const release = new Release(program).with();
    const map = (metadata: string, block: string): string =>
      `apiVersion: v1\nkind: ConfigMap\nmetadata: { ${metadata} }\ndata:\n  a: ${block}`;
    const text = [
      '',
      map('name: a', '|+\n    one\n\n'),
      map('name: b, annotations: { helm.sh/hook: pre-install }', '|\n    two \n'),
      map('name: c', '|+\n    three\n'),
    ].join('---\n');
    await (await release.prepare([], { files: [{ name: 'all.yaml', text }] })).run();
    expect(release.get('configmap a b c', '.items[*].data.a')).toBe('one\n\n two \n three\n');
  });

  it('installs a release just below the limit, and refuses one above it', async () => {
    const release = new Release(program).with();
    const data = (bytes: number): object =>
      object('ConfigMap', 'data', { binaryData: { a: randomBytes(bytes).toString('base64') } });
    await release.install([data(750_000)]);
    await expect((await release.prepare([data(790_000)])).check()).rejects.toMatchObject({
      code: 'CLI_HELM_RELEASE_TOO_LARGE',
    });
  });

  it('stores any text as values and notes, also without objects', async () => {
    const release = new Release(program).with();
    const text = `${String.fromCodePoint(...Array.from({ length: 256 }).keys())}\u2028\uFFFF😀{{`;
    await release.install([], { config: { text }, defaults: { usual: text }, notes: '{{ a }}' });
    const values = await release.job.helm.json(['get', 'values', 'shop', '--all']);
    expect(values).toEqual({ text, usual: text });
    expect(release.notes.join('')).toContain('NOTES:\n{{ a }}');
  });
}

function installationTests(program: string, index: number): void {
  updateTests(program, index);
  storageTests(program);

  it('creates all kinds in crds, but only after the checks', async () => {
    const release = new Release(program).with(object('ConfigMap', 'foreign'));
    const group = `${release.namespace}.example.com`;
    const schema = { openAPIV3Schema: { type: 'object' } };
    const versions = [{ name: 'v1', served: true, storage: true, schema }];
    const definitions = filesOf([
      object('CustomResourceDefinition apiextensions.k8s.io/v1', `carts.${group}`, {
        spec: { group, scope: 'Namespaced', names: { kind: 'Cart', plural: 'carts' }, versions },
      }),
      object('ClusterRole rbac.authorization.k8s.io/v1', group),
      object('ConfigMap', 'foreign', { data: { a: 'changed' } }),
    ]);
    const cart = object(`Cart ${group}/v1`, 'cart');
    const install = (other: object): Promise<void> =>
      release.install([cart, other], { definitions });
    await expect(install(object('ConfigMap', 'foreign'))).rejects.toMatchObject({
      code: 'CLI_HELM_FAILED',
    });
    expect(release.notes.join('')).toContain('invalid ownership metadata');
    await expect(install(object(`Kart ${group}/v1`, 'cart'))).rejects.toThrow('Helm failed');
    expect(release.get(`crd/carts.${group} clusterrole/${group}`, '..uid')).toBe('');
    await install(object('ConfigMap', 'own'));
    const created = `carts.${group}/cart clusterrole/${group}`;
    expect(release.get(created, '.items[*].kind')).toBe('Cart ClusterRole');
    expect(release.get('configmap/foreign', '.data')).toBe('');
  });

  it.each(['upgrade', 'rollback', 'uninstall'])('checks the flags of %s', async (verb) => {
    await checkFlags(new Release(program, ['--no-hooks']).job, verb);
    await expect(checkFlags(new Release(program, ['--no-hook']).job, verb)).rejects.toMatchObject(
      failure('CLI_HELM_FAILED', 'unknown flag'),
    );
  });
}

describe('a release', { ...needed, timeout: 280_000 }, () => {
  beforeAll(async () => {
    server = new ApiServer();
    await server.start();
  }, 240_000);
  afterAll(() => server.stop());

  describe('with Helm', () => {
    installationTests('helm', 0);
  });
  describe('with Helm 3', skipUnless(isInstalled('helm3'), 'not installed: helm3'), () => {
    beforeAll(() => {
      const directory = `${server.directory}/bin/helm3`;
      mkdirSync(directory, { recursive: true });
      symlinkSync(server.run('sh', ['-c', 'command -v helm3']).stdout.trim(), `${directory}/helm`);
    });
    installationTests('helm3', 1);
  });

  it('has no pods in crds', async () => {
    const definitions = filesOf([deployment()]);
    await expect(new Release().prepare([], { definitions })).rejects.toThrow('not be confidential');
  });

  it('is refused for an invalid object behind many that exist', async () => {
    const many = Array.from({ length: 55 }, (_, at) => object('ConfigMap', `a${at}`));
    const release = new Release().with(...many, deployment());
    expect(await release.preview(...many)).toBe(true);
    await expect(release.preview(...many, deployment({ name: 'A_' }))).rejects.toMatchObject(
      failure('CLI_DEPLOYMENT_REJECTED', 'A_'),
    );
  });

  it('may need a new namespace', async () => {
    const release = new Release();
    expect(await release.preview(deployment())).toBe(false);
    await (await release.prepare([deployment()])).check();
    expect(release.notes).toEqual([expect.stringContaining('does not exist yet')]);
  });

  it('does not compete with itself for a quota, which shows why it refuses pods', async () => {
    const hard = { configmaps: '1', 'limits.cpu': '1' };
    const own = object('ConfigMap', 'own');
    const release = new Release().with(own, object('ResourceQuota', 'team', { spec: { hard } }));
    const patch = JSON.stringify({ status: { hard, used: hard } });
    kubectl(`patch quota/team -n ${release.namespace} --subresource=status -p ${patch}`);
    await vi.waitFor(async () => {
      expect(await release.preview(own, deployment())).toBe(true);
      expect(release.notes.join('')).toContain('must specify limits.cpu');
    }, 120_000);
  });

  it('keeps an object that admission would not allow today', async () => {
    const claim = (name: string): object =>
      object('PersistentVolumeClaim', name, {
        spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '2Gi' } } },
      });
    const limits = [{ type: 'PersistentVolumeClaim', max: { storage: '1Gi' } }];
    const release = new Release().with(
      claim('old'),
      object('LimitRange', 'a', { spec: { limits } }),
    );
    await expect(release.preview(claim('new'))).rejects.toThrow('would reject');
    expect(await release.preview(claim('old'))).toBe(true);
    expect(release.notes.at(-1)).toContain('maximum storage usage');
  });

  it('names the limits that a LimitRange adds, and no defaults', async () => {
    const limits = [{ type: 'Container', default: { cpu: '2' } }];
    const release = new Release().with(object('LimitRange', 'a', { spec: { limits } }));
    const env = [{ name: 'A', value: '' }];
    await release.preview(deployment({ resources: { limits: { cpu: 0.5 } }, args: [], env }));
    expect(release.notes).toEqual([]);
    await release.preview(deployment());
    expect(release.notes).toEqual([expect.stringContaining('/web: limits.cpu of app. ')]);
  });
});
