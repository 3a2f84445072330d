/** The kernel parameters that close Kata's stock guest, from the release to the signers (I13). */
import { readdir, rm } from 'node:fs/promises';
import { parseReferenceValues } from '@witan/attestation';
import { utf8 } from '@witan/core';
import { measurementsOf } from '@witan/manifest';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { partOf } from '../../src/applications/parts.ts';
import type { Reader } from '../../src/approvals/read-values.ts';
import { checkGuest, closingParametersFor } from '../../src/kata/closed-guest.ts';
import { kataCommandLine } from '../../src/kata/command-line.ts';
import { parseToml } from '../../src/kata/toml.ts';
import { documentsOf, readDocuments } from '../../src/protections/documents.ts';
import { LAUNCH_ITEMS, launchesOf } from '../../src/protections/launches.ts';
import { reviewOf } from '../../src/protections/review.ts';
import { configurationFields } from '../../src/reference-values/values-template.ts';
import { Revisions } from '../../src/revisions/store.ts';
import { StoredValues } from '../../src/revisions/stored-values.ts';
import { revisionOfPart } from '../../src/rollout/recorded.ts';
import { restoreRevision } from '../../src/rollout/rollback.ts';
import { stockConfiguration } from '../../testing/kata-release.ts';
import { Desk, type Said } from '../support/desk.ts';
import { digestOf, IMAGE, KataFixture, SNP_RS, TCB } from '../support/kata-fixture.ts';
import { readManifest } from '../../src/manifests/manifest-file.ts';

const SNP_PATH = '/sys/devices/platform/sev-guest/../../../..';
const COCO_PATH = '/run/kata-extensions/coco/../../..';
const TDX_PATH = '/sys/devices/virtual/misc/tdx_guest/../../../../..';
const FILE = '/proc/sys/kernel/domainname';
const TDX = ['--rtmr0', '77'.repeat(48), '--minimum-tcb', '19'];
const PINNED_TDX = `tdx --rtmr0=${'77'.repeat(48)}`;
const OPEN_SNP = 'snp --allow-open-default-policy';
const SMALL = ['--max-vcpus', '4'];
const UNSAFE = expect.objectContaining({ code: 'CLI_KATA_UNSAFE' }) as Error;

