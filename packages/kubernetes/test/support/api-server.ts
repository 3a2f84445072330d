/** A real kube-apiserver and etcd on the loopback interface, without nodes or controllers. */
import { spawn, spawnSync, type ChildProcess, type SpawnSyncReturns } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { assert, vi } from 'vitest';

/** Whether a program is on the PATH. */
export function isInstalled(program: string): boolean {
  return spawnSync('sh', ['-c', 'command -v "$0"', program]).status === 0;
}

async function freePorts(count: number): Promise<readonly number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return ports;
}

export class ApiServer {
  readonly directory: string = mkdtempSync(join(tmpdir(), 'witan-api-server-'));
  readonly #children: ChildProcess[] = [];

  /** @param flags further ones of kube-apiserver, which runs in `directory` */
  async start(flags: Readonly<Record<string, string>> = {}): Promise<void> {
    const [client, peer, port] = await freePorts(3);
    const etcd = `http://127.0.0.1:${client}`;
    const token = randomUUID();
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
    const key = this.#write('key', String(privateKey.export({ type: 'sec1', format: 'pem' })));
    this.#spawn('etcd', {
      'data-dir': 'etcd',
      'listen-client-urls': etcd,
      'advertise-client-urls': etcd,
      'listen-peer-urls': `http://127.0.0.1:${peer}`,
    });
    this.#spawn('kube-apiserver', {
      'etcd-servers': etcd,
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'endpoint-reconciler-type': 'none',
      'secure-port': String(port),
      'cert-dir': '.',
      'token-auth-file': this.#write('tokens', `${token},test,test,system:masters\n`),
      'service-account-issuer': 'https://kubernetes.default.svc',
      'service-account-key-file': key,
      'service-account-signing-key-file': key,
      'watch-cache': 'false',
      ...flags,
    });
    const cluster = { server: `https://127.0.0.1:${port}`, 'insecure-skip-tls-verify': true };
    const config = {
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'test', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    };
    this.#write('kubeconfig', JSON.stringify(config));
    await vi.waitFor(
      () => assert.equal(this.run('kubectl', ['get', '--raw', '/readyz']).stdout, 'ok'),
      { timeout: 180_000, interval: 1_000 },
    );
  }

  /** Runs a client of this server. */
  run(program: string, argv: readonly string[], input = ''): SpawnSyncReturns<string> {
    const { directory: cwd } = this;
    const env = { PATH: process.env['PATH'], HOME: cwd, KUBECONFIG: join(cwd, 'kubeconfig') };
    return spawnSync(program, argv, { cwd, env, input, encoding: 'utf8' });
  }

  async stop(): Promise<void> {
    const killed = this.#children.filter((child) => child.kill('SIGKILL'));
    await Promise.all(killed.map((child) => once(child, 'exit')));
    rmSync(this.directory, { recursive: true, force: true });
  }

  #write(name: string, text: string): string {
    writeFileSync(join(this.directory, name), text, { mode: 0o600 });
    return name;
  }

  #spawn(program: string, flags: Readonly<Record<string, string>>): void {
    const argv = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    this.#children.push(spawn(program, argv, { cwd: this.directory, stdio: 'ignore' }));
  }
}
