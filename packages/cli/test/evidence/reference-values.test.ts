/** `witan evidence reference-values`, and `install` with its result. */
import { mkdir, rm, symlink } from 'node:fs/promises';
import { encodeEvidence, kernelImageDigest, tdxMrTd, tdxRtmr1, tdxRtmr2 } from '@witan/attestation';
import { createTdxHierarchy, healthyTdReport, NOW_MS } from '@witan/attestation/testing';
import { sampleFirmware, sampleKernel } from '@witan/attestation/testing';
import { fromHex } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { inProcessEvidenceProvider } from '@witan/tee-sim';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { verityOf } from '../../testing/kata-release.ts';
import type { Desk } from '../support/desk.ts';
import { EvidenceFixture, HOST_DATA, REPORT_DATA } from '../support/evidence-fixture.ts';
import { digestOf, KataFixture, SNP_RS, TCB } from '../support/kata-fixture.ts';

const DEFAULTS = 'kata/opt/kata/share/defaults/kata-containers';
const ZERO = '00'.repeat(48);
const QEMU = '[hypervisor.qemu]\n';

let evidence: EvidenceFixture;
let desk: Desk;
let kata: KataFixture;

beforeEach(async () => {
  evidence = await EvidenceFixture.open();
  ({ desk } = evidence);
  kata = await KataFixture.on(desk);
});

afterEach(async () => {
  await evidence.close();
});

async function installed(): Promise<{ coordinators: { measurement: string[] }[] }> {
  return JSON.parse(await desk.read('values.json')) as never;
}

describe('SEV-SNP', () => {
  it('leads from a release to Coordinators with the digest of two vCPUs', async () => {
    const measured = await kata.measure(SNP_RS, ...TCB, '--json');
    expect(measured.code).toBe(0);
    expect(JSON.parse(measured.stdout)).toMatchObject({
      warnings: [expect.stringContaining('ACPI') as unknown],
    });
    const [{ commandLine, digestsByVcpus = {} }] = await kata.guests();
    expect(commandLine).toMatch(/^reboot=k panic=1 .* kata\.extension\.coco\.\S+ console=hvc0$/);
    expect(Object.keys(digestsByVcpus)).toHaveLength(64);
    expect(digestsByVcpus[64]).toEqual([digestOf(commandLine, 64)]);
    const { code, stdout } = await kata.install('snp');
    expect(code).toBe(0);
    expect(stdout).toContain(`runtimeClassName: ${SNP_RS}\n`);
    expect((await installed()).coordinators).toMatchObject([
      { measurement: [digestOf(commandLine, 2)], minimumLaunchTcb: { Genoa: { snp: 23 } } },
    ]);
  });

  it('puts the count into the command line of the Go runtime before 3.32', async () => {
    await kata.measure('kata-qemu-snp', ...TCB, '--kata-version', '3.31.0', '--max-vcpus', '3');
    const [{ commandLine, digestsByVcpus = {} }] = await kata.guests();
    expect(digestsByVcpus[3]).toEqual([digestOf(commandLine.replace('nr_cpus=1', 'nr_cpus=3'), 3)]);
  });

  it('takes product and minimum TCB from a report, but only from a verified one', async () => {
    const report = ['--evidence', await evidence.encoded('report.bin')];
    expect((await kata.measure(SNP_RS, ...report)).stderr).toContain('SNP_ROOT_UNTRUSTED');
    const root = ['--trust-root', await evidence.rootFile()];
    expect((await kata.measure(SNP_RS, ...report, ...root)).stderr).toContain('simulated');
    const { value } = await evidence.json('verify', desk.path('report.bin'), ...root);
    const { reportedTcb } = value['claims'] as { reportedTcb: { snp: number } };
    expect(reportedTcb.snp).toBeGreaterThan(0);
    expect((await kata.guests())[0].values).toMatchObject({
      products: ['Genoa'],
      minimumTcb: { Genoa: reportedTcb },
    });
  });

  it('needs a minimum TCB, and warns about zeros here and in install', async () => {
    expect((await kata.measure(SNP_RS)).stderr).toContain('--minimum-tcb');
    expect((await kata.measure(SNP_RS, '--minimum-tcb', 'Genoa:snp=1')).code).toBe(2);
    const zeros = ['--minimum-tcb', 'Milan:bootloader=0,tee=0,snp=0,microcode=0'];
    expect((await kata.measure(SNP_RS, ...TCB, ...zeros)).stderr).toMatch(
      /^[^\n]*Milan is all zeros[^\n]*\n[^\n]*ACPI[^\n]*\n$/,
    );
    expect((await kata.install('snp')).stderr).toContain('Milan is all zeros');
  });
});