describe('a command line', () => {
  const document = parseToml(stockConfiguration('runtime-rs', 'snp'), 'stock');
  const open = kataCommandLine({ runtime: 'runtime-rs', version: '4.1.0', document }, 1);
  const closing = closingParametersFor(open, 'snp', false);
  const closed = `${open} ${closing.join(' ')}`;
  const table = /dm-verity,[^"]*/.exec(open)?.[0] ?? '';
  const check = (line: string) => checkGuest(line, 'snp', false);

  it('is closed by the whole set, and not by the verity options alone', () => {
    expect(check(closed)).toMatchObject({ isClosed: true, runsAcpiCode: true, unknown: [] });
    expect(check(open).isClosed).toBe(false);
    expect(check(`${open} ${closing.at(-1)}`).isClosed).toBe(false);
  });

  it.each([...closing, 'systemd.unit=kata-containers.target'])('is refused without %s', (one) => {
    expect(() => check(closed.replace(` ${one}`, ''))).toThrow(UNSAFE);
  });

  it.each([
    'KATA_AGENT_POLICY_FILE=/etc/kata-opa/allow-all.rego',
    'KATA_AGENT_POLICY_FILE=',
    '"systemd.setenv=KATA_AGENT_POLICY_FILE=/a"',
    'systemd.setenv=SUSHELL=/bin/sh',
    'SUSHELL=/bin/sh',
    'systemd.import-credentials=yes',
    'systemd.import_credentials',
    'sysctl.kernel.domainname=x',
    'sysctl/kernel/domainname=x',
    '"sysctl.kernel//domainname=x"',
    `dm-mod.create="${table}"`,
    `"dm_mod.create=${table}"`,
    `dm-mod.create="${table} 1 ignore_corruption"`,
    `dm-mod.create="${table.replace('abab', 'ffff')} 2 panic_on_corruption panic_on_error"`,
    'rootfstype=virtiofs',
    'agent.config_file=/a',
    'a=\t',
    'a="',
    `a=${'x'.repeat(2047)}`,
  ])('is refused with a later %j', (parameter) => {
    expect(() => check(`${closed} ${parameter}`)).toThrow(UNSAFE);
  });

  it.each([
    ['a path without the extension', closed.replaceAll(COCO_PATH, '')],
    ['a path without the device', closed.replaceAll(SNP_PATH, '')],
    ['the other platform’s device', closed.replaceAll(SNP_PATH, TDX_PATH)],
    ['a policy with a rule', closed.replace('agent_policy"', 'agent_policy default a := true"')],
    ['single quotes around the set', `${open} a=' ${closing.join(' ')} b='`],
    ['double quotes around the set', `${open} a=" ${closing.join(' ')} b="`],
    ['the set behind --', `${open} -- ${closing.join(' ')}`],
  ])('is refused with %s', (_, line) => {
    expect(() => check(line)).toThrow(UNSAFE);
  });

  it('of a guest with an initrd needs no verity table, and may name no root device', () => {
    const line = `panic=1 ${closingParametersFor('', 'tdx', true).join(' ')}`;
    expect(checkGuest(line, 'tdx', true).isClosed).toBe(true);
    expect(() => checkGuest(`${line} root=/dev/vda1`, 'tdx', true)).toThrow(UNSAFE);
  });
});

let desk: Desk;
let kata: KataFixture;

async function generate(spec: object, annotations: object = {}, ...more: string[]): Promise<Said> {
  const containers = [{ name: 'app', image: IMAGE }];
  const metadata = { name: 'app', annotations };
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata, spec: { containers, ...spec } };
  return await desk.witan([
    'generate',
    `--file=${await desk.write('pod.json', pod)}`,
    `--reference-values=${desk.path('values.json')}`,
    `--image-configurations=${await desk.write('images.json', { [IMAGE]: { Cmd: ['/app'] } })}`,
    `--owner=${desk.path('keys/alice.pub.pem')}`,
    `--initializer-image=${IMAGE}`,
    `--out=${desk.path('made')}`,
    ...more,
  ]);
}

/** The item as a signer sees it, who has only the directory that `generate` wrote. */
async function signersItem(id: string): Promise<readonly string[]> {
  const manifest = desk.path('made/manifest.json');
  const { items } = reviewOf(await readManifest(manifest), await readDocuments({ manifest }));
  return items.filter((one) => one.id === id).map((one) => `${one.level} ${one.subjects.join()}`);
}

/** The levels of an item for the measured guest, after changes to its values and its record. */
async function levels(
  id: string,
  fields: object = {},
  edit: (record: string) => string = (record) => record,
): Promise<readonly string[]> {
  const [{ values, digestsByVcpus, launchRecord }] = await kata.guests();
  const all = {
    ...values,
    ...(digestsByVcpus && { measurement: digestsByVcpus[2] }),
    ...configurationFields(values['tee'] === 'tdx' ? 'tdx' : 'snp', new Uint8Array(32)),
    ...fields,
  };
  const documents = documentsOf([utf8(edit(JSON.stringify(launchRecord)))]);
  const launches = launchesOf(parseReferenceValues(all, ''), documents);
  return LAUNCH_ITEMS[id]?.(launches).map(([level]) => level) ?? [];
}

/** Measures a guest with options and kernel parameters, and installs it. @returns a pod's spec */
async function useGuest(text: string, ...forInstall: readonly string[]): Promise<object> {
  const [tee = '', ...words] = text.split(' ');
  const flags = words.filter((one) => one.startsWith('--'));
  const parameters = words.filter((one) => !flags.includes(one)).join(' ');
  const dropIn = await kata.dropIn(`hypervisor.qemu.kernel_params = "${parameters}"`);
  const runtimeClassName = `kata-qemu-${tee}`;
  const platform = tee === 'snp' ? TCB : ['--minimum-tcb', '19'];
  for (const name of ['guest.json', 'values.json']) await rm(desk.path(name), { force: true });
  for (const { code, stderr } of [
    await kata.measure(runtimeClassName, ...platform, ...SMALL, ...dropIn, ...flags),
    await kata.install(tee, '--runtime-class', runtimeClassName, ...forInstall),
  ])
    expect(code, stderr).toBe(0);
  return { runtimeClassName };
}

