/** An owner's directory, a vendor's service and hosts with faults, for the scenarios of `check`. */
import { execFileSync, spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import {
  inProcessEvidenceProvider,
  loadOrCreateHierarchy,
  loadOrCreateTdxRoot,
} from '@witan/tee-sim';
import { writeKataRelease } from '../../../packages/cli/testing/kata-release.ts';
import type { ProbeLaunch } from '../../../packages/cli/testing/probe-hardware.ts';
import { bundleAll } from '../../../scripts/build/bundle.ts';
import { AGENT, codecOf } from '../agent.ts';
import { clusterOf } from '../cluster.ts';
import type { Guest, GuestOptions } from '../guest.ts';
import { DIST } from '../registry.ts';
import { atMostOnce, NODE_ADDRESS, REPOSITORY, type Rig } from '../rig.ts';

/** How the node runs the probes of one namespace. */
export interface Host extends Pick<ProbeLaunch, 'guest' | 'snp'> {
  /** Selects the pods for `launch` and `script` by their name. */
  readonly pods?: RegExp;
  readonly launch?: Partial<GuestOptions>;
  /** Runs in the guest after each container is created, in that container's root directory. */
  readonly script?: string;
}

export const VENDOR_URL: string = `http://${NODE_ADDRESS}:5080`;

/** Writes the release, the roots and the guests' program, and serves AMD's CRL. */
export const siteOf: (rig: Rig) => Promise<string> = atMostOnce(async (rig) => {
  const { registry } = await clusterOf(rig);
  const site = join(rig.directory, 'check');
  const keys = join(site, 'program/keys');
  mkdirSync(keys, { recursive: true, mode: 0o700 });
  for (const [name, content] of Object.entries(registry.hardware.files))
    writeFileSync(join(keys, name), content, { mode: 0o600 });
  const amd = loadOrCreateHierarchy(keys, 'Genoa');
  writeFileSync(join(site, 'snp.der'), amd.rootCertificate);
  writeFileSync(join(site, 'tdx.der'), loadOrCreateTdxRoot(keys).certificates.root);
  await writeKataRelease(join(site, 'kata'));
  await bundleAll(REPOSITORY, join(site, 'program'), { main: 'test/kata/scenarios/check-main.ts' });
  writeFileSync(join(site, 'program/package.json'), '{"type":"module"}');
  const any = { measurement: new Uint8Array(48), hostData: new Uint8Array(32) };
  const { endorsements } = await inProcessEvidenceProvider(amd, any).collect(new Uint8Array(64));
  createServer(({ url = '' }, response) => {
    response.writeHead(/^\/vcek\/.*crl$/.test(url) ? 200 : 404).end(endorsements.crl);
  }).listen(Number(new URL(VENDOR_URL).port), NODE_ADDRESS);
  return site;
});

/** Starts a shell in a directory, in which `witan` is the built CLI. */
export function startShell(cwd: string, script: string): ChildProcessWithoutNullStreams {
  const cli = `cli="${process.execPath} ${DIST}/bin/witan.js"; witan() { $cli "$@"; }`;
  const env = { ...process.env, WITAN_CONFIG_HOME: join(cwd, 'config') };
  return spawn('bash', ['-ec', `exec 2>&1; ${cli}\n${script}`], { cwd, env });
}

/** @returns the output, whose last line is `exit CODE`; it is also kept in `commands.log` */
export async function shell(cwd: string, script: string): Promise<string> {
  const child = startShell(cwd, script);
  const [output] = await Promise.all([text(child.stdout), once(child, 'exit')]);
  writeFileSync(join(cwd, 'commands.log'), `$ ${script}\n${output}`, { flag: 'a' });
  return `${output}exit ${child.exitCode}`;
}

/** The guest that a node launches with the release and these options. */
export async function launchedGuest(
  cwd: string,
  tee: string,
  options = '',
): Promise<Host['guest']> {
  const platform =
    tee === 'tdx' ? '--rtmr0 any' : '--minimum-tcb Genoa:bootloader=1,tee=0,snp=1,microcode=1';
  const command = `witan evidence reference-values kata --runtime-class kata-qemu-${tee}`;
  await shell(
    cwd,
    `rm -rf node; ${command} ${platform} ${options} --max-vcpus 2 --out node/guest.json`,
  );
  const file = readFileSync(join(cwd, 'node/guest.json'), 'utf8');
  return (JSON.parse(file) as { readonly guests: [Host['guest']] }).guests[0];
}

/** Runs the probes of `body` on the host for their namespace. */
export async function withHosts(
  rig: Rig,
  hostIn: (namespace: string) => Host,
  body: () => Promise<void>,
): Promise<void> {
  const [{ hypervisor }, site] = [await clusterOf(rig), await siteOf(rig)];
  const { launch, interceptor } = hypervisor;
  const hosts = new Map<string, Host>();
  hypervisor.launch = (pod) => {
    if (!pod.startsWith('witan-check-')) return {};
    const query = ['get', 'pods', '-A', `--field-selector=metadata.name=${pod}`];
    const host = hostIn(
      String(execFileSync('kubectl', [...query, '-o=jsonpath={.items[*].metadata.namespace}'])),
    );
    hosts.set(pod, host.pods?.test(pod) === false ? { guest: host.guest } : host);
    return hosts.get(pod)?.launch ?? {};
  };
  hypervisor.interceptor = (pod) => async (call, forward) => {
    const [reply, host] = [await forward(call), hosts.get(pod)];
    if (call.method !== 'CreateContainer' || reply.code !== 0 || host === undefined) return reply;
    const id = codecOf(rig, AGENT, call.method).decodeRequest(call.payload)[
      'container_id'
    ] as string;
    const { guest } = hypervisor.guestOf(pod);
    const script = `${installProgram(site, pod, guest, host)}\n${host.script ?? ''}`;
    await guest.shell(`cd /run/kata-containers/${id}/rootfs\n${script}`);
    return reply;
  };
  await body().finally(() => Object.assign(hypervisor, { launch, interceptor }));
}

/** @returns a script that replaces the initializer in a pod that collects evidence */
function installProgram(site: string, pod: string, { directory }: Guest, host: Host): string {
  const [, vcpus, memoryMiB] = (/-(\d+)x(\d+)-/.exec(pod) ?? []).map(Number);
  if (vcpus === undefined) return '';
  const hostData = readFileSync(join(directory, 'shared/host-data'), 'utf8');
  // Like real evidence, this has no CRL.
  const snp = { collateral: { absent: ['crl'] }, ...host.snp };
  const launch = JSON.stringify({ guest: host.guest, snp, vcpus, memoryMiB, hostData });
  cpSync(join(site, 'program'), join(directory, 'shared/check'), { recursive: true });
  writeFileSync(join(directory, 'shared/check/launch.json'), launch);
  return `if [ -d opt/witan ]; then
  cp -a /run/witan-test/check opt
  echo "import('/opt/check/main.js');" >opt/witan/dist/bin/witan-initializer.js
fi`;
}
