/**
 * An etcd cluster, on loopback or in a pod for the others, as an owner would run one for Witan: TLS
 * with an authority of its own, and client certificates. Members are processes that can be killed,
 * frozen and started again.
 */
import { execFile, execFileSync, spawnSync, type ChildProcess } from 'node:child_process';
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { clusterId, unixMillis, type Secret } from '@witan/core';
import {
  certificatePem,
  createRootCertificate,
  issueLeafCertificate,
  loadCertificateAuthority,
  privateKeyPemOf,
  randomSerial,
  spkiOf,
  type CertificateAuthority,
} from '@witan/keys';
import { launchEtcd, loopbackMembers, memberFlags, type EtcdMember } from './etcd.ts';

/** Whether `etcd` and `etcdctl` are on the path. */
export const isEtcdInstalled: boolean =
  spawnSync('etcd', ['--version']).error === undefined &&
  spawnSync('etcdctl', ['version']).error === undefined;

const run = promisify(execFile);
const DAY_MS = 86_400_000;
const READY_MS = 30_000;

/** How a test cluster is made. */
export interface EtcdOptions {
  /** Members; 1 where absent. */
  readonly size?: number;
  /** Space quota, after which etcd takes no more writes. */
  readonly quotaBytes?: number;
  /** Where clients in other pods find the only member; absent: on loopback, at free ports. */
  readonly place?: { readonly host: string; readonly port: number };
}

interface Member extends EtcdMember {
  process: ChildProcess | undefined;
}

export class EtcdCluster {
  readonly directory: string;
  readonly #options: EtcdOptions;
  readonly #authority: CertificateAuthority;
  readonly #members: readonly Member[];
  readonly #trusted: string[] = [];
  /** Part of the names of data directories: a restored backup has new ones. */
  #life = 0;

  private constructor(options: EtcdOptions, members: readonly EtcdMember[]) {
    this.#options = options;
    this.directory = mkdtempSync(join(tmpdir(), 'witan-etcd-'));
    this.#authority = createAuthority();
    this.#members = members.map((member) => ({ ...member, process: undefined }));
    this.#issue('server');
    this.#issue('admin');
    this.#trusted.push(this.certificateAuthorities);
    this.#writeTrusted();
  }

  static async start(options: EtcdOptions = {}): Promise<EtcdCluster> {
    const members = await loopbackMembers(options.size ?? 1);
    const fixed = options.place && { client: `127.0.0.1:${options.place.port}` };
    const cluster = new EtcdCluster(
      options,
      members.map((member) => ({ ...member, ...fixed })),
    );
    await cluster.startAll();
    return cluster;
  }

