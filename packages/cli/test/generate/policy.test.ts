/** `witan policy …`, and what other commands say about policies. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { changesOf, describeChangeSets } from '../../src/protections/changes.ts';
import { readDocuments } from '../../src/protections/documents.ts';
import { enforcementOf } from '../../src/verification/policies.ts';
import { Desk, type Said } from '../support/desk.ts';
import { VALUES } from '../../testing/reference-values.ts';
import { readManifest } from '../../src/manifests/manifest-file.ts';

const IMAGE = `registry.example.com/app@sha256:${'1'.repeat(64)}`;
const INITIALIZER = `registry.example.com/initializer@sha256:${'2'.repeat(64)}`;

const pod = (more = ''): string => `apiVersion: v1
kind: Pod
metadata:
  name: web
spec:
  runtimeClassName: kata-qemu-snp
  containers:
  - name: app
    image: ${IMAGE}
    readinessProbe: { exec: { command: [/ready] } }
${more}`;

let desk: Desk;

beforeEach(async () => {
  desk = await Desk.open();
  await desk.write('values.json', VALUES);
  await desk.write('images.json', { [IMAGE]: { Entrypoint: ['/start'] } });
  await desk.witan(['owner', 'create', '--name', 'alice', '--out', desk.directory]);
});

afterEach(async () => {
  await desk.close();
});

async function generate(yaml: string, ...more: readonly string[]): Promise<Said> {
  await desk.write('pod.yaml', yaml);
  const values = ['--reference-values', desk.path('values.json')];
  const owner = ['--owner', desk.path('alice.pub.pem'), '--initializer-image', INITIALIZER];
  const files = ['-f', desk.path('pod.yaml'), '--out', desk.path('made')];
  return await desk.witan(['generate', ...values, ...owner, ...files, ...more]);
}

const images = (): readonly string[] => ['--image-configurations', desk.path('images.json')];

describe('witan policy', () => {
  it('shows in words what a pod may do, from YAML and from initdata', async () => {
    expect(await generate(pod(), ...images())).toMatchObject({ code: 0 });
    for (const file of ['pod.yaml', 'initdata/web.toml']) {
      const { code, stdout } = await desk.witan(['policy', 'show', desk.path('made', file)]);
      expect(code).toBe(0);
      expect(stdout).toContain('runs /start (/etc/hosts checked and output discarded');
      expect(stdout).toContain('the host may run in it /ready');
    }
  });

  it('checks recorded requests, and names rule and condition', async () => {
    await generate(pod(), ...images());
    const made = desk.path('made', 'initdata', 'web.toml');
    const user = { UID: 0, GID: 0, AdditionalGids: [0, 65_430], Username: '' };
    const Env = [
      'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
      'HOSTNAME=web',
      'SPIFFE_ENDPOINT_SOCKET=unix:///witan/workload-api.sock',
    ];
    const exec = (command: string) => ({
      kind: 'ExecProcessRequest',
      request: {
        container_id: 'a'.repeat(64),
        process: { Args: ['/witan/.discard-output', '--', command], Env, Cwd: '/', User: user },
      },
    });
    await desk.write('probe.json', exec('/ready'));
    await desk.write('shell.json', [exec('/ready'), exec('/bin/sh')]);
    const check = (file: string) =>
      desk.witan(['policy', 'check', made, desk.path(file), '--container', 'app']);
    expect(await check('probe.json')).toMatchObject({
      code: 0,
      stdout: 'allowed by ExecProcessRequest\n',
    });
    const refused = await check('shell.json');
    expect(refused).toMatchObject({ code: 3 });
    expect(refused.stdout).toContain('refused by ExecProcessRequest: command not as declared');
    expect(refused.stderr).toContain('CLI_POLICY_REFUSES');
  });

  it('says what to do where there is no policy', async () => {
    const said = await generate(pod(), '--no-policy');
    expect(said.stderr).toContain('NOT ENFORCED for web');
    const shown = await desk.witan(['policy', 'show', desk.path('made', 'pod.yaml')]);
    expect(shown).toMatchObject({ code: 2 });
    expect(shown.stderr).toContain('CLI_POLICY_MISSING');
  });

  it('refuses a pod whose image the file does not have', async () => {
    await desk.write('images.json', {});
    const said = await generate(pod(), ...images());
    expect(said).toMatchObject({ code: 2 });
    expect(said.stderr).toContain('KUBERNETES_IMAGE_UNKNOWN');
  });
});

describe('policies behind a manifest', () => {
  it('are found by their digests, and compared with those before', async () => {
    const path = desk.path('made', 'manifest.json');
    await generate(pod(), '--no-policy');
    const first = await readManifest(path);
    expect(enforcementOf(first, await readDocuments({ manifest: path }))).toMatchObject([
      { workload: 'web', policy: 'none' },
    ]);
    expect(enforcementOf(first, new Map())).toMatchObject([{ policy: 'unknown' }]);
    await generate(pod(), ...images());
    const before = await readManifest(path);
    await generate(pod('    args: [--unsafe]\n'), ...images());
    const after = await readManifest(path);
    const documents = await readDocuments({ manifest: path });
    expect(enforcementOf(after, documents)).toMatchObject([
      { workload: 'web', policy: 'enforced', changing: ['serviceaccount'] },
    ]);
    expect(describeChangeSets(changesOf(before, after, documents))).toBe(
      'Changes to what guests allow:\n' +
        '  web - containers.app.arguments ' +
        '["/witan/.check-hosts-discard-output","--from-image","/start"]\n' +
        '  web + containers.app.arguments ' +
        '["/witan/.check-hosts-discard-output","--from-image","/start","--unsafe"]\n',
    );
    expect(describeChangeSets(changesOf(after, after, documents))).toBe('');
  });
});