describe('TDX', () => {
  const mrTd = tdxMrTd(sampleFirmware(), nodeCrypto);
  const rtmr1 = tdxRtmr1(kernelImageDigest(sampleKernel(), nodeCrypto), nodeCrypto);

  it('accepts any RTMR0 only when told, with a warning', async () => {
    expect((await kata.measure('kata-qemu-tdx')).code).toBe(2);
    expect((await kata.measure('kata-qemu-tdx', '--rtmr0', 'any')).stderr).toContain('ACPI');
    const [{ values, commandLine }] = await kata.guests();
    const rtmr2 = [tdxRtmr2(commandLine, undefined, nodeCrypto)];
    expect(values).toMatchObject({ mrTd: [mrTd], rtmr0: 'any', rtmr1: [rtmr1], rtmr2 });
    const { code, stderr } = await kata.install('tdx');
    expect([code, stderr.includes('ACPI')]).toEqual([0, true]);
  });

  it('takes a minimum evaluation number, and warns without one', async () => {
    const measure = (...more: string[]) => kata.measure('kata-qemu-tdx', '--rtmr0', ZERO, ...more);
    expect((await measure(...TCB)).code).toBe(2);
    expect((await measure('--minimum-tcb', '19')).stderr).toBe('');
    expect((await kata.guests())[0].values['minimumTcbEvaluationDataNumber']).toBe(19);
    expect((await measure('--into', desk.path('guest.json'))).stderr).toContain('is zero');
  });

  it('takes RTMR0 only from a quote of this guest, and explains one of another', async () => {
    await kata.measure('kata-qemu-tdx', '--rtmr0', 'any');
    const [{ commandLine }] = await kata.guests();
    const hierarchy = createTdxHierarchy();
    const quoteOf = async (line: string): Promise<string> => {
      const registers = [
        '77'.repeat(48),
        rtmr1,
        tdxRtmr2(line, undefined, nodeCrypto),
        '00'.repeat(48),
      ];
      const body = { mrTd: fromHex(mrTd), rtmrs: registers.map((one) => fromHex(one)) };
      const quote = hierarchy.quote(healthyTdReport(body));
      const { endorsements } = hierarchy;
      return await evidence.put('quote.bin', encodeEvidence({ kind: 'tdx', quote, endorsements }));
    };
    const more = [
      '--trust-root',
      await evidence.put('intel.der', hierarchy.certificates.root),
      '--at',
      new Date(NOW_MS).toISOString(),
      '--into',
      desk.path('guest.json'),
    ];
    const other = await quoteOf(commandLine.replace('selinux=0', 'selinux=1'));
    expect((await kata.measure('kata-qemu-tdx', '--evidence', other, ...more)).stderr).toContain(
      'another guest',
    );
    expect((await kata.measure('kata-qemu-tdx', '--explain', other)).stdout).toBe(
      'mrTd matches this release\nrtmr1 matches this release\n' +
        'rtmr2 matches this release with hypervisor.qemu.disable_guest_selinux = false\n',
    );
    await kata.measure('kata-qemu-tdx', '--evidence', await quoteOf(commandLine), ...more);
    expect(await kata.guests()).toMatchObject([{ values: { rtmr0: ['77'.repeat(48)] } }]);
    expect((await kata.guests())[0].values['minimumTcbEvaluationDataNumber']).toBeGreaterThan(0);
  });
});

