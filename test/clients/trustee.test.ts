/**
 * Follows docs/operate/auto-unseal.md with the real Trustee, attestation agent, REST server and
 * OpenBao, on loopback. The commands, the role and the settings are read from that page.
 */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import {
  closeSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { VALUES } from '@witan/cli/testing';
import { allServe, waitForStatuses, type DevCluster } from '@witan/devcluster';
import { freePorts } from '@witan/devcluster/servers';
import { readInitdata } from '@witan/manifest';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { deploy, runWitan } from '../support/deployment.ts';
import { eventually } from './support.ts';

const PROGRAMS = process.env['WITAN_TRUSTEE_PROGRAMS'] ?? '';
const PAGE = join(import.meta.dirname, '../../docs/operate/auto-unseal.md');
const SLOW_MS = 300_000;
/** What Trustee reports for every sample attester. */
const SAMPLE = { launch_digest: ['abcde'], svn: ['1'], major_version: 1, minimum_minor_version: 4 };

let directory = '';
let initdata = '';
let [baoPort, kbsPort, restPort] = [0, 0, 0];
const running = new Map<string, ChildProcess>();

const read = (name: string): string => readFileSync(resolve(directory, name), 'utf8');
const write = (name: string, text: string): void => writeFileSync(join(directory, name), text);

/** The page's code block that contains a text. */
function block(text: string): string {
  const blocks = [...read(PAGE).matchAll(/^```\w+\n(.*?)^```$/gms)];
  const found = blocks.find(([all]) => all.includes(text))?.[1];
  if (found === undefined) throw new Error(`the page has no code block with ${text}`);
  return found;
}

/** Passes on no proxy or credential of this machine. */
function surroundings(): { readonly cwd: string; readonly env: NodeJS.ProcessEnv } {
  const env = {
    PATH: `${resolve(PROGRAMS)}:${process.env['PATH']}`,
    HOME: directory,
    BAO_ADDR: `https://127.0.0.1:${baoPort}`,
    BAO_CACERT: 'vault-ca.pem',
    BAO_TOKEN: 'root',
  };
  return { cwd: directory, env };
}

function shell(script: string): string {
  return execFileSync('sh', ['-ec', script], { ...surroundings(), stdio: 'pipe' }).toString();
}

async function stop(name: string): Promise<void> {
  const child = running.get(name);
  running.delete(name);
  if (child?.kill('SIGKILL') === true) await once(child, 'exit');
}

/** Starts a server, or restarts it. */
async function start(name: string, command: string, probe: () => unknown): Promise<void> {
  await stop(name);
  const log = openSync(join(directory, `${name}.log`), 'w');
  running.set(
    name,
    spawn('sh', ['-c', `exec ${command}`], { ...surroundings(), stdio: ['ignore', log, log] }),
  );
  closeSync(log);
  await eventually(probe).catch((cause: unknown) => {
    throw new Error(read(`${name}.log`), { cause });
  });
}

async function startTrustee(service: string = block('coco_as_builtin')): Promise<void> {
  const settings = `admin.authorization_mode = "InsecureAllowAll"
storage_backend = { storage_type = "LocalFs", backends.local_fs.dir_path = "storage" }
[http_server]
sockets = ["127.0.0.1:${kbsPort}"]
private_key = "tls.key"
certificate = "tls.pem"
`;
  write('kbs.toml', settings + service);
  await start('kbs', 'kbs --config-file kbs.toml', () =>
    shell(`curl --cacert tls.pem https://127.0.0.1:${kbsPort}`),
  );
}

function registerValues(values: object): void {
  write('values', JSON.stringify({ type: 'sample', payload: btoa(JSON.stringify(values)) }));
  shell(`curl -f --cacert tls.pem -d @values https://127.0.0.1:${kbsPort}/kbs/v0/reference-value`);
}

/** Starts the guest components as the Kata agent does. */
async function startGuest(document: string = initdata): Promise<void> {
  write('initdata.toml', document);
  write('aa.toml', readInitdata(Buffer.from(document)).get('aa.toml') ?? '');
  const socket = join(directory, 'aa.sock');
  rmSync(socket, { force: true });
  const agent = `ttrpc-aa -a unix://${socket} --initdata-toml initdata.toml -c aa.toml`;
  // The agent always creates a directory in /run.
  await start('agent', `unshare -rm sh -c 'mount -t tmpfs run /run && exec ${agent}'`, () =>
    statSync(socket),
  );
  const rest = `api-server-rest -f attestation -b 127.0.0.1:${restPort} -a unix://${socket}`;
  await start('rest', rest, () => shell(`curl -f http://127.0.0.1:${restPort}/info`));
}

function sealingAt(
  port: number,
): { readonly login: { readonly jwtUrl: string } } & Record<string, unknown> {
  const { sealing } = JSON.parse(block('"sealing"').replace(':8006', `:${port}`)) as {
    sealing: { login: { jwtUrl: string } };
  };
  return {
    ...sealing,
    address: `https://127.0.0.1:${baoPort}`,
    certificateAuthorities: read('vault-ca.pem'),
  };
}

/** That of a real installation, because Trustee copies all of it into each token. */
async function installedInitdata(): Promise<string> {
  const agent = block('[token_configs')
    .replace('trustee.example.com:8080', `127.0.0.1:${kbsPort}`)
    .replace('…\n', read('tls.pem'));
  write('settings.json', JSON.stringify({ sealing: sealingAt(8006), 'aa.toml': agent }));
  write('guest.json', JSON.stringify(VALUES));
  const { code, stdout, stderr } = await runWitan(
    'install',
    '--tee=snp',
    `--image=registry.example.com/witan/coordinator@sha256:${'1'.repeat(64)}`,
    `--settings=${directory}/settings.json`,
    `--reference-values-from=${directory}/guest.json`,
    `--reference-values=${directory}/installed.json`,
  );
  expect(code, stderr).toBe(0);
  return gunzipSync(Buffer.from(/H4sI[\w+/=]+/.exec(stdout)?.[0] ?? '', 'base64')).toString();
}

function hardwareRole(): string {
  return block('bound_claims')
    .replace('HOST_DATA', hash('sha256', initdata, 'base64'))
    .replace('MEASUREMENT', 'abcde');
}

function sampleRole(): string {
  return hardwareRole()
    .replace('snp/measurement', 'sample/launch_digest')
    .replace('snp/policy_debug_allowed', 'sample/debug');
}

/** Logs in with a new token, under a role of its own. */
async function logIn(role: string = sampleRole()): Promise<string> {
  const response = await fetch(sealingAt(restPort).login.jwtUrl, {
    headers: { connection: 'close' },
  });
  if (!response.ok) throw new Error(`no token: ${await response.text()}`);
  write('jwt', ((await response.json()) as { token: string }).token);
  write('other.json', role);
  shell('bao delete auth/jwt/role/other; bao write auth/jwt/role/other @other.json');
  return shell('bao write -field=token_policies auth/jwt/login role=other jwt=@jwt');
}

async function allLog({ slots, layout }: DevCluster, text: string): Promise<void> {
  for (const { slot } of slots)
    await eventually(() => expect(read(layout.log(slot))).toContain(text));
}

async function setUp(): Promise<void> {
  directory = mkdtempSync(join(tmpdir(), 'witan-trustee-'));
  // OpenBao also listens on the port after its own.
  [baoPort = 0, , kbsPort = 0, restPort = 0] = await freePorts(4);
  // Other attesters contact a cloud's metadata service.
  expect(shell('ttrpc-aa --version')).toContain('attesters: SAMPLE, SAMPLE_DEVICE\n');
  const development = '-dev-tls -dev-tls-cert-dir=. -dev-root-token-id=root -dev-no-store-token';
  await start(
    'bao',
    `env -u BAO_CACERT bao server ${development} -dev-listen-address=127.0.0.1:${baoPort}`,
    () => shell('bao secrets list'),
  );
  shell(`openssl req -x509 -newkey rsa:2048 -nodes -keyout tls.key -out tls.pem -subj /CN=kbs \
    -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE`);
  shell(block('openssl ecparam'));
  await startTrustee();
  registerValues(SAMPLE);
  initdata = await installedInitdata();
  write('role.json', sampleRole());
  shell(block('vault secrets enable').replaceAll(/^vault /gm, 'bao '));
  await startGuest();
}

const needsPrograms = skipUnless(PROGRAMS !== '', 'WITAN_TRUSTEE_PROGRAMS is not set');

describe('auto-unseal with Trustee and OpenBao', { ...needsPrograms, timeout: SLOW_MS }, () => {
  beforeAll(setUp, SLOW_MS);
  afterAll(async () => {
    for (const name of running.keys()) await stop(name);
    rmSync(directory, { recursive: true, force: true });
  });

  it('accepts a token only if every claim of the role matches', async () => {
    expect(await logIn()).toContain('witan');
    await expect(logIn(hardwareRole())).rejects.toThrow(/snp\/\w+" is missing/);
    await expect(logIn(sampleRole().replace('abcde', 'other'))).rejects.toThrow('launch_digest');
    await expect(logIn(sampleRole().replace('false', 'true'))).rejects.toThrow('sample/debug');
  });

  it('refuses firmware that Trustee does not accept', async () => {
    onTestFinished(() => registerValues(SAMPLE));
    registerValues({ svn: ['2'] });
    await expect(logIn()).rejects.toThrow('ear.status');
  });

  it('refuses a Trustee without the permanent key', async () => {
    onTestFinished(() => startTrustee());
    await startTrustee(block('coco_as_builtin').replace(/\[[\w.]+signer\].*/s, ''));
    await expect(logIn()).rejects.toThrow('signature');
  });

  it('recovers from a power cut without owners, but not with other initdata (I7)', async () => {
    const { cluster } = await deploy(directory, { sealing: sealingAt(restPort) });
    onTestFinished(() => cluster.shutdown());
    await allLog(cluster, '"seed wrapped"');
    await Promise.all(cluster.slots.map(({ slot }) => cluster.killSlot(slot)));
    for (const name of ['rest', 'agent', 'kbs']) await stop(name);

    await startGuest(initdata.replace('[token_configs', '\n[token_configs'));
    for (const { slot } of cluster.slots) await cluster.startSlot(slot);
    await allLog(cluster, 'COORDINATOR_SEALING_TOKEN_UNREADABLE');
    await startTrustee();
    await expect(logIn()).rejects.toThrow('init_data');
    await allLog(cluster, 'COORDINATOR_SEALING_LOGIN_REFUSED');
    await waitForStatuses(
      cluster,
      'all are sealed',
      (all) => all.filter(({ phase }) => phase === 'sealed').length === cluster.slots.length,
    );

    await startGuest();
    await waitForStatuses(
      cluster,
      'all vote in epoch 2',
      (all) => allServe(cluster, all) && all.every(({ epoch }) => epoch === 2),
      120_000,
    );
  });
});
