/** Runs the example of docs/operate/signing-command.md against a real Vault. */
import { execFile, spawn, spawnSync } from 'node:child_process';
import { chmod, readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { expect, it, onTestFinished, vi } from 'vitest';
import { freePorts } from '@witan/devcluster/servers';
import { skipUnless } from '@witan/testkit/needs';
import { useClusterDesk } from '../support/cluster-desk.ts';

const PAGE = new URL('../../../../docs/operate/signing-command.md', import.meta.url);
const isInstalled = spawnSync('sh', ['-c', 'command -v vault && command -v jq']).status === 0;
const needs = { ...skipUnless(isInstalled, 'vault or jq is not installed'), timeout: 120_000 };
const test = useClusterDesk();

it('approves a manifest with a key in the transit engine', needs, async () => {
  const { desk } = test;
  const blocks = [...(await readFile(PAGE, 'utf8')).matchAll(/```\w+\n(.*?)```/gs)];
  const [, setup = '', policy, script] = blocks.map((one) => one[1]);
  // Vault also listens on the next port.
  const address = `127.0.0.1:${(await freePorts(2))[0]}`;
  const env = {
    PATH: process.env['PATH'] ?? '',
    HOME: desk.directory,
    VAULT_ADDR: `http://${address}`,
    VAULT_TOKEN: 'root',
  };
  const flags = [`-dev-listen-address=${address}`, '-dev-root-token-id=root'];
  const server = spawn('vault', ['server', '-dev', ...flags], { env, stdio: 'ignore' });
  onTestFinished(() => void server.kill('SIGKILL'));
  const shell = async (text: string): Promise<string> =>
    (await promisify(execFile)('sh', ['-ec', text], { env, cwd: desk.directory })).stdout;
  await vi.waitFor(() => shell('vault secrets list'), { timeout: 60_000, interval: 300 });
  await desk.write('ci.hcl', policy);
  await chmod(await desk.write('vault-signer.sh', script), 0o755);
  await shell(`${setup}grep -v sign ci.hcl | vault policy write ci -`);
  const token = await shell('vault token create -policy=ci -field=token');
  const publicKey = await shell('./vault-signer.sh ci public-key');
  const manifest = await desk.write('manifest.json', {
    ...(JSON.parse(await desk.read('manifest.json')) as object),
    owners: [{ name: 'ci', publicKey, roles: ['update'] }],
  });
  const key = `exec:${desk.path('vault-signer.sh')} ci`;
  const argv = ['set', '--manifest', manifest, '--owner-key', key, ...test.endpoints()];

  const holder = await desk.write('holder.json', {
    ...(JSON.parse(await desk.read('manifest.json')) as object),
    owners: [{ name: 'ci', publicKey, roles: ['update', 'recovery'] }],
    recoveryThreshold: 1,
  });
  expect((await desk.witan(argv.with(2, holder), {}, env)).stderr).toContain('CLI_KEY_ONLY_SIGNS');

  const denied = await desk.witan(argv, {}, { ...env, VAULT_TOKEN: token });
  expect(denied.stderr).toMatch(/CLI_SIGNER_FAILED.*permission denied/s);
  expect(test.callsOf('setManifest')).toBe(0);

  await shell('vault policy write ci ci.hcl; vault write -f transit/keys/ci/rotate');
  const signed = await desk.witan(argv, {}, { ...env, VAULT_TOKEN: token });
  expect(signed.code, signed.stderr).toBe(0);
  expect(test.callsOf('setManifest')).toBe(1);
});
