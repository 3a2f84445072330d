/**
 * Runtime classes for VM mode. Each has the release's own configuration, a drop-in with the test's
 * files and timeouts, and the drop-in that `witan evidence reference-values` writes.
 */
import { cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { sampleFirmware, sampleKernel } from '@witan/attestation/testing';
import { run } from '@witan/suite';
import type { Handler } from '../cluster.ts';
import { compile } from '../guest-root.ts';
import { atMostOnce, REPOSITORY, type Rig } from '../rig.ts';
import { bootFiles, shareDirectory } from './disks.ts';
import { machinesOf } from './machines.ts';

/** By their names in the cluster: the release's class, and options for `reference-values`. */
const CLASSES = {
  // Only an AMD processor makes the Go runtime pass the initdata's digest for SEV-SNP.
  'kata-qemu-snp-vm': ['kata-qemu-snp'],
  'kata-qemu-snp-open': ['kata-qemu-snp', '--allow-open-default-policy'],
  'kata-qemu-tdx': ['kata-qemu-tdx'],
  // For SEV-SNP, runtime-rs asks the processor itself.
  'kata-qemu-tdx-runtime-rs': ['kata-qemu-tdx-runtime-rs'],
  // The release's GPU classes need a GPU driver's image and the kubelet's device API.
  'kata-qemu-nvidia-gpu-tdx': ['kata-qemu-tdx', '--serve-evidence'],
} as const;
/** As in the release's GPU classes. With `nvrc.`, the test's guest boots without systemd. */
const GPU_DROP_IN = '[hypervisor.qemu]\nkernel_params = "cgroup_no_v1=all nvrc.smi.srs=1"\n';

export type ClassName = keyof typeof CLASSES;

const DEFAULTS = 'opt/kata/share/defaults/kata-containers';
const TIMEOUT_S = 900;
/** The shims select the TEE by these parameters of the KVM modules. */
const KVM_PARAMETERS = { snp: 'kvm_amd/parameters/sev_snp', tdx: 'kvm_intel/parameters/tdx' };
const PLATFORMS = {
  snp: ['--minimum-tcb', 'Genoa:bootloader=10,tee=0,snp=23,microcode=84', '--max-vcpus', '1'],
  tdx: ['--rtmr0', 'any'],
};

function filesOf({ release }: Rig, base: string): { shim: string; configuration: string } {
  const isRust = base.endsWith('-runtime-rs');
  const name = `${isRust ? 'runtime-rs/' : ''}configuration-${base.slice('kata-'.length)}.toml`;
  const rust = join(release.directory, 'opt/kata/runtime-rs/bin/containerd-shim-kata-v2');
  return {
    shim: isRust ? rust : release.shim,
    configuration: join(release.directory, DEFAULTS, name),
  };
}

/** The reason why a scenario with these classes has to be skipped, if there is one. */
export function missingFor(rig: Rig, ...names: readonly ClassName[]): string | undefined {
  const paths = names.flatMap((name) => Object.values(filesOf(rig, CLASSES[name][0])));
  const missing = new Set(paths.filter((path) => !existsSync(path)));
  return missing.size === 0 ? undefined : `Kata's files are missing: ${[...missing].join(', ')}`;
}

/** Writes what all classes share. Firmware and kernel are only measured, and never run. */
const sharedFiles = atMostOnce((rig) => {
  const share = shareDirectory(rig);
  const files = { ...bootFiles(rig), share, driver: join(rig.directory, 'vm/vsock-to-unix') };
  writeFileSync(join(share, 'firmware'), sampleFirmware());
  writeFileSync(join(share, 'kernel'), sampleKernel());
  mkdirSync(join(share, 'defaults/kata-containers'), { recursive: true });
  compile('vm/vsock-to-unix.c', files.driver);
  return files;
});

function testDropIn(rig: Rig, base: string, launcher: string): string {
  const { share, root, extension } = sharedFiles(rig);
  const common = `[hypervisor.qemu]
path = "${launcher}"
valid_hypervisor_paths = ["${launcher}"]
firmware = "${share}/firmware"
kernel = "${share}/kernel"
image = "${root.path}"
kernel_verity_params = "${root.parameters}"
disable_vhost_net = true
`;
  const forGo = `[agent.kata]
launch_process_timeout = ${TIMEOUT_S}
cdh_api_timeout = ${TIMEOUT_S}
dial_timeout = ${TIMEOUT_S}
[runtime]
create_container_timeout = ${TIMEOUT_S}
experimental_force_guest_pull = true
sandbox_cgroup_only = true
`;
  const forRust = `[[hypervisor.qemu.guest_extension_images]]
name = "coco"
path = "${extension.path}"
verity_params = "${extension.parameters}"
[agent.kata]
launch_process_timeout = ${TIMEOUT_S}
cdh_api_timeout_ms = ${TIMEOUT_S * 1000}
reconnect_timeout_ms = ${TIMEOUT_S * 1000}
create_container_timeout = ${TIMEOUT_S}
[runtime]
experimental = ["force_guest_pull"]
`;
  return common + (base.endsWith('-runtime-rs') ? forRust : forGo);
}

function handlerOf(rig: Rig, name: string): Handler {
  const at = (file: string): string => join(rig.directory, 'vm/classes', name, file);
  return { name, shim: at('containerd-shim-kata-v2'), configuration: at('configuration.toml') };
}

/** For containerd. A handler's files exist once `setUpClass` has run. */
export function vmHandlers(rig: Rig): readonly Handler[] {
  return Object.keys(CLASSES).map((name) => handlerOf(rig, name));
}

/**
 * Configures a class as its owner would, and wraps its shim.
 *
 * @returns the kernel command line that `witan evidence reference-values` has measured
 */
export async function setUpClass(rig: Rig, name: ClassName): Promise<string> {
  const [base, ...options] = CLASSES[name];
  const { share, driver } = sharedFiles(rig);
  const [machines, original] = [machinesOf(rig), filesOf(rig, base)];
  const tee = base.includes('-snp') ? 'snp' : 'tdx';
  const { configuration, shim } = handlerOf(rig, name);
  const at = (path: string): string => join(dirname(shim), path);
  rmSync(at('.'), { recursive: true, force: true });
  mkdirSync(at('config.d'), { recursive: true });
  cpSync(original.configuration, configuration, { dereference: true });
  machines.writeLauncher(at('qemu'), name);
  writeFileSync(at('config.d/10-test.toml'), testDropIn(rig, base, at('qemu')));
  if (name.includes('nvidia')) writeFileSync(at('config.d/20-gpu.toml'), GPU_DROP_IN);

  const command = ['evidence', 'reference-values', join(share, '..'), '--json', ...options];
  command.push('--runtime-class', base, '--config', configuration, ...PLATFORMS[tee]);
  command.push('--kata-version', '4.1.0', '--out', at('guest-image.json'));
  const output = await run(process.execPath, [join(REPOSITORY, 'dist/bin/witan.js'), ...command]);
  const result = JSON.parse(output) as { commandLine: string; dropIn?: string };
  if (result.dropIn !== undefined) cpSync(result.dropIn, at('config.d/90-witan.toml'));

  const wrapper = [join(import.meta.dirname, 'shim.sh'), KVM_PARAMETERS[tee]];
  wrapper.push(driver, machines.sockets, original.shim);
  writeFileSync(shim, `#!/bin/sh\nexec ${wrapper.join(' ')} "$@"\n`, { mode: 0o755 });
  return result.commandLine;
}
