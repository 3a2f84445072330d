/** Applications on a real cluster: two owners approve, and a removed pod learns of its removal. */
import { X509Certificate } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { pemBlocks } from '@witan/keys';
import { runWitan, useDeployment } from '../../support/deployment.ts';

const test = useDeployment({ slotCount: 1 });
const path = (...parts: readonly string[]): string => join(test.directory, ...parts);
const witan = (...argv: readonly string[]) => runWitan(...argv, ...test.current.options);
const sign = (...argv: readonly string[]) =>
  witan(...argv, '--owner-key', test.current.ownerKeyFile);
const WAIT = { timeout: 60_000, interval: 50 };
const IMAGE = `registry.invalid/app@sha256:${'1'.repeat(64)}`;

async function generate(name: string): Promise<string> {
  const spec = { runtimeClassName: 'kata-qemu-snp', containers: [{ name, image: IMAGE }] };
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec };
  await writeFile(path(`${name}.json`), JSON.stringify(pod));
  const argv = [
    ['generate', '-f', path(`${name}.json`), '--out', path(name), '--application', name],
    ['--reference-values', test.current.cluster.layout.referenceValues, '--no-policy'],
    ['--owner', path('deployment', 'owner', 'alice.pub.pem'), '--lock', path('witan.lock')],
  ];
  const { code, stderr } = await runWitan(...argv.flat());
  expect(code, stderr).toBe(0);
  return path(name, 'manifest.json');
}

async function applications(): Promise<readonly string[]> {
  const { stdout } = await witan('application', 'list', '--json');
  const listed = JSON.parse(stdout) as { applications: { name: string }[] };
  return listed.applications.map(({ name }) => name);
}

it('sets applications at the same time without losing one', async () => {
  const files = await Promise.all(['blog', 'docs', 'wiki'].map(generate));
  const results = await Promise.all(files.map((file) => sign('set', '--manifest', file)));
  expect(results).toMatchObject([{ code: 0 }, { code: 0 }, { code: 0 }]);
  expect(await applications()).toEqual(['blog', 'docs', 'wiki']);
});

it('tells a removed pod, which returns with a rollback', async () => {
  const { cluster } = test.current;
  const [log, output] = [path('blog.log'), path('blog-output')];
  await cluster.tee.launch({
    tee: 'snp',
    program: 'initializer',
    initdata: await test.current.initdata('blog', path('blog')),
    chip: 'chip-blog',
    args: ['--renew', '--check', '1'],
    env: { WITAN_ENDPOINTS: cluster.endpoints.join(','), WITAN_OUTPUT: output },
    stdoutPath: log,
    stderrPath: log,
  });
  const logged = (text: string) =>
    vi.waitUntil(async () => (await readFile(log, 'utf8')).includes(text), WAIT);
  const isRevoked = async (): Promise<boolean> => {
    const { serialNumber } = new X509Certificate(await readFile(join(output, 'cert.pem')));
    const lists = pemBlocks(await readFile(join(output, 'crl.pem'), 'utf8'));
    return lists.some((list) => list.includes(Buffer.from(serialNumber, 'hex')));
  };
  await logged('certificate of generation 4');
  expect(await isRevoked()).toBe(false);
  expect(await sign('application', 'remove', 'blog')).toMatchObject({ code: 0 });
  await logged('this pod of blog was removed from the manifest');
  expect(await isRevoked()).toBe(true);
  expect(await sign('rollback', 'blog')).toMatchObject({ code: 0 });
  await logged('certificate of generation 6');
  expect(await isRevoked()).toBe(false);
});

it('renews a pod only for its own changes, unless the owners choose otherwise', async () => {
  const log = (): Promise<string> => readFile(path('blog.log'), 'utf8');
  const meshCa = (): Promise<string> => readFile(path('blog-output', 'mesh-ca.pem'), 'utf8');
  const rename = async (name: string, generation: number): Promise<void> => {
    const document = JSON.parse((await witan('manifest')).stdout) as {
      workloads: Record<string, object>;
    };
    document.workloads[name] = { ...document.workloads[name], dnsNames: [`name-${generation}`] };
    await writeFile(path('next.json'), JSON.stringify(document));
    expect(await sign('set', '--manifest', path('next.json'))).toMatchObject({ code: 0 });
  };
  const before = await meshCa();
  await rename('docs', 7);
  // A renewal would follow the update after a second.
  await sleep(3_000);
  await rename('blog', 8);
  await vi.waitUntil(async () => (await log()).includes('certificate of generation 8'), WAIT);
  expect(await log()).not.toContain('certificate of generation 7');
  expect(await meshCa()).toBe(before);
  expect((await witan('verify', '--json')).stdout).toContain('the mesh CA stays');
  expect((await witan('doctor')).stdout).not.toContain('mesh-ca-policy');

  expect(await sign('rotate', 'mesh-ca-policy', 'never')).toMatchObject({ code: 2 });
  const { code, stderr } = await sign('rotate', 'mesh-ca-policy', 'per-update');
  expect([code, stderr]).toEqual([0, expect.stringContaining('Each update replaces the mesh CA')]);
  await rename('docs', 9);
  await vi.waitUntil(async () => (await meshCa()) !== before, WAIT);
  expect(await witan('verify', '--json')).toMatchObject({
    code: 0,
    stdout: expect.not.stringContaining('the mesh CA stays') as unknown,
  });
  expect((await witan('doctor')).stdout).toContain('witan rotate mesh-ca-policy stable');
});

it('waits for a second owner, who sees only that application', async () => {
  await runWitan('owner', 'create', '--name', 'bob', '--out', test.directory);
  const document = JSON.parse((await witan('manifest')).stdout) as { owners: unknown[] };
  const publicKey = await readFile(path('bob.pub.pem'), 'utf8');
  const owners = [...document.owners, { name: 'bob', publicKey, roles: ['update'] }];
  await writeFile(path('two.json'), JSON.stringify({ ...document, owners, updateThreshold: 2 }));
  expect(await sign('set', '--manifest', path('two.json'))).toMatchObject({ code: 0 });
  const bob = path('bob.key.pem');

  const file = await generate('mail');
  expect(await sign('set', '--manifest', file)).toMatchObject({ code: 2 });
  expect(await sign('set', '--manifest', file, '--propose')).toMatchObject({ code: 6 });
  expect(await witan('approve', '--manifest', file, '--key', bob)).toMatchObject({ code: 0 });

  const proposed = await sign('application', 'remove', 'wiki', '--propose');
  const [, id = ''] = /--proposal (\w{64})/.exec(proposed.stderr) ?? [];
  const { code, stderr } = await witan('approve', '--proposal', id, '--key', bob);
  expect([code, stderr]).toEqual([0, expect.stringContaining('removed workloads.wiki')]);
  expect(stderr).not.toMatch(/\b(blog|mail|orders)\b/);

  expect(await sign('rollback', 'wiki', '--propose')).toMatchObject({ code: 6 });
  const second = await witan('rollback', 'wiki', '--propose', '--owner-key', bob);
  expect(second).toMatchObject({ code: 0 });
  expect(await applications()).toEqual(['blog', 'docs', 'mail', 'wiki']);
});
