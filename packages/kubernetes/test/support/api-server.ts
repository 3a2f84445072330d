/** A real kube-apiserver and etcd on the loopback interface, without nodes or controllers. */
import { spawn, spawnSync, type ChildProcess, type SpawnSyncReturns } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts, launchEtcd, loopbackMembers } from '@witan/devcluster/servers';

/** Whether a program is on the PATH. */
export function isInstalled(program: string): boolean {
  return spawnSync('sh', ['-c', 'command -v "$0"', program]).status === 0;
}

export class ApiServer {
  readonly directory: string = mkdtempSync(join(tmpdir(), 'witan-api-server-'));
  readonly #children: ChildProcess[] = [];

  /** @param flags further ones of kube-apiserver, which runs in `directory` */
  async start(flags: Readonly<Record<string, string>> = {}): Promise<void> {
    const [port] = await freePorts(1);
    const etcd = await loopbackMembers(1);
    const token = randomUUID();
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
    const key = this.#write('key', String(privateKey.export({ type: 'sec1', format: 'pem' })));
    this.#children.push(...etcd.map((member) => launchEtcd(member, etcd, this.directory)));
    this.#spawn('kube-apiserver', {
      'etcd-servers': `http://${etcd[0]?.client}`,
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
    const deadline = performance.now() + 180_000;
    for (;;) {
      await sleep(1_000);
      const { stdout, stderr } = this.run('kubectl', ['get', '--raw', '/readyz']);
      if (stdout === 'ok') return;
      if (performance.now() > deadline) throw new Error(`kube-apiserver is not ready: ${stderr}`);
    }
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
