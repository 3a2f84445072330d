/**
 * A real Vault with the configuration and commands of docs/deploy/run-vault.md and
 * docs/deploy/tokens.md. The tests build on each other.
 */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { copyFile, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:https';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePorts, waitForStatuses, waitUntilServing } from '@witan/devcluster';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { fetchToken } from '../../packages/initializer/test/support/tokens.ts';
import { useDeployment } from '../support/deployment.ts';
import { hasVault } from '../support/vault.ts';
import {
  asOwner,
  eventually,
  rotate,
  setManifest,
  startPod,
  witan,
  withoutLeader,
  type RunningPod,
} from './support.ts';

/** The code block of a page that contains `text`. */
function documented(page: string, text: string): string {
  const source = readFileSync(join(import.meta.dirname, '../../docs/deploy', page), 'utf8');
  const block = source.split(/```\w*/).find((part, at) => at % 2 === 1 && part.includes(text));
  if (block === undefined) throw new Error(`${page} has no code block with ${text}`);
  return block;
}

describe('Vault', skipUnless(hasVault, 'vault is not installed'), () => {
  const test = useDeployment();
  const path = (...parts: readonly string[]): string => join(test.directory, ...parts);
  let [transitPort, vaultPort, issuerPort] = [0, 0, 0];
  /** Vault runs as the workload `receipts`. */
  let pod: RunningPod;
  let orders: RunningPod;
  let vault: ChildProcess | undefined;
  let log = '';
  let rootToken = '';
  let issuer: Server | undefined;

  const issuerUrl = (): string => `https://127.0.0.1:${issuerPort}/shop`;

  /** Runs commands against Vault, by default as its administrator. */
  async function shell(script: string, variables: object = {}): Promise<string> {
    const env = {
      PATH: process.env['PATH'],
      HOME: test.directory,
      VAULT_ADDR: `https://127.0.0.1:${vaultPort}`,
      VAULT_CACERT: join(pod.directory, 'ca.pem'),
      VAULT_TOKEN: rootToken,
      ...variables,
    };
    return (await promisify(execFile)('sh', ['-ec', script], { cwd: test.directory, env })).stdout;
  }

  async function stopVault(): Promise<void> {
    if (vault?.exitCode !== null || vault.signalCode !== null) return;
    vault.kill('SIGKILL');
    await once(vault, 'exit');
  }

  async function startVault(keyName = 'unseal'): Promise<ChildProcess> {
    await stopVault();
    const seal = documented('run-vault.md', 'seal "transit"')
      .replace('8209', String(transitPort))
      .replace('/witan', pod.directory)
      .replace('"unseal"', `"${keyName}"`);
    const rest = `
      storage "file" { path = "${path('storage')}" }
      listener "tcp" {
        address       = "127.0.0.1:${vaultPort}"
        tls_cert_file = "${pod.directory}/cert.pem"
        tls_key_file  = "${pod.directory}/key.pem"
      }
      disable_clustering = true
      disable_mlock = true`;
    await writeFile(path('vault.hcl'), seal + rest);
    const env = { PATH: process.env['PATH'], HOME: test.directory };
    vault = spawn('vault', ['server', `-config=${path('vault.hcl')}`], { env });
    log = '';
    for (const output of [vault.stdout, vault.stderr]) output?.on('data', (text) => (log += text));
    return vault;
  }

  /** Replaces Vault's pod, so that the key has to come from the Coordinators. */
  async function replacePod(): Promise<void> {
    await stopVault();
    await pod.stop();
    pod = await startPod(test, 'receipts', '--transit-port', String(transitPort));
  }

  async function expectUnsealed(): Promise<void> {
    await startVault();
    const read = (): Promise<string> => shell('vault read -field=value kv/proof').catch(() => log);
    await eventually(async () => expect(await read()).toBe('kept'));
  }

  const logIn = ({ directory }: RunningPod): Promise<string> =>
    shell(documented('run-vault.md', 'vault login').replaceAll('/witan', directory), {
      VAULT_TOKEN: '',
    });

  async function policiesOf(token: string): Promise<unknown> {
    const found = await shell('vault token lookup -format=json', { VAULT_TOKEN: token.trim() });
    return (JSON.parse(found) as { data: { policies: unknown } }).data.policies;
  }

  async function logInWithToken(from: RunningPod): Promise<string> {
    const TOKEN = await fetchToken(from.socket, ['vault']);
    return await shell(documented('tokens.md', 'auth/jwt/login'), { TOKEN, VAULT_TOKEN: '' });
  }

  /** Stops all replicas, and starts them again with or without their disks. */
  async function restartCluster(phase: 'sealed' | 'founded'): Promise<void> {
    const { cluster } = test.current;
    for (const { slot } of cluster.slots) await cluster.killSlot(slot);
    for (const { slot } of cluster.slots) {
      if (phase === 'founded') await rm(cluster.layout.data(slot), { recursive: true });
      await cluster.startSlot(slot);
    }
    await waitForStatuses(
      cluster,
      phase,
      (all) => all.length === 3 && all.every((status) => status.phase === phase),
    );
  }

  async function untilServing(): Promise<void> {
    const { cluster } = test.current;
    await waitUntilServing(cluster);
  }

  beforeAll(async () => {
    [transitPort = 0, vaultPort = 0, issuerPort = 0] = await freePorts(3);
    const receipts = {
      ipAddresses: ['127.0.0.1'],
      transitKeys: ['unseal', 'other'],
      secrets: [{ name: 'unseal', keep: 1 }],
    };
    await setManifest(test, { receipts }, { tokenIssuer: issuerUrl() });
    await witan(test, 'backup', 'save', path('before-the-key.backup'));
    pod = await startPod(test, 'receipts', '--transit-port', String(transitPort));
  });

  afterAll(async () => {
    issuer?.close();
    await stopVault();
  });

  it('is initialized, and unseals itself after a restart', async () => {
    await startVault();
    const init = 'vault operator init -format=json';
    const answer = await eventually(() => shell(init).catch(() => Promise.reject(new Error(log))));
    ({ root_token: rootToken } = JSON.parse(answer) as { root_token: string });
    await eventually(() => shell('vault secrets enable kv'));
    await shell('vault write kv/proof value=kept');
    await expectUnsealed();
  });

  it('stays sealed with another key, and exits for an unknown one', async () => {
    await startVault('other');
    await eventually(() => expect(log).toContain('the ciphertext cannot be decrypted'));
    await once(await startVault('unknown'), 'close');
    expect(log).toContain('the workload has no transit key unknown');
    await expectUnsealed();
  });

  it('unseals after a restore of a backup that is older than its key', async () => {
    await restartCluster('founded');
    const key = ['--key', test.current.ownerKeyFile];
    await witan(test, 'backup', 'restore', path('before-the-key.backup'), '--accept-loss', ...key);
    await untilServing();
    await replacePod();
    await expectUnsealed();
  });

  it('unseals in a new pod during a failover', async () => {
    await withoutLeader(test, async () => {
      await replacePod();
      await expectUnsealed();
    });
  });

  it('accepts the certificate of one workload', async () => {
    orders = await startPod(test, 'orders');
    await copyFile(join(orders.directory, 'ca.pem'), path('ca.pem'));
    await shell(documented('run-vault.md', 'auth enable cert'));
    expect(await policiesOf(await logIn(orders))).toContain('orders');
    await expect(logIn(pod)).rejects.toThrow('failed to match all constraints');
  });

  it('accepts the JWT-SVID of one workload, through OIDC discovery', async () => {
    const { clusterId } = await witan(test, 'jwks', '--out', path('public', 'shop'));
    const [cert, key] = ['cert', 'key'].map((name) => readFileSync(`${pod.directory}/${name}.pem`));
    issuer = createServer({ cert, key }, ({ url = '' }, response) => {
      response.setHeader('content-type', 'application/json');
      response.end(readFileSync(path('public', url)));
    }).listen(issuerPort, '127.0.0.1');
    await once(issuer, 'listening');
    await shell(
      documented('tokens.md', 'auth enable jwt')
        .replace('https://id.example.com/shop', `${issuerUrl()} oidc_discovery_ca_pem=@ca.pem`)
        .replace('57603956946cff2c', String(clusterId).slice(0, 16)),
    );
    expect(await policiesOf(await logInWithToken(orders))).toContain('orders');
    await expect(logInWithToken(pod)).rejects.toThrow('invalid subject');
  });

  it('unseals after every key was rotated and the seed retired while it was stopped', async () => {
    await stopVault();
    await rotate(test, 'seed', 'prepare');
    await rotate(test, 'seed', 'activate');
    for (const ca of ['mesh-ca', 'root']) {
      await rotate(test, ca, 'prepare');
      // Deleted pods still have valid certificates.
      await rotate(test, ca, 'activate', '--force');
      if (ca === 'root') await copyBothRoots();
      await rotate(test, ca, 'retire', '--force');
    }
    for (const _ of ['once', 'twice']) await rotate(test, 'secret', 'unseal');
    const { seed } = await witan(test, 'rotate', 'status');
    for (const words of (seed as { neededBy: string[] }).neededBy) {
      await asOwner(test, 'rotate', ...words.split(' '));
    }
    await rotate(test, 'seed', 'retire');
    await replacePod();
    await expectUnsealed();
  });

  async function copyBothRoots(): Promise<void> {
    await eventually(async () => {
      const roots = await readFile(join(orders.directory, 'ca.pem'), 'utf8');
      expect(roots.match(/BEGIN/g)).toHaveLength(2);
      await writeFile(path('ca.pem'), roots);
    });
  }

  it('accepts the new root and token key once they are configured and published', async () => {
    orders = await startPod(test, 'orders');
    await expect(logIn(orders)).rejects.toThrow('failed to match all constraints');
    await shell(
      documented('run-vault.md', 'auth enable cert').replace('vault auth enable cert', ''),
    );
    expect(await policiesOf(await logIn(orders))).toContain('orders');
    await expect(logInWithToken(orders)).rejects.toThrow('signature');
    await witan(test, 'jwks', '--out', path('public', 'shop'));
    expect(await policiesOf(await logInWithToken(orders))).toContain('orders');
  });

  it('restarts without Coordinators, and unseals in a new pod after a recovery (I8)', async () => {
    await witan(test, 'share', 'get', '--all', '--out', path('shares'));
    await restartCluster('sealed');
    await expectUnsealed();
    const share = ['--share', path('shares', 'alice.share.jwe')];
    await witan(test, 'recover', ...share, '--key', test.current.ownerKeyFile);
    await untilServing();
    await replacePod();
    await expectUnsealed();
    expect(await policiesOf(await logInWithToken(orders))).toContain('orders');
  });

  it('unseals after a restore of a backup without the seed that created its key', async () => {
    await witan(test, 'backup', 'save', path('rotated.backup'));
    await restartCluster('founded');
    const key = ['--key', test.current.ownerKeyFile];
    await witan(test, 'backup', 'restore', path('rotated.backup'), '--accept-loss', ...key);
    await untilServing();
    await replacePod();
    await expectUnsealed();
  });
});
