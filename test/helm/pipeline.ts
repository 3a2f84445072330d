/** The machines of docs/deploy/pipelines.md: Vault, Kubernetes with RBAC, an owner's, and jobs. */
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { generateKeyPairSync, sign } from 'node:crypto';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { freePorts } from '@witan/devcluster/servers';
import type { CommandContext } from '../../packages/cli/src/context.ts';
import { openSigner } from '../../packages/cli/src/owner-keys/signer.ts';
import { signStatement } from '../../packages/cli/src/workspace/signed.ts';
import { buildCheckout } from './builds.ts';
import { Installation } from './installation.ts';
import { Kubernetes } from './kubernetes.ts';
import { start, type Outcome } from './programs.ts';
import { startPod } from './snapshot.ts';

export const IMAGE = 'registry.invalid/app:1';
const SUBJECT = 'repo:example/app:ref:refs/heads/main';

/** The first code block of a page that has this text. */
export function blockWith(text: string, page = 'deploy/pipelines.md'): string {
  const manual = readFileSync(new URL(`../../docs/${page}`, import.meta.url), 'utf8');
  const blocks = [...manual.matchAll(/```\w+\n(.*?)```/gs)].map(([, block = '']) => block);
  return blocks.find((one) => one.includes(text)) ?? assert.fail(`${page} lacks ${text}`);
}

/** @returns the output */
export async function succeeds(command: Promise<Outcome>): Promise<string> {
  const { ok, stdout, stderr } = await command;
  assert.ok(ok, stderr);
  return stderr + stdout;
}

/** Scripts are written for `shop`, and run with `application` in its place. */
export class Pipeline {
  application = 'shop';
  readonly #directory = mkdtempSync(join(tmpdir(), 'witan-pipeline-'));
  readonly #kubernetes = new Kubernetes();
  readonly #issuer = generateKeyPairSync('rsa', { modulusLength: 2048 });
  #installation: Installation | undefined;
  #vault: ChildProcess | undefined;
  #env: NodeJS.ProcessEnv = {};

