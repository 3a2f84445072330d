/**
 * A real Vault of three nodes with raft storage, on loopback. Before each node stands a proxy that
 * forbids it to forward requests, so that standbys redirect, as behind some load balancers. The
 * nodes announce their proxies' addresses.
 */
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import * as https from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { freePorts } from '@witan/devcluster/servers';
import { vi } from 'vitest';

/** Whether the program is there. */
export const hasVault: boolean = spawnSync('vault', ['version']).error === undefined;

const WAITING = { timeout: 60_000, interval: 200 };

/** One node, and the proxy before it. */
export interface VaultNode {
  /** Of the proxy. */
  readonly address: string;
  /** Status and path of what the node answered through its proxy. */
  readonly answers: readonly string[];
  /** Ends the node at once; its proxy answers 502 from then on. */
  kill(): Promise<void>;
}

interface Started extends VaultNode {
  readonly direct: string;
  readonly process: ChildProcess;
  readonly proxy: https.Server;
}

const POLICY = `
path "transit/keys/witan" { capabilities = ["read"] }
path "transit/encrypt/witan" { capabilities = ["update"] }
path "transit/decrypt/witan" { capabilities = ["update"] }
`;

/** The service, with a key `witan` and a policy of that name that may use it. */
export class VaultCluster {
  readonly #directory: string;
  readonly #certificate: Certificate;
  readonly #nodes: Started[] = [];
  #rootToken = '';

  /** @param directory an empty one */
  constructor(directory: string) {
    this.#directory = directory;
    this.#certificate = makeCertificate(directory);
  }

  get nodes(): readonly VaultNode[] {
    return this.#nodes;
  }

  get certificateAuthorities(): string {
    return this.#certificate.pem;
  }

  async start(): Promise<void> {
    for (const name of ['vault-0', 'vault-1', 'vault-2']) {
      const directory = join(this.#directory, name);
      const leader = this.#nodes[0]?.direct;
      this.#nodes.push(await startNode(directory, name, this.#certificate, leader));
    }
    const init = ['operator', 'init', '-key-shares=1', '-key-threshold=1', '-format=json'];
    const made = JSON.parse(await vi.waitFor(() => this.vault(...init), WAITING)) as {
      readonly unseal_keys_b64: readonly string[];
      readonly root_token: string;
    };
    const unseal = ['operator', 'unseal', made.unseal_keys_b64[0] ?? ''];
    this.vault(...unseal);
    this.#rootToken = made.root_token;
    await vi.waitFor(() => this.vault('secrets', 'enable', 'transit'), WAITING);
    for (const node of this.#nodes.slice(1)) {
      // A node joins by itself, and can be unsealed from then on.
      await vi.waitFor(() => this.#run(node, unseal), WAITING);
    }
    this.vault('write', '-f', 'transit/keys/witan', 'derived=true');
    const policy = join(this.#directory, 'policy.hcl');
    writeFileSync(policy, POLICY);
    this.vault('policy', 'write', 'witan', policy);
    await vi.waitFor(() => {
      const peers = this.vault('operator', 'raft', 'list-peers', '-format=json');
      const voters = peers.match(/"voter": true/g)?.length ?? 0;
      if (voters < this.#nodes.length) throw new Error(`${voters} nodes of Vault vote`);
    }, WAITING);
  }

  /** Runs the program `vault` as root against a node that lives, and gives its output. */
  vault(...args: readonly string[]): string {
    const node = this.#nodes.find(isAlive);
    if (node === undefined) throw new Error('no node of Vault lives');
    return this.#run(node, args);
  }

  leader(): VaultNode {
    const status = this.vault('status', '-format=json');
    const { leader_address: address } = JSON.parse(status) as { readonly leader_address: string };
    const leader = this.#nodes.find((node) => node.address === address);
    if (leader === undefined || !isAlive(leader)) throw new Error('no node leads');
    return leader;
  }

  async close(): Promise<void> {
    for (const node of this.#nodes) {
      await node.kill();
      node.proxy.closeAllConnections();
      node.proxy.close();
    }
  }

  #run(node: Started, args: readonly string[]): string {
    const env = {
      ...process.env,
      VAULT_ADDR: node.direct,
      VAULT_CACERT: this.#certificate.file,
      VAULT_TOKEN: this.#rootToken,
    };
    return execFileSync('vault', args, { env, stdio: 'pipe' }).toString();
  }
}

function isAlive({ process: { exitCode, signalCode } }: Started): boolean {
  return exitCode === null && signalCode === null;
}

interface Certificate {
  readonly file: string;
  readonly keyFile: string;
  readonly pem: string;
  readonly key: string;
}

/** Self-signed, for all nodes and proxies. */
function makeCertificate(directory: string): Certificate {
  const [file, keyFile] = [join(directory, 'cert.pem'), join(directory, 'key.pem')];
  const kind = ['-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];
  const names = ['-subj', '/CN=vault', '-addext', 'subjectAltName=IP:127.0.0.1', '-days', '2'];
  const files = ['-keyout', keyFile, '-out', file];
  execFileSync('openssl', ['req', ...kind, ...names, ...files], { stdio: 'pipe' });
  const [pem, key] = [file, keyFile].map((path) => readFileSync(path, 'utf8'));
  return { file, keyFile, pem: pem ?? '', key: key ?? '' };
}

async function startNode(
  directory: string,
  name: string,
  cert: Certificate,
  leader: string | undefined,
): Promise<Started> {
  const [port = 0, clusterPort = 0] = await freePorts(2);
  const direct = `https://127.0.0.1:${port}`;
  const answers: string[] = [];
  const proxy = startProxy(direct, cert, answers);
  await once(proxy, 'listening');
  const address = `https://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const join_ = {
    retry_join: [{ leader_api_addr: leader, leader_ca_cert_file: cert.file }],
  };
  const tls = { tls_cert_file: cert.file, tls_key_file: cert.keyFile };
  const data = join(directory, 'data');
  mkdirSync(data, { recursive: true });
  const config = {
    storage: { raft: { path: data, node_id: name, ...(leader === undefined ? {} : join_) } },
    listener: {
      tcp: { address: `127.0.0.1:${port}`, cluster_address: `127.0.0.1:${clusterPort}`, ...tls },
    },
    api_addr: address,
    cluster_addr: `https://127.0.0.1:${clusterPort}`,
    disable_mlock: true,
  };
  const file = join(directory, 'config.json');
  writeFileSync(file, JSON.stringify(config));
  const node = spawn('vault', ['server', `-config=${file}`], { stdio: 'ignore' });
  return {
    address,
    answers,
    direct,
    process: node,
    proxy,
    kill: async () => {
      if (node.exitCode !== null || node.signalCode !== null) return;
      const ended = once(node, 'exit');
      node.kill('SIGKILL');
      await ended;
    },
  };
}

function startProxy(target: string, cert: Certificate, answers: string[]): https.Server {
  const server = https.createServer({ cert: cert.pem, key: cert.key }, (request, response) => {
    const { method, headers, url = '' } = request;
    const outgoing = https.request(new URL(url, target), {
      method,
      headers: { ...headers, 'x-vault-no-request-forwarding': 'true' },
      ca: cert.pem,
      agent: false,
    });
    outgoing.on('response', (incoming) => {
      answers.push(`${incoming.statusCode ?? 0} ${url}`);
      response.writeHead(incoming.statusCode ?? 502, incoming.headers);
      incoming.pipe(response);
    });
    outgoing.on('error', () => {
      if (response.headersSent) response.destroy();
      else response.writeHead(502).end();
    });
    request.pipe(outgoing);
  });
  return server.listen(0, '127.0.0.1');
}
