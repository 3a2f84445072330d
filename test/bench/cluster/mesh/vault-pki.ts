/**
 * Three Vault servers with integrated storage and default settings, set up for a Coordinator's job:
 * a client logs in with its certificate, and Vault signs its P-256 key and stores the result.
 */
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import type { IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { createSecureContext, type SecureContext } from 'node:tls';
import { freePorts } from '@witan/devcluster/servers';
import { sleepMs } from '../../../../packages/devcluster/src/processes.ts';

const SERVERS = 3;
const START_MS = 90_000;

/** The fields of Vault's responses that are used here. */
interface Reply {
  readonly keys?: readonly string[];
  readonly root_token?: string;
  readonly auth?: { readonly client_token: string };
  readonly data?: {
    readonly certificate?: string;
    readonly config?: { readonly servers: readonly { readonly voter: boolean }[] };
  };
}

/** A client's connection to one server. */
export interface VaultSession {
  /** Logs in if necessary, and gets a certificate. */
  sign(): Promise<void>;
  close(): void;
}

/** The output of `vault version`; undefined if Vault is not installed. */
export function vaultVersion(): string | undefined {
  const { error, stdout } = spawnSync('vault', ['version'], { encoding: 'utf8' });
  return error === undefined ? stdout.trim() : undefined;
}

export class VaultPki {
  readonly #directory = mkdtempSync(join(tmpdir(), 'witan-vault-'));
  readonly #servers: ChildProcess[] = [];
  readonly #csr: string;
  readonly #context: SecureContext;
  #ports: readonly number[] = [];

  constructor() {
    const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];
    const make = (name: string, ...args: readonly string[]): string => {
      const files = ['-keyout', this.#path(`${name}.key`), '-out', this.#path(`${name}.pem`)];
      const subject = ['-subj', `/CN=${name}`];
      execFileSync('openssl', ['req', ...key, ...subject, ...files, ...args], { stdio: 'pipe' });
      return this.#read(`${name}.pem`);
    };
    const ca = make('server', '-x509', '-addext', 'subjectAltName=IP:127.0.0.1');
    const cert = make('client', '-x509');
    this.#csr = make('orders', '-new');
    this.#context = createSecureContext({ ca, cert, key: this.#read('client.key') });
  }

  get pids(): readonly number[] {
    return this.#servers.map(({ pid }) => pid ?? 0);
  }

  /** Resolves when all servers vote. */
  async start(): Promise<void> {
    const ports = await freePorts(2 * SERVERS);
    this.#ports = ports.slice(0, SERVERS);
    for (const [at, port] of this.#ports.entries()) this.#spawn(port, ports[SERVERS + at] ?? 0);
    const agent = this.#agent();
    const init = { secret_shares: 1, secret_threshold: 1 };
    const made = await retried(() => this.#call(agent, 0, 'sys/init', '', init));
    const asRoot = (path: string, body?: object): Promise<Reply> =>
      retried(() => this.#call(agent, 0, path, made.root_token ?? '', body));
    for (const at of this.#ports.keys()) {
      await retried(() => this.#call(agent, at, 'sys/unseal', '', { key: made.keys?.[0] }));
    }
    const p256 = { key_type: 'ec', key_bits: 256 };
    await asRoot('sys/mounts/pki', { type: 'pki' });
    await asRoot('pki/root/generate/internal', { common_name: 'root', ttl: '720h', ...p256 });
    await asRoot('pki/roles/pod', { allow_any_name: true, ttl: '24h', no_store: false, ...p256 });
    const policy = 'path "pki/sign/pod" { capabilities = ["update"] }';
    await asRoot('sys/policies/acl/pod', { policy });
    await asRoot('sys/auth/cert', { type: 'cert' });
    const certificate = this.#read('client.pem');
    await asRoot('auth/cert/certs/pod', { certificate, token_policies: 'pod' });
    await retried(async () => {
      const { data } = await asRoot('sys/storage/raft/configuration');
      const voters = data?.config?.servers.filter(({ voter }) => voter).length;
      if (voters !== SERVERS) throw new Error(`${voters} Vault servers vote`);
    });
    agent.destroy();
  }

  /** A new TLS connection to one of the servers, which forwards to the active one. */
  session(server: number): VaultSession {
    const agent = this.#agent();
    let token: string | undefined;
    return {
      sign: async () => {
        token ??= (await this.#call(agent, server, 'auth/cert/login', '', {})).auth?.client_token;
        const body = { csr: this.#csr };
        const { data } = await this.#call(agent, server, 'pki/sign/pod', token ?? '', body);
        if (data?.certificate === undefined) throw new Error('Vault returned no certificate');
      },
      close: () => agent.destroy(),
    };
  }

  async stop(): Promise<void> {
    for (const server of this.#servers) if (server.kill('SIGKILL')) await once(server, 'exit');
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #spawn(port: number, clusterPort: number): void {
    const path = this.#path(`data-${port}`);
    mkdirSync(path);
    const first = {
      leader_api_addr: `https://127.0.0.1:${this.#ports[0]}`,
      leader_ca_cert_file: this.#path('server.pem'),
    };
    const tcp = {
      address: `127.0.0.1:${port}`,
      cluster_address: `127.0.0.1:${clusterPort}`,
      tls_cert_file: this.#path('server.pem'),
      tls_key_file: this.#path('server.key'),
    };
    const joins = port === this.#ports[0] ? {} : { retry_join: [first] };
    const config = {
      storage: { raft: { path, node_id: `vault-${port}`, ...joins } },
      listener: { tcp },
      api_addr: `https://${tcp.address}`,
      cluster_addr: `https://${tcp.cluster_address}`,
      disable_mlock: true,
    };
    writeFileSync(`${path}.json`, JSON.stringify(config));
    const env = { ...process.env, HOME: this.#directory };
    this.#servers.push(
      spawn('vault', ['server', `-config=${path}.json`], { stdio: 'ignore', env }),
    );
  }

  /** Without session resumption, which a new pod could not use. */
  #agent(): Agent {
    return new Agent({ keepAlive: true, maxCachedSessions: 0, secureContext: this.#context });
  }

  async #call(agent: Agent, at: number, path: string, token: string, body?: object) {
    const url = `https://127.0.0.1:${this.#ports[at % SERVERS]}/v1/${path}`;
    const method = body === undefined ? 'GET' : 'POST';
    const sent = request(url, { agent, method, headers: { 'x-vault-token': token } });
    sent.end(body && JSON.stringify(body));
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    const reply = await text(response);
    if ((response.statusCode ?? 500) >= 300) throw new Error(`Vault: ${path}: ${reply}`);
    return JSON.parse(reply || '{}') as Reply;
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }

  #read(name: string): string {
    return readFileSync(this.#path(name), 'utf8');
  }
}

async function retried<Value>(step: () => Promise<Value>): Promise<Value> {
  for (const untilMs = Date.now() + START_MS; ; await sleepMs(250)) {
    try {
      return await step();
    } catch (error) {
      if (Date.now() > untilMs) throw error;
    }
  }
}