describe('the release', () => {
  it('has its drop-ins applied by name, and then those of the options', async () => {
    await mkdir(desk.path(DEFAULTS, 'config.d'));
    await desk.write(`${DEFAULTS}/config.d/20-b`, `${QEMU}kernel_params = "b c="`);
    await desk.write(
      `${DEFAULTS}/config.d/10-a.toml`,
      `${QEMU}kernel_params = "a"\nenable_iommu = true`,
    );
    await kata.measure(
      'kata-qemu-snp',
      ...TCB,
      ...(await kata.dropIn('agent.kata.launch_process_timeout = 9')),
    );
    expect((await kata.guests())[0].commandLine).toMatch(/iommu=pt .*_timeout=9 b c sysctl/);
  });

  it.each([
    ['no verity', `${QEMU}kernel_verity_params = ""`, 'CLI_KATA_UNSAFE'],
    ['another root', `${QEMU}kernel_params = "root=/dev/vdb"`, 'CLI_KATA_UNSAFE'],
    ['a debug console', 'agent.kata.debug_console_enabled = true', 'CLI_KATA_UNSAFE'],
    ['the same by hand', `${QEMU}kernel_params = "agent.debug_console"`, 'CLI_KATA_UNSAFE'],
    ['a shell as init', `${QEMU}kernel_params = '"init=/bin/sh"'`, 'CLI_KATA_UNSAFE'],
    ['a shell of systemd', `${QEMU}kernel_params = "systemd.debug-shell=1"`, 'CLI_KATA_UNSAFE'],
    [
      'an open extension',
      '[[hypervisor.qemu.guest_extension_images]]\nname = "x"',
      'CLI_KATA_UNSAFE',
    ],
    ['a debug policy', `${QEMU}snp_guest_policy = 0xb0000`, 'CLI_KATA_UNSAFE'],
    ['no TEE', `${QEMU}confidential_guest = false`, 'CLI_KATA_UNSAFE'],
    ['half of verity', `${QEMU}kernel_verity_params = "root_hash=ab"`, 'CLI_KATA_INVALID'],
    ['a path outside', `${QEMU}kernel = "/share/../../../../drop-in.toml"`, 'CLI_KATA_INVALID'],
    ['a wrong type', `${QEMU}default_vcpus = "1"`, 'CLI_KATA_INVALID'],
    ['the memory agent', 'agent.kata.mem_agent.mem_agent_enable = true', 'CLI_KATA_INVALID'],
    ['broken TOML', 'a = "secret', 'CLI_KATA_INVALID'],
  ])('is refused with %s', async (_, text, error) => {
    const { code, stderr } = await kata.measure(SNP_RS, ...TCB, ...(await kata.dropIn(text)));
    expect([code, stderr.includes(error), stderr.includes('secret')]).toEqual([2, true, false]);
    await expect(kata.guests()).rejects.toThrow('ENOENT');
  });

  it.each([
    'agent.guest_components_procs=none',
    'agent.config_file=/etc/agent.toml',
    'KATA_AGENT_POLICY_FILE=/etc/kata-opa/allow-all.rego',
    'SYSTEMD_UNIT_PATH=/run',
    'LD_PRELOAD=/run/a.so',
    'systemd.setenv=KATA_AGENT_POLICY_FILE=/a',
    'systemd.wants=debug-shell.service',
    'rd.systemd.unit=rescue.target',
    'systemd.mask=kata-extension-mount@coco.service',
    '3',
    'note="a agent.debug_console b"',
    "'systemd.wants=debug-shell.service'",
  ])('is refused with the kernel parameter %s', async (parameter) => {
    const dropIn = await kata.dropIn(`${QEMU}kernel_params = ${JSON.stringify(parameter)}`);
    const { code, stderr } = await kata.measure(SNP_RS, ...TCB, ...dropIn);
    expect([code, stderr.includes('CLI_KATA_UNSAFE')]).toEqual([2, true]);
  });

  it('may choose guest components that include the attestation agent', async () => {
    const text = `${QEMU}kernel_params = "agent.guest_components_procs=confidential-data-hub"`;
    expect((await kata.measure(SNP_RS, ...TCB, ...(await kata.dropIn(text)))).code).toBe(0);
  });

  it('is not left through a link, and names its classes', async () => {
    const kernel = desk.path('kata/opt/kata/share/kata-containers/vmlinuz.container');
    await rm(kernel);
    await symlink(await evidence.put('other-kernel', sampleKernel(1)), kernel);
    expect((await kata.measure(SNP_RS, ...TCB)).stderr).toContain('CLI_KATA_INVALID');
    expect((await kata.measure('kata-snp', ...TCB)).stderr).toContain(`${SNP_RS}, `);
  });

  it('gets a warning if it is newer than the known ones', async () => {
    const { stderr } = await kata.measure(SNP_RS, ...TCB, '--kata-version', '4.2.0');
    expect(stderr).toContain('--command-line');
  });
});

describe('a recorded command line', () => {
  async function record(text: (line: string) => string): Promise<readonly string[]> {
    await kata.measure(SNP_RS, ...TCB);
    const path = await desk.write('journal', text((await kata.guests())[0].commandLine));
    return [...TCB, '--command-line', path, '--into', desk.path('guest.json')];
  }

  it.each([
    (line: string) => `${line}\n`,
    (line: string) => `a\nkata[7]: qemu args: -name x -kernel k -append ${line} -smp 1\nb\n`,
    (line: string) =>
      `msg=${JSON.stringify(`launching /q with: [-name x -append ${line}]`)} name=k`,
    (line: string) => JSON.stringify({ msg: `qemu args: -m 1G -append ${line}`, level: 'INFO' }),
  ])('is measured as it is, and differences are named: %#', async (form) => {
    const options = await record((line) => form(`new=1 ${line}`));
    const [before] = await kata.guests();
    expect((await kata.measure(SNP_RS, ...options)).stderr).toContain('adds: new=1.');
    const [{ digestsByVcpus = {} }] = await kata.guests();
    expect(digestsByVcpus[2]).toEqual([digestOf(`new=1 ${before.commandLine}`, 2)]);
  });

  it.each([
    (line: string) => line.replace('abab', 'ffff'),
    (line: string) => line.replace(verityOf('cd'), verityOf('ff')),
    (line: string) => `${line} agent.debug_console`,
  ])('cannot bring the host’s image or a shell: %#', async (change) => {
    const { stderr } = await kata.measure(SNP_RS, ...(await record(change)));
    expect(stderr).toContain('CLI_KATA_UNSAFE');
  });
});

