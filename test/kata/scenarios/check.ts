/** `witan check` on the real agent: a fault for each step, and the bare-metal guide. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { run, until } from '@witan/suite';
import { NATIVE_CLASS, WAIT_MS } from '../cluster.ts';
import { REPOSITORY, step, type Rig } from '../rig.ts';
import {
  launchedGuest,
  shell,
  siteOf,
  startShell,
  VENDOR_URL,
  withHosts,
  type Host,
} from './check-site.ts';

interface Fault extends Omit<Host, 'guest'> {
  readonly podSecurity?: string;
  readonly vendor?: string;
  readonly addedParameter?: string;
  readonly diagnosis: RegExp;
}

/** By the step that must fail, the slowest first. */
const FAULTS: Readonly<Record<string, Fault>> = {
  paths: {
    pods: /-paths-/,
    script: 'ip route replace prohibit 10.96.0.0/16',
    diagnosis: /port 7072 of a Service.*\nFix: check network policies and kube-proxy/,
  },
  kernel: {
    pods: /-kernel-/,
    // The kernel refuses to give an existing chain another hook.
    script: `[ ! -e usr/sbin/nft ] || chroot . /usr/sbin/nft 'add table inet witan;
      add chain inet witan forward { type filter hook input priority 7; }'`,
    diagnosis: /the firewall rules cannot be loaded.*\nFix: use the guest kernel/,
  },
  'closed-guest': {
    pods: /-bare-/,
    launch: { parameters: [] },
    diagnosis: /started a pod without initdata/,
  },
  boot: {
    launch: { directories: [] },
    diagnosis: /FailedCreatePodSandBox.*guest has ended.*\nFix: check the Kata runtime/,
  },
  // The data hub's stand-in would accept the registry's plain HTTP.
  pull: {
    script: 'echo 127.0.0.1 registry.test >>/etc/hosts',
    diagnosis: /Fix: serve the registry over HTTPS/,
  },
  vendor: {
    vendor: `${VENDOR_URL}/moved`,
    diagnosis: /ENDORSEMENTS_NOT_FOUND.*\nFix: let pods reach the vendor/,
  },
  evidence: {
    snp: { faults: { noProvider: true } },
    diagnosis: /ATTESTER_NO_TEE.*\nFix: use Kata’s confidential kernel/,
  },
  machine: { addedParameter: ' iommu=pt', diagnosis: /line adds iommu=pt\nFix: .*--drop-in/ },
  cluster: {
    podSecurity: 'baseline',
    diagnosis: /violates PodSecurity.*\nFix: .*enforce=privileged/,
  },
};
const CONCURRENT = 3;

/** What the rig needs in addition: it has no block devices, and its own vendor. */
function rigOptions(site: string, tee: string, vendor = VENDOR_URL): string {
  const mirrors = ['kds', 'pccs'].map((name) => `--endorsements-mirror ${name}=${vendor}`);
  return `--no-volume --timeout 150 --trust-root ${site}/${tee}.der ${mirrors.join(' ')}`;
}

async function isClean(): Promise<true | undefined> {
  const names = await run('kubectl', ['get', 'namespaces,pods,services', '-A', '-o=name']);
  return !names.includes('witan-check-') || undefined;
}

/** Runs all to their end, so that one run shows every failure. */
async function settle(tasks: readonly (() => Promise<void>)[]): Promise<void> {
  const [queue, errors] = [tasks.values(), new Array<string>()];
  const work = async (): Promise<void> => {
    for (const task of queue) await task().catch((error: unknown) => errors.push(String(error)));
  };
  await Promise.all(Array.from({ length: CONCURRENT }, work));
  assert.ok(errors.length === 0, errors.join('\n'));
}

