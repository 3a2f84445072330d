/** A Kata release in small: the shipped settings that matter, and boot files without code. */
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { sampleFirmware, sampleKernel } from '@witan/attestation/testing';
import type { KataRuntime } from '../src/kata/settings.ts';

/** Verity parameters whose root hash repeats one byte. */
export function verityOf(byte: string): string {
  const sizes = 'data_blocks=96512,data_block_size=4096,hash_block_size=4096';
  return `root_hash=${byte.repeat(32)},salt=${'5a'.repeat(32)},${sizes}`;
}

/** The settings of a confidential class as Kata 4.1 ships them. */
export function stockConfiguration(runtime: KataRuntime, tee: 'snp' | 'tdx'): string {
  const rust = (text: string): string => (runtime === 'runtime-rs' ? text : '');
  return `# ${tee} on ${runtime}
[hypervisor.qemu]
kernel = "/opt/kata/share/kata-containers/vmlinuz.container"
image = "/opt/kata/share/kata-containers/kata-containers-confidential.img"
firmware = "/opt/kata/share/ovmf/OVMF.fd"
rootfs_type = "ext4"
confidential_guest = true
${tee === 'snp' ? 'sev_snp_guest = true\nsnp_guest_policy = 196608' : ''}
kernel_params = "cgroup_no_v1=all systemd.unified_cgroup_hierarchy=1"
kernel_verity_params = "${verityOf('ab')}"
default_vcpus = 1
default_memory = 2048
block_device_driver = "virtio-scsi"
disable_guest_selinux = true
${rust('vm_rootfs_driver = "virtio-blk-pci"\noverhead_vcpus = 0.4\noverhead_memory = 128')}

[agent.kata]
launch_process_timeout = 6
${rust('cdh_api_timeout_ms = 50000')}

[runtime]
static_sandbox_resource_mgmt = true
${rust(`hypervisor_name = "qemu"

[[hypervisor.qemu.guest_extension_images]]
name = "coco"
verity_params = "${verityOf('cd')}"`)}
`;
}

/** Writes the four confidential classes below `directory`/opt/kata. */
export async function writeKataRelease(directory: string, version = '4.1.0'): Promise<void> {
  const at = (path: string): string => join(directory, 'opt/kata', path);
  const defaults = 'share/defaults/kata-containers';
  for (const path of [`${defaults}/runtime-rs`, 'share/ovmf', 'share/kata-containers']) {
    await mkdir(at(path), { recursive: true });
  }
  await writeFile(at('VERSION'), `${version}\n`);
  await writeFile(at('share/ovmf/OVMF.fd'), sampleFirmware());
  await writeFile(at('share/kata-containers/vmlinuz-6.18'), sampleKernel());
  await symlink('vmlinuz-6.18', at('share/kata-containers/vmlinuz.container'));
  for (const tee of ['snp', 'tdx'] as const) {
    await writeFile(
      at(`${defaults}/configuration-qemu-${tee}.toml`),
      stockConfiguration('go', tee),
    );
    await writeFile(
      at(`${defaults}/runtime-rs/configuration-qemu-${tee}-runtime-rs.toml`),
      stockConfiguration('runtime-rs', tee),
    );
  }
}