describe('a refused launch digest', () => {
  it.each([
    [3, 2, 1n, 'expected image and 1 more vCPU;'],
    [1, 4, 0x21n, 'expected image and 3 fewer vCPUs;'],
  ])('of %i vCPUs instead of %i says so', async (found, expected, features, hint) => {
    const guest = { measurement: fromHex(digestOf('a', found, features)), hostData: HOST_DATA };
    const made = await inProcessEvidenceProvider(evidence.hierarchy, guest).collect(REPORT_DATA);
    const report = await evidence.put('report.bin', encodeEvidence(made));
    const verify = async (line: string): Promise<string> => {
      const values = await evidence.values('expected.json', {
        measurement: [digestOf(line, expected, features)],
        developmentRoots: [evidence.hierarchy.rootFingerprint],
      });
      return (await evidence.witan('verify', report, '--reference-values', values)).stdout;
    };
    expect(await verify('a')).toContain(hint);
    expect(await verify('b')).toContain('--explain DIGEST');
  });
});

describe('--explain', () => {
  it('names the count and the settings of a refused digest', async () => {
    await kata.measure(SNP_RS, ...TCB);
    const [{ commandLine }] = await kata.guests();
    const explain = (digest: string) =>
      kata.measure(SNP_RS, '--max-vcpus', '8', '--explain', digest);
    expect((await explain(digestOf(commandLine, 3))).stdout).toBe(
      'launchDigest matches this release with 3 vCPUs\n',
    );
    const line = commandLine.replace(' selinux', ' agent.guest_components_rest_api=all selinux');
    expect((await explain(digestOf(line, 5, 0x21n))).stdout).toMatch(
      /5 vCPUs and .*rest_api=all" and --guest-features 0x21/,
    );
    expect((await explain(digestOf('other', 1))).code).toBe(3);
  });
});

describe('install --runtime-class', () => {
  beforeEach(async () => {
    await kata.measure(SNP_RS, ...TCB);
    await kata.measure('kata-qemu-snp', ...TCB, '--into', desk.path('guest.json'));
  });

  it('is the Go runtime’s class by default', async () => {
    expect((await kata.install('snp')).stdout).toContain('runtimeClassName: kata-qemu-snp\n');
    const [, go] = await kata.guests();
    expect((await installed()).coordinators[0]?.measurement).toEqual(go?.digestsByVcpus?.[2]);
  });

  it('is kept by an upgrade, and is in the files for kustomize', async () => {
    await kata.install('snp', '--runtime-class', SNP_RS);
    await kata.install(
      'snp',
      '--upgrade-from',
      desk.path('values.json'),
      '--kustomize',
      desk.path('k'),
    );
    expect((await installed()).coordinators).toHaveLength(1);
    expect(
      (await desk.read('k/overlays/snp/installation/kustomization.yaml')) +
        (await desk.read('k/overlays/snp/installation/stateful-set.yaml')),
    ).toContain(SNP_RS);
  });

  it.each([
    ['kata-qemu-tdx', 'CLI_USAGE'],
    ['kata-remote', 'CLI_USAGE'],
    ['runc', 'CLI_USAGE'],
    ['kata-qemu-nvidia-gpu-snp', 'CLI_GUEST_NOT_MEASURED'],
  ])('refuses %s', async (name, error) => {
    expect((await kata.install('snp', '--runtime-class', name)).stderr).toContain(error);
  });
});

describe('evidence measure', () => {
  it('warns without a kernel, writes what install takes, and updates that file', async () => {
    const firmware = ['--firmware', await evidence.put('OVMF.fd', sampleFirmware())];
    const measure = ['evidence', 'measure', ...firmware, '--vcpu-type', 'EPYC-Turin', '--vcpus'];
    const made = await desk.witan([...measure, '2', ...TCB, '--out', desk.path('guest.json')]);
    expect(made.stderr).toContain('covers the firmware alone');
    expect((await kata.install('snp', '--runtime-class', SNP_RS)).stdout).toContain(SNP_RS);
    const entry: unknown = JSON.parse(await desk.read('guest.json'));
    const into = await desk.write('old.json', { coordinators: [entry], workload: entry });
    const { stdout } = await desk.witan([...measure, '3', '--into', into, '--json']);
    const { launches, referenceValues } = JSON.parse(stdout) as {
      launches: [{ digest: string }];
      referenceValues: unknown;
    };
    const changed = { products: ['Genoa'], measurement: [launches[0].digest] };
    expect(referenceValues).toMatchObject({ coordinators: [changed], workload: changed });
  });
});