export async function checkScenario(rig: Rig): Promise<void> {
  const site = await siteOf(rig);
  const guest = await launchedGuest(site, 'snp');
  const check = (name: string): string =>
    `check kata --runtime-class ${NATIVE_CLASS} --registry registry.test:5000/witan ` +
    `--out ${name} ${rigOptions(site, 'snp', FAULTS[name]?.vendor)}`;
  const broken = Object.entries(FAULTS).map(
    ([name, fault]) =>
      () =>
        step(`diagnosed a fault in the step ${name}`, async () => {
          const label = `pod-security.kubernetes.io/enforce=${fault.podSecurity ?? 'privileged'}`;
          const namespace = `kubectl create ns ${name}; kubectl label ns ${name} ${label}`;
          const output = await shell(site, `${namespace}; witan ${check(name)} -n ${name}`);
          assert.match(output, new RegExp(`The step ${name} failed.*exit 1$`, 's'));
          assert.match(output, fault.diagnosis);
        }),
  );
  const killed = (): Promise<void> =>
    step('killed a check while its probe ran', async () => {
      const child = startShell(site, `exec $cli ${check('killed')}`);
      for await (const line of createInterface(child.stdout))
        if (line === 'Checking: machine') child.kill('SIGKILL');
      assert.ok(child.killed, 'the check reached the step machine');
    });
  const hostIn = (name: string): Host => {
    const commandLine = guest.commandLine + (FAULTS[name]?.addedParameter ?? '');
    return { ...FAULTS[name], guest: { ...guest, commandLine } };
  };
  await withHosts(rig, hostIn, () => settle([...broken, killed]));
  await step('nothing was left', () => until('the deletion', WAIT_MS, isClean, 2_000));
}

/** The guide's first shell block that has this text. */
function guideBlock(text: string): string {
  const guide = readFileSync(join(REPOSITORY, 'docs/install/bare-metal.md'), 'utf8');
  const block = guide.match(/(?<=```sh\n)[^`]+/g)?.find((one) => one.includes(text));
  assert.ok(block !== undefined, `the guide has ${text}`);
  return block.trim();
}

async function followGuide(rig: Rig, tee: string): Promise<void> {
  const site = await siteOf(rig);
  const cwd = join(site, `guide-${tee}`);
  mkdirSync(cwd);
  symlinkSync('../kata', join(cwd, 'kata'));
  const variables = guideBlock('tee=snp').replace('tee=snp', `tee=${tee}`);
  const type = (script: string): Promise<string> => shell(cwd, `${variables}\n${script}`);
  const check = `${guideBlock('witan check')} ${rigOptions(site, tee)}`;
  const asItIs = '--allow-open-default-policy';
  let host: Host = { guest: await launchedGuest(cwd, tee, asItIs), launch: { parameters: [] } };
  await withHosts(
    rig,
    () => host,
    async () => {
      await step(`${tee}: the first check asked for the drop-in`, async () => {
        assert.match(
          await type(check),
          /lacks the parameters that close the guest\nFix: pass \S+values.yaml/,
        );
        // In place of kata-deploy, this reads the values file, which is the last argument.
        const values = await type(`helm() { cat "\${!#}"; }\n${guideBlock('helm upgrade')}`);
        writeFileSync(join(cwd, 'node.toml'), values.match(/(?<=^ {6}).+/gm)?.join('\n') ?? '');
        host = { guest: await launchedGuest(cwd, tee, `${asItIs} --drop-in node.toml`) };
      });
      await step(
        `${tee}: the second check passed, and its evidence gave reference values`,
        async () => {
          const output = await type(check);
          assert.match(output, /All steps passed.*exit 0$/s);
          assert.ok(await isClean(), 'the check has deleted its objects');
          assert.match(
            await type(/(?<=^Next: ).+/m.exec(output)?.[0] ?? ''),
            /Wrote guest-image.json/,
          );
        },
      );
    },
  );
  await step(
    `${tee}: install created Coordinators, which wait for their block volumes`,
    async () => {
      const output = await type(`${guideBlock('witan install')} --timeout 5`);
      await run('kubectl', ['delete', 'namespace', 'witan', '--ignore-not-found']);
      assert.match(output, /unbound immediate PersistentVolumeClaims/);
    },
  );
}

export async function guideScenario(rig: Rig): Promise<void> {
  const site = await siteOf(rig);
  const useHandler = async (handler: string): Promise<void> => {
    const object = {
      apiVersion: 'node.k8s.io/v1',
      kind: 'RuntimeClass',
      metadata: { name: 'kata-qemu-tdx' },
      handler,
    };
    assert.match(
      await shell(site, `kubectl replace --force -f - <<<'${JSON.stringify(object)}'`),
      /exit 0$/,
    );
  };
  await useHandler(NATIVE_CLASS);
  try {
    await followGuide(rig, 'tdx');
  } finally {
    await useHandler('kata-qemu-tdx');
  }
  await followGuide(rig, 'snp');
}