  async start(): Promise<void> {
    const build = await buildCheckout(this.#directory);
    const installation = await Installation.start(this.#path('cluster'), [build]);
    this.#installation = installation;
    installation.provideImages([IMAGE, build.initializerImage]);
    await this.#kubernetes.start({ 'authorization-mode': 'RBAC' });
    // Vault also listens on the next port, so it starts last.
    // Vault also listens on the next port.
    const address = `127.0.0.1:${(await freePorts(2))[0]}`;
    this.#env = {
      PATH: `${this.#path('bin')}:${process.env['PATH']}`,
      HOME: this.#directory,
      NODE_COMPILE_CACHE: this.#path('compile-cache'),
      KUBECACHEDIR: this.#path('kube-cache'),
      VAULT_ADDR: `http://${address}`,
      WITAN_ENDPOINTS: installation.cluster.endpoints.join(),
      WITAN_IMAGE_OFFLINE: 'true',
    };
    const flags = ['-dev', `-dev-listen-address=${address}`, '-dev-root-token-id=root'];
    this.#vault = spawn('vault', ['server', ...flags], { env: this.#env, stdio: 'ignore' });
    this.#write('bin/witan', `#!/bin/sh\nexec '${process.execPath}' '${build.cli}' "$@"\n`);
    this.commit('vault-signer.sh', blockWith('#!/bin/bash', 'operate/signing-command.md'));
    const options = {
      all: true,
      'runtime-class': 'kata-qemu-snp',
      'initializer-image': build.initializerImage,
      'image-configurations': installation.path('images.json'),
    };
    this.commit('witan.yaml', JSON.stringify({ options }));
    for (const name of ['alice.key.pem', 'alice.pub.pem'])
      cpSync(installation.path(name), this.#path(`owner/${name}`));
    cpSync(installation.cluster.layout.referenceValues, this.#path('owner/values.json'));
    this.#write(
      'owner/issuer.pem',
      String(this.#issuer.publicKey.export({ type: 'spki', format: 'pem' })),
    );
    await succeeds(
      this.owner(`for _ in $(seq 60); do vault secrets list && break; sleep 1; done
        vault secrets enable transit
        vault auth enable jwt
        vault write auth/jwt/config jwt_validation_pubkeys=@issuer.pem
        kubectl create namespace witan
        kubectl run witan-0 -n witan --image=unused \\
          --labels=app.kubernetes.io/name=witan,app.kubernetes.io/instance=witan`),
    );
  }

  async stop(): Promise<void> {
    this.#vault?.kill('SIGKILL');
    await this.#kubernetes.stop();
    await this.#installation?.cluster.shutdown();
    rmSync(this.#directory, { recursive: true });
  }

  /** Adds a file to the repository, which the owner has checked out too. */
  commit(name: string, text: string): void {
    for (const root of ['repository', 'owner']) this.#write(join(root, name), text);
  }

  /** Follows the page up to the first job. */
  async grant(): Promise<void> {
    const script = `${blockWith('vault policy write')}${blockWith('application grant')}
      cp witan-cluster.json ../repository
      kubectl apply -f - <<'END'\n${blockWith('kind: Role')}END
      cp "$KUBECONFIG" ../job.json
      kubectl --kubeconfig ../job.json config set-credentials test \\
        --token="$(kubectl create token pipeline -n shop)"`;
    await succeeds(this.owner(script));
  }

  /** As `witan install --apply` does. */
  async publishValues(): Promise<void> {
    const read = (name: string): string => readFileSync(this.#path(`owner/${name}`), 'utf8');
    const { clusterId } = JSON.parse(read('witan-cluster.json')) as { clusterId: string };
    const context = { env: {}, pinned: {} } as CommandContext;
    const signer = await openSigner(context, this.#path('owner/alice.key.pem'));
    const text = read('values.json');
    await this.#kubernetes.create({
      kind: 'ConfigMap',
      metadata: { name: 'witan-reference-values', namespace: 'witan' },
      data: {
        signature: await signStatement(signer, { purpose: 'installation', clusterId, text }),
      },
      binaryData: { 'reference-values.json.gz': gzipSync(text).toString('base64') },
    });
  }

  /** Runs a script with all rights in Vault and Kubernetes. */
  owner(script: string): Promise<Outcome> {
    const env = { KUBECONFIG: this.#kubernetes.kubeconfig, VAULT_TOKEN: 'root', SUBJECT };
    return this.#shell(script, this.#path('owner'), { ...env, KEY: 'alice.key.pem' });
  }

  /** Runs a script after the page's first lines, on a new machine with only the repository. */
  job(script: string): Promise<Outcome> {
    const cwd = mkdtempSync(this.#path('job-'));
    cpSync(this.#path('repository'), cwd, { recursive: true });
    const env = { KUBECONFIG: this.#path('job.json'), ID_TOKEN: this.#idToken() };
    return this.#shell(blockWith('context import') + script, cwd, env);
  }

  /** Starts a pod of the application's Deployment. @returns what it finds, by place */
  async pod(): Promise<Readonly<Record<string, string>>> {
    const objects = await this.#kubernetes.objects(this.application);
    const own = objects.find(
      ({ kind, metadata }) => kind === 'Deployment' && metadata.name === this.application,
    );
    const found = await startPod(own ?? assert.fail('no Deployment'), objects, this.#installation);
    assert.equal(found[0]?.[1], 'starts');
    return Object.fromEntries(found.map(([place, value]) => [place.replace(/.* /, ''), value]));
  }

  #idToken(): string {
    const claims = { sub: SUBJECT, aud: 'vault', exp: Math.floor(Date.now() / 1000) + 120 };
    const signed = [{ alg: 'RS256' }, claims]
      .map((one) => Buffer.from(JSON.stringify(one)).toString('base64url'))
      .join('.');
    const signature = sign('sha256', Buffer.from(signed), this.#issuer.privateKey);
    return `${signed}.${signature.toString('base64url')}`;
  }

  #shell(script: string, cwd: string, own: NodeJS.ProcessEnv): Promise<Outcome> {
    const env = { ...this.#env, HOME: cwd, ...own };
    return start(['sh', '-ec', script.replaceAll('shop', this.application)], { cwd, env }).outcome;
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }

  #write(name: string, text: string): void {
    mkdirSync(dirname(this.#path(name)), { recursive: true });
    writeFileSync(this.#path(name), text, { mode: 0o700 });
  }
}
