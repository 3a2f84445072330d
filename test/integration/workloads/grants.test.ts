/** The life of a deploy key through the CLI, against a real cluster (I13, I15). */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runWitan, useDeployment } from '../../support/deployment.ts';
import { writeVersion } from '../../support/served-application.ts';

const test = useDeployment({ slotCount: 1 });
const path = (name: string): string => join(test.directory, name);
const read = (...argv: string[]) => runWitan(...argv, ...test.current.options);
const owner = (...argv: string[]) => read(...argv, '--owner-key', test.current.ownerKeyFile);
const job = (...argv: string[]) => runWitan(...argv, '--config-dir', path('job'));
const grant = (...more: string[]) =>
  owner('application', 'grant', 'shop', '--key', path('ci.pub.pem'), ...more);
const grants = () => ok(read('application', 'list'));

async function ok(running: ReturnType<typeof runWitan>): Promise<string> {
  const { code, stdout, stderr } = await running;
  expect(code, stdout + stderr).toBe(0);
  return (stdout + stderr).replaceAll(/\s+/g, ' ');
}

async function release(version: number): ReturnType<typeof runWitan> {
  const file = await writeVersion(test.current, version);
  return await job('set', '--manifest', file, '--owner-key', path('ci.key.pem'));
}

it('grants a key, which releases from an empty directory', async () => {
  for (const name of ['ci', 'second'])
    await ok(runWitan('owner', 'create', '--name', name, '--out', test.directory));
  expect((await grant()).stderr).toContain('CLI_APPLICATION_UNKNOWN');
  await ok(owner('set', '--manifest', await writeVersion(test.current, 1)));
  await writeFile(path('before.json'), (await read('manifest')).stdout);
  expect(await ok(grant('--out', path('cluster.json')))).toContain('can run any program');
  expect(await ok(grant('--json'))).toContain('"unchanged":true');
  expect((await owner('set', '--manifest', path('before.json'))).stderr).toContain(
    'other deployers',
  );
  await ok(job('context', 'import', path('cluster.json'), '--json'));
  await ok(release(2));
  expect(await ok(read('verify'))).toMatch(/shop ci \(deployer of shop\).*can run any program/);
});

it('keeps the grant under a manifest without applications', async () => {
  const file = JSON.parse(await readFile(test.current.manifestFile, 'utf8')) as {
    workloads: object;
  };
  const workloads = { ...file.workloads, orders: undefined };
  await writeFile(
    path('rest.json'),
    JSON.stringify({ ...file, workloads, renewOnUpdate: 'changed' }),
  );
  await ok(owner('set', '--manifest', path('rest.json')));
  expect(await grants()).toContain('Deployers of shop: 1 of ci');
});

it('tells signers when another workload comes to share a secret', async () => {
  const all = JSON.parse((await read('manifest')).stdout) as { workloads: { storefront: object } };
  Object.assign(all.workloads.storefront, { secrets: [{ name: 'model-key', kind: 'shared' }] });
  await writeFile(path('shared.json'), JSON.stringify(all));
  expect(await ok(owner('set', '--manifest', path('shared.json')))).toContain(
    'including shared secret model-key (also of storefront)',
  );
});

it('pauses and resumes the key', async () => {
  await ok(owner('application', 'pause', '--json'));
  expect((await release(3)).stderr).toMatch(/paused/);
  await ok(owner('application', 'resume', 'shop'));
  await ok(release(3));
});

it('revokes the key, which no saved manifest brings back', async () => {
  await ok(grant('--key', path('second.pub.pem'), '--threshold', '2'));
  await writeFile(path('saved.json'), (await read('manifest')).stdout);
  const revoke = (...more: string[]) => owner('application', 'revoke', 'shop', ...more);
  for (const wrong of [[], ['nobody'], ['ci']]) expect((await revoke(...wrong)).code).toBe(2);
  expect(await ok(revoke('ci', '--threshold', '1'))).toMatch(
    /reviewed version:( orders@\w+){3} .*derived secret model-key/,
  );
  expect((await release(4)).stderr).toContain('CLI_KEY_NOT_AN_OWNER');
  for (const command of ['set', 'approve'])
    expect((await owner(command, '--manifest', path('saved.json'))).stderr).toContain(
      'other deployers',
    );
  expect(await ok(read('history'))).toContain('ci (deployer of shop)');
});

it('removes the grant with the application', async () => {
  expect(await grants()).toContain('1 of second');
  await ok(owner('application', 'remove', 'shop'));
  expect(await grants()).not.toContain('Deployers');
});