  /** PEM of the authority that issued the members' certificates. */
  get certificateAuthorities(): string {
    return certificatePem(this.#authority.certificateDer);
  }

  get endpoints(): readonly string[] {
    return this.#members.map(({ client }) => `https://${client}`);
  }

  /** Settings of this cluster as a floor keeper, to be written as JSON. */
  get settings(): {
    readonly provider: 'etcd';
    readonly endpoints: readonly string[];
    readonly certificateAuthorities: string;
  } {
    const { certificateAuthorities } = this;
    const { place } = this.#options;
    const endpoints = place ? [`https://${place.host}:${place.port}`] : this.endpoints;
    return { provider: 'etcd', endpoints, certificateAuthorities };
  }

  /** Process ids of the members that run, by their number. */
  pid(index: number): number | undefined {
    return this.#members[index]?.process?.pid;
  }

  /** Has the members accept clients of another authority, which takes a restart of each. */
  async trust(certificateAuthority: string): Promise<void> {
    this.#trusted.push(certificateAuthority);
    this.#writeTrusted();
    for (const index of this.#members.keys()) {
      await this.kill(index, 'SIGTERM');
      this.startMember(index);
      await this.ready();
    }
  }

  async startAll(): Promise<void> {
    for (const index of this.#members.keys()) this.startMember(index);
    await this.ready();
  }

  startMember(index: number): void {
    const member = this.#members[index];
    if (member === undefined || member.process !== undefined) return;
    const { place } = this.#options;
    const client = `https://${member.client}`;
    const flags = {
      'listen-client-urls': place ? `https://0.0.0.0:${place.port}` : client,
      'advertise-client-urls': client,
      'cert-file': this.file('server.pem'),
      'key-file': this.file('server.key'),
      'trusted-ca-file': this.file('trusted.pem'),
      'client-cert-auth': 'true',
      'quota-backend-bytes': String(this.#options.quotaBytes ?? 0),
    };
    const started = launchEtcd(member, this.#members, this.#data, { flags });
    member.process = started;
    started.once('exit', () => {
      if (member.process === started) member.process = undefined;
    });
  }

  /** Signals a member, and waits until it has exited or all its threads have stopped. */
  async kill(
    index: number,
    signal: 'SIGKILL' | 'SIGTERM' | 'SIGSTOP' | 'SIGCONT' = 'SIGKILL',
  ): Promise<void> {
    const found = this.#members[index]?.process;
    if (found === undefined) return;
    const ends = signal === 'SIGKILL' || signal === 'SIGTERM';
    const ended = ends && new Promise((resolve) => found.once('exit', resolve));
    found.kill(signal);
    await ended;
    while (signal === 'SIGSTOP' && !isStopped(found)) await sleep(5);
  }

  /** Resolves once a quorum answers. */
  async ready(): Promise<void> {
    const untilMs = performance.now() + READY_MS;
    for (;;) {
      try {
        await this.ctl('get', 'nothing');
        return;
      } catch (error) {
        if (performance.now() > untilMs) throw error;
        await sleep(100);
      }
    }
  }

  /** Runs `etcdctl` as an administrator, on the members that run. */
  async ctl(...args: readonly string[]): Promise<string> {
    const running = this.#members.filter((member) => member.process !== undefined);
    return await this.#ctlAt(
      running.map(({ client }) => `https://${client}`),
      args,
    );
  }

  async #ctlAt(endpoints: readonly string[], args: readonly string[]): Promise<string> {
    const access = [
      `--endpoints=${endpoints.join()}`,
      `--cacert=${this.file('trusted.pem')}`,
      `--cert=${this.file('admin.pem')}`,
      `--key=${this.file('admin.key')}`,
      '--command-timeout=5s',
    ];
    const env = { ...process.env, ETCDCTL_API: '3' };
    const { stdout } = await run('etcdctl', [...access, ...args], { env });
    return stdout;
  }

  /** Saves what the first member holds. @returns the backup's file */
  async backup(): Promise<string> {
    const file = this.file(`backup-${this.#life}.db`);
    await this.#ctlAt(this.endpoints.slice(0, 1), ['snapshot', 'save', file]);
    return file;
  }

  /** Ends all members and starts them from a backup. */
  async restore(backup: string): Promise<void> {
    for (const index of this.#members.keys()) await this.kill(index);
    this.#life += 1;
    for (const member of this.#members) {
      const copy = this.file(`${member.name}.db`);
      cpSync(backup, copy);
      const options = memberFlags(member, this.#members, this.#data);
      const env = { ...process.env, ETCDCTL_API: '3' };
      execFileSync('etcdctl', ['snapshot', 'restore', copy, ...options], { env, stdio: 'ignore' });
    }
    await this.startAll();
  }

  /** Ends all members and removes what they wrote. */
  async stop(): Promise<void> {
    await Promise.all([...this.#members.keys()].map((index) => this.kill(index)));
    rmSync(this.directory, { recursive: true, force: true });
  }

  file(name: string): string {
    return join(this.directory, name);
  }

  get #data(): string {
    return this.file(`data-${this.#life}`);
  }

  #writeTrusted(): void {
    writeFileSync(this.file('trusted.pem'), this.#trusted.join(''));
  }

  /** Writes a certificate for servers and clients on loopback, with its key. */
  #issue(name: string): void {
    const key = newKey();
    const certificate = issueLeafCertificate(this.#authority, {
      ...validity(29),
      subjectSpki: spkiOf(key),
      commonName: name,
      dnsNames: ['localhost', ...(this.#options.place ? [this.#options.place.host] : [])],
      ipAddresses: ['127.0.0.1'],
      uri: `spiffe://etcd.test/workload/${name}`,
      serial: randomSerial(),
      simulated: false,
    });
    writeFileSync(this.file(`${name}.pem`), certificatePem(certificate));
    const pem: Secret = privateKeyPemOf(key);
    writeFileSync(this.file(`${name}.key`), pem.expose(), { mode: 0o600 });
  }
}

function createAuthority(): CertificateAuthority {
  const rootKey = newKey();
  const certificate = createRootCertificate({
    ...validity(30),
    rootKey,
    clusterId: clusterId('e'.repeat(64)),
    serial: randomSerial(),
    simulated: false,
  });
  return loadCertificateAuthority(rootKey, certificate);
}

function newKey(): KeyObject {
  return generateKeyPairSync('ec', { namedCurve: 'prime256v1' }).privateKey;
}

function validity(days: number) {
  const nowMs = Date.now();
  return { notBefore: unixMillis(nowMs - DAY_MS), notAfter: unixMillis(nowMs + days * DAY_MS) };
}

/** SIGSTOP is asynchronous: other threads keep serving until one of them has handled it. */
function isStopped({ pid }: ChildProcess): boolean {
  return readdirSync(`/proc/${pid}/task`).every((task) =>
    /^State:\s+[TZ]/m.test(readFileSync(`/proc/${pid}/task/${task}/status`, 'utf8')),
  );
}