/** Generates an application for one guest. @returns the command that moves it to another */
async function move(from: string, to: string): Promise<(...more: string[]) => Promise<Said>> {
  expect((await generate(await useGuest(from), {}, '--application=shop')).code).toBe(0);
  const spec = await useGuest(to);
  const options = ['--application=shop', `--keep=${desk.path('made/manifest.json')}`];
  return (...more) => generate(spec, {}, ...options, ...more);
}

describe('with a release', () => {
  beforeEach(async () => {
    desk = await Desk.open();
    kata = await KataFixture.on(desk);
    await desk.witan(['owner', 'create', '--name', 'alice', '--out', desk.path('keys')]);
  });

  afterEach(async () => {
    await desk.close();
  });

  it.each([
    [SNP_RS, 'snp', TCB, SNP_PATH + COCO_PATH],
    ['kata-qemu-snp', 'snp', [...TCB, '--kata-version', '3.31.0'], SNP_PATH],
    ['kata-qemu-tdx', 'tdx', TDX, TDX_PATH],
    ['kata-qemu-tdx-runtime-rs', 'tdx', TDX, TDX_PATH + COCO_PATH],
  ])('%s is closed by default, and signers can see it', async (name, tee, options, path) => {
    const { stdout } = await kata.measure(name, ...options, ...SMALL);
    const [guest] = await kata.guests();
    expect(guest.commandLine).toContain(` systemd.setenv=KATA_AGENT_POLICY_FILE=${path}${FILE} `);
    expect((await kata.install(tee)).stderr).not.toContain('not closed');
    const digest = /launch record +(sha256:\w{64})/.exec(stdout)?.[1];
    expect((await generate({ runtimeClassName: name })).stderr).toContain(`record ${digest}\n`);
    expect(await signersItem('default-policy')).toEqual(['ok Coordinators,app']);
    await rm(desk.path('made/coordinator-initdata', digest?.slice('sha256:'.length) ?? ''));
    expect(await signersItem('default-policy')).toEqual(['missing Coordinators,app']);

    // A node with the drop-in has the measured command line, even if nothing more is added.
    const dropIn = desk.path('kata-config', name, '90-witan.toml');
    await rm(desk.path('guest.json'));
    await kata.measure(name, ...options, ...SMALL, '--drop-in', dropIn, '--default-policy-denies');
    expect(await kata.guests()).toEqual([guest]);
    const values = await desk.read(`kata-config/${name}/values.yaml`);
    expect(values).toContain(`shims:\n  ${name.slice('kata-'.length)}:\n    dropIn: |\n`);
    expect(values.replaceAll(/^ {6}/gm, '')).toContain(
      await desk.read(`kata-config/${name}/90-witan.toml`),
    );
  });

  it.each(['--default-policy-denies', '--allow-open-default-policy'])(
    '%s measures the nodes as they are, and the protection is missing',
    async (flag) => {
      const { stderr } = await kata.measure(SNP_RS, ...TCB, ...SMALL, flag);
      expect(stderr).toMatch(/Warning: .*default policy/);
      expect((await kata.guests())[0].commandLine).not.toContain('agent_policy');
      expect(await readdir(desk.path('.'))).not.toContain('kata-config');
      expect((await kata.install('snp')).stderr).toContain('not closed');
      await generate({ runtimeClassName: SNP_RS });
      expect(await signersItem('default-policy')).toEqual(['missing Coordinators,app']);
    },
  );

  it.each([
    ['a GPU class', 'kata-qemu-nvidia-gpu-snp', 'a'],
    ['another class that starts NVRC', 'kata-own', 'nvrc.smi.srs=1'],
    ['a GPU class with cgroup v2', 'kata-qemu-nvidia-gpu-snp', 'cgroup_no_v1=all'],
  ])('generate refuses what needs systemd in %s', async (_, runtimeClassName, line) => {
    const config = await desk.write('own.toml', stockConfiguration('go', 'snp'));
    const dropIn = await kata.dropIn(`hypervisor.qemu.kernel_params = "${line}"`);
    await kata.measure(runtimeClassName, ...TCB, ...SMALL, '--config', config, ...dropIn);
    await kata.install('snp');
    const resources = { requests: { storage: '1Gi' } };
    const claim = {
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name: 'data' },
      spec: { accessModes: ['ReadWriteOnce'], resources },
    };
    const stateful = await generate(
      {
        runtimeClassName,
        containers: [
          { name: 'app', image: IMAGE, volumeMounts: [{ name: 'data', mountPath: '/data' }] },
        ],
        volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
      },
      { 'witan.dev/encrypted-volumes': 'data' },
      `--file=${await desk.write('claim.json', claim)}`,
    );
    const meshed = await generate({ runtimeClassName }, {}, '--mesh');
    const hasMesh = line === 'cgroup_no_v1=all';
    expect(meshed.code === 0).toBe(hasMesh);
    for (const { code, stderr } of hasMesh ? [stateful] : [stateful, meshed]) {
      expect([code, stderr.includes('CLI_GUEST_WITHOUT_SYSTEMD')]).toEqual([2, true]);
    }
    expect(
      (await generate({ runtimeClassName }, { 'witan.dev/mesh': 'false' }, '--mesh')).code,
    ).toBe(0);
  });

  it('recognizes a node without the drop-in', async () => {
    await kata.measure(SNP_RS, ...TCB, ...SMALL, '--allow-open-default-policy');
    const [{ commandLine }] = await kata.guests();
    const explained = await kata.measure(SNP_RS, ...SMALL, '--explain', digestOf(commandLine, 2));
    expect(explained.stdout).toContain('2 vCPUs and no drop-in from Witan');
    await rm(desk.path('guest.json'));
    const line = ['--command-line', await desk.write('line', commandLine)];
    expect((await kata.measure(SNP_RS, ...TCB, ...line)).stderr).toContain('CLI_KATA_UNSAFE');
  });

  it('needs a record for every accepted launch digest, and recomputes it', async () => {
    await kata.measure(SNP_RS, ...TCB, ...SMALL);
    const [{ commandLine }] = await kata.guests();
    const open = commandLine.replace(/ sysctl.*panic_on_error"/, '');
    const both = [digestOf(commandLine, 2), digestOf(open, 2)];
    expect(await levels('default-policy')).toEqual(['ok']);
    expect(await levels('default-policy', { measurement: both })).toEqual(['missing']);
    const truthful = (record: string): string =>
      JSON.stringify({ ...(JSON.parse(record) as object), commandLine: open });
    const measurement = both.slice(1);
    expect(await levels('default-policy', { measurement }, truthful)).toEqual(['missing']);
    for (const [from, to] of [
      ['"type":16', '"type":1'],
      ['"byteLength":', '"byteLength":4e9,"other":'],
      ['"maxVcpus":4', '"maxVcpus":1e9'],
      ['"firmware":', '"firmware":null,"other":'],
    ] as const) {
      const edit = (record: string): string => record.replace(from, to);
      expect(await levels('default-policy', {}, edit)).toEqual(['missing']);
    }
  });

  it('needs the record’s firmware, kernel and command line on TDX', async () => {
    await kata.measure('kata-qemu-tdx', ...TDX, ...SMALL);
    const [{ values }] = await kata.guests();
    const more = (name: string): object => ({ [name]: [values[name], '11'.repeat(48)].flat() });
    expect(await levels('default-policy')).toEqual(['ok']);
    const changes = [{ rtmr1: 'any' }, { rtmr2: 'any' }, ...['mrTd', 'rtmr1', 'rtmr2'].map(more)];
    for (const change of changes)
      expect(await levels('default-policy', change)).toEqual(['missing']);
  });

  it('does not call a guest with unknown parameters closed', async () => {
    const parameter = 'sysctl.kernel.core_pattern=|/bin/sh';
    const dropIn = await kata.dropIn(`hypervisor.qemu.kernel_params = "${parameter}"`);
    const { stderr } = await kata.measure(SNP_RS, ...TCB, ...SMALL, ...dropIn);
    expect(stderr).toContain(`Warning: unknown kernel parameters (${parameter})`);
    expect(await levels('kernel-parameters')).toEqual(['missing']);
    expect(await levels('default-policy')).toEqual([]);
  });

  it.each([
    ['snp', OPEN_SNP, 'guest is open'],
    ['snp', 'snp a=1', 'parameter a=1'],
    ['snp a=1', 'snp a=1 b=2', 'parameter b=2'],
    ['snp --disable-acpi-code', 'snp', 'ACPI code'],
    ['snp', 'tdx --rtmr0=any', 'rtmr0'],
    [PINNED_TDX, 'snp', 'ACPI code'],
  ])('stops a move from "%s" to "%s" (I16)', async (from, to, reason) => {
    const run = await move(from, to);
    const before = await desk.read('made/manifest.json');
    const { code, stderr } = await run();
    expect([code, stderr]).toEqual([2, expect.stringMatching(`DOWNGRADE_REFUSED[^]*${reason}`)]);
    expect(await desk.read('made/manifest.json')).toBe(before);
    expect((await run('--allow-downgrade')).code).toBe(0);
  });

  it.each([
    ['snp --disable-acpi-code', PINNED_TDX],
    ['snp a=1 b=2', 'snp a=1 --disable-acpi-code'],
    [OPEN_SNP, 'snp a=1'],
    [OPEN_SNP, OPEN_SNP],
  ])('allows a move from "%s" to "%s"', async (from, to) => {
    const { code, stderr } = await (await move(from, to))();
    expect(code, stderr).toBe(0);
  });

  it.each(['snp', PINNED_TDX])('stops opening "%s" without its record (I16)', async (guest) => {
    const run = await move(guest, `${guest} --allow-open-default-policy`);
    for (const directory of ['.', 'made'])
      await rm(desk.path(directory, 'coordinator-initdata'), { recursive: true });
    expect((await run()).stderr).toMatch(/DOWNGRADE_REFUSED[^]*app: the new guest is open/);
    expect((await run('--allow-downgrade')).code).toBe(0);
  });

  it('resizes a pod on an open guest', async () => {
    const spec = await useGuest(OPEN_SNP);
    const path = desk.path('made/manifest.json');
    await generate(spec);
    const containers = [{ name: 'app', image: IMAGE, resources: { limits: { cpu: '2' } } }];
    const { code, stderr } = await generate({ ...spec, containers }, {}, `--keep=${path}`);
    expect(code, stderr).toBe(0);
    const entries = (await readManifest(path)).workloads.get('app')?.referenceValues ?? [];
    expect(new Set(entries.map((one) => measurementsOf(one).join())).size).toBe(2);
  });

  it('stops a move of the Coordinators to an open guest (I16)', async () => {
    await generate(await useGuest('snp'));
    const keep = `--keep=${desk.path('made/manifest.json')}`;
    const former = await desk.write('former.json', await desk.read('values.json'));
    const spec = await useGuest(OPEN_SNP, `--upgrade-from=${former}`);
    const { stderr } = await generate(spec, {}, keep);
    expect(stderr).toMatch(/DOWNGRADE_REFUSED[^]*Coordinators, \S+: the new guest/);
  });

  it.each(['shop', 'blog'])('stops a new workload of %s on an open guest', async (application) => {
    await move('snp', OPEN_SNP);
    const options = [`--application=${application}`, `--keep=${desk.path('made/manifest.json')}`];
    const spec = { runtimeClassName: 'kata-qemu-snp' };
    const { stderr } = await generate(spec, { 'witan.dev/workload': 'other' }, ...options);
    expect(stderr).toMatch(/DOWNGRADE_REFUSED[^]*other: the new guest/);
  });

  it('stops a return to an open guest that old pods still use (I15)', async () => {
    const path = desk.path('made/manifest.json');
    const run = await move(OPEN_SNP, 'snp');
    const open = await readManifest(path);
    await run();
    await useGuest(OPEN_SNP);
    expect.soft((await run()).stderr).toContain('guest is open');

    const manifest = await readManifest(path);
    const documents = await readDocuments({ manifest: path });
    const revisions = new Revisions('shop', { deployment: { manifest } } as Reader);
    revisions.begin(revisionOfPart(revisions, partOf(manifest, 'shop'), documents));
    const earlier = revisionOfPart(revisions, partOf(open, 'shop'), documents);
    const stored = new StoredValues(revisions, []);
    const recorded = { revisions, stored, launchRecords: documents };
    await expect(restoreRevision(recorded, earlier, {})).rejects.toMatchObject({
      code: 'CLI_DOWNGRADE_REFUSED',
    });
    await restoreRevision(recorded, earlier, { allowDowngrade: true });
  });

  it('knows the parameters of Kata’s GPU classes', async () => {
    const line = 'cgroup_no_v1=all pci=realloc pci=nocrs pci=assign-busses nvrc.smi.srs=1';
    const dropIn = await kata.dropIn(`hypervisor.qemu.kernel_params = "${line}"`);
    await kata.measure(SNP_RS, ...TCB, ...SMALL, ...dropIn);
    expect(await levels('default-policy')).toEqual(['ok']);
  });

  it.each([
    ['runtime-rs', stockConfiguration('runtime-rs', 'snp').replace(/\[\[hypervisor[^]*/, '')],
    ['another image', stockConfiguration('go', 'snp').replace('-confidential.img', '.img')],
  ])('does not close %s without the coco extension', async (_, text) => {
    const options = [...TCB, ...SMALL, '--config', await desk.write('own.toml', text)];
    const { code, stderr } = await kata.measure('kata-own', ...options);
    expect([code, stderr]).toEqual([2, expect.stringContaining('attestation agent')]);
    expect(await readdir(desk.path('.'))).not.toContain('kata-config');
    expect((await kata.measure('kata-own', ...options, '--allow-open-default-policy')).code).toBe(
      0,
    );
  });

  it.each([
    ['kata-qemu-snp', ['host']],
    [SNP_RS, []],
  ])('tells signers if the root image of %s needs the attestation agent', async (name, found) => {
    await kata.measure(name, ...TCB, ...SMALL);
    expect(await levels('attestation-agent')).toEqual(found);
  });

  it('lets the guest serve evidence on request, and stays closed', async () => {
    const { stdout } = await kata.measure(SNP_RS, ...TCB, ...SMALL, '--serve-evidence', '--json');
    expect(stdout).toContain(' agent.guest_components_rest_api=attestation');
    expect([await levels('default-policy'), await levels('kernel-parameters')]).toEqual([
      ['ok'],
      [],
    ]);
  });

  it('disables ACPI code on request, and names unknown parameters', async () => {
    await kata.measure(SNP_RS, ...TCB, ...SMALL);
    expect([await levels('acpi'), await levels('kernel-parameters')]).toEqual([['host'], []]);
    const dropIn = await kata.dropIn('hypervisor.qemu.kernel_params = "mitigations=off"');
    const options = [...TCB, ...SMALL, '--disable-acpi-code', '--into', desk.path('guest.json')];
    expect((await kata.measure(SNP_RS, ...options, ...dropIn)).stderr).toContain('untested');
    expect([await levels('acpi'), await levels('kernel-parameters')]).toEqual([
      ['ok'],
      ['missing'],
    ]);
    const gpu = await kata.measure('kata-qemu-nvidia-gpu-snp', ...options);
    expect(gpu.stderr).toContain('without GPUs');
  });
});
