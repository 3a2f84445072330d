/**
 * The kernel command line that Kata gives QEMU on x86-64, byte for byte. Sources: for the Go
 * runtime virtcontainers/qemu.go and katautils/config.go; for runtime-rs qemu/cmdline_generator.rs
 * and kernel_param.rs.
 */
import { AGENT, HYPERVISOR, invalidKata, isBefore, Table } from './settings.ts';
import type { KataConfiguration } from './settings.ts';

const GO_BASE =
  'tsc=reliable no_timer_check rcupdate.rcu_expedited=1 i8042.direct=1 i8042.dumbkbd=1 ' +
  'i8042.nopnp=1 i8042.noaux=1 noreplace-smp reboot=k cryptomgr.notests net.ifnames=0 ' +
  'pci=lastbus=0';
const UNITS =
  'systemd.unit=kata-containers.target systemd.mask=systemd-networkd.service ' +
  'systemd.mask=systemd-networkd.socket';
const IOMMU = 'intel_iommu=on iommu=pt';
const DEBUG_CONSOLE = 'agent.debug_console agent.debug_console_vport=1026';
const ROOT_FLAGS: ReadonlyMap<string, string> = new Map([
  ['ext4', 'data=ordered,errors=remount-ro ro'],
  ['xfs', 'ro'],
  ['erofs', 'ro'],
]);

/** False stands for a parameter that the settings leave out. */
type Parts = readonly (string | false)[];

/**
 * @param vcpus counts only for the Go runtime before 3.32
 * @throws CliError CLI_KATA_INVALID
 */
export function kataCommandLine(configuration: KataConfiguration, vcpus: number): string {
  const parts =
    configuration.runtime === 'go' ? goParts(configuration, vcpus) : rustParts(configuration);
  return parts.filter((part) => part !== false && part !== '').join(' ');
}

/** Refuses settings whose parameters `kataCommandLine` does not know. */
export function requireCalculable(configuration: KataConfiguration): void {
  const memoryAgent = Table.of(configuration, `${AGENT}.mem_agent`);
  if (memoryAgent.flag('mem_agent_enable') || memoryAgent.flag('enable')) {
    throw invalidKata(`${AGENT}.mem_agent`, 'no memory agent, or --command-line', 'one');
  }
}

/** Splits at spaces outside double quotes, as Kata and the kernel do. */
export function splitParameters(text: string): readonly string[] {
  return (text.match(/(?:[^ "]+|"[^"]*"?)+/g) ?? []).map((one) => one.trim()).filter(Boolean);
}

function goParts(configuration: KataConfiguration, vcpus: number): Parts {
  const [hypervisor, agent] = [Table.of(configuration, HYPERVISOR), Table.of(configuration, AGENT)];
  const hasImage = hypervisor.text('image') !== '';
  const isDebug = hypervisor.flag('enable_debug');
  const systemd = isDebug
    ? 'systemd.show_status=true systemd.log_level=debug'
    : 'systemd.show_status=false';
  return [
    GO_BASE,
    hypervisor.flag('enable_iommu') && IOMMU,
    hasImage && rootParameters(hypervisor, 'vda'),
    hypervisor.flag('use_legacy_serial') ? 'console=ttyS0' : 'console=hvc0 console=hvc1',
    isDebug ? 'debug' : 'quiet',
    hasImage && systemd,
    'panic=1',
    isBefore(configuration.version, 3, 32) && `nr_cpus=${vcpus}`,
    selinux(hypervisor),
    hasImage && UNITS,
    ['', 'virtio-scsi'].includes(hypervisor.text('block_device_driver')) && 'scsi_mod.scan=none',
    agent.flag('enable_debug') && 'agent.log=debug',
    agent.flag('enable_tracing') && 'agent.trace=true',
    agent.flag('debug_console_enabled') && DEBUG_CONSOLE,
    agentNumber(agent, 'cdh_api_timeout'),
    agentNumber(agent, 'launch_process_timeout'),
    agent.flag('visible_cdi_devices') && 'agent.visible_cdi_devices=true',
    ...ownParameters(hypervisor),
    ...extensions(hypervisor),
  ];
}

function rustParts(configuration: KataConfiguration): Parts {
  const [hypervisor, agent] = [Table.of(configuration, HYPERVISOR), Table.of(configuration, AGENT)];
  const isPmem = hypervisor.text('vm_rootfs_driver') === 'virtio-pmem';
  const cdhMillis = agent.number('cdh_api_timeout_ms', 50_000);
  return [
    'reboot=k panic=1',
    UNITS,
    hypervisor.flag('enable_debug') && 'agent.log_vport=1025',
    hypervisor.text('initrd') === '' && rootParameters(hypervisor, isPmem ? 'pmem0p' : 'vda'),
    // The agent's settings are sorted by name.
    cdhMillis > 0 && `agent.cdh_api_timeout=${Math.floor(cdhMillis / 1000)}`,
    agentNumber(agent, 'container_pipe_size'),
    agent.flag('debug_console_enabled') && DEBUG_CONSOLE,
    agentNumber(agent, 'launch_process_timeout'),
    agent.flag('enable_debug') && 'agent.log=debug',
    agent.flag('enable_tracing') && 'agent.trace=true',
    agent.flag('visible_cdi_devices') && 'agent.visible_cdi_devices=true',
    ...ownParameters(hypervisor),
    selinux(hypervisor),
    ...extensions(hypervisor),
    hypervisor.flag('enable_iommu') && IOMMU,
    'console=hvc0',
  ];
}

function selinux(hypervisor: Table): string {
  return hypervisor.flag('disable_guest_selinux') ? 'selinux=0' : 'selinux=1';
}

function agentNumber(agent: Table, key: string): string | false {
  return agent.number(key) > 0 && `agent.${key}=${agent.number(key)}`;
}

/** Both runtimes write `name=` without its equals sign. */
function ownParameters(hypervisor: Table): Parts {
  return splitParameters(hypervisor.text('kernel_params')).map(withoutEmptyValue);
}

function extensions(hypervisor: Table): Parts {
  return hypervisor
    .tables('guest_extension_images')
    .map(
      (image) =>
        `kata.extension.${image.text('name')}.verity_params=${image.text('verity_params')}`,
    )
    .map(withoutEmptyValue);
}

function withoutEmptyValue(parameter: string): string {
  return parameter.replace(/^([^=]+)=$/, '$1');
}

function rootParameters(hypervisor: Table, disk: 'vda' | 'pmem0p'): string {
  const type = hypervisor.text('rootfs_type') || 'ext4';
  const flags = ROOT_FLAGS.get(type);
  if (flags === undefined) throw invalidKata('rootfs_type', 'ext4, xfs or erofs', type);
  const rest = `rootflags=${flags} rootfstype=${type}`;
  const text = hypervisor.text('kernel_verity_params');
  if (text.trim() === '') return `root=/dev/${disk}1 ${rest}`;
  const given = new Map(
    text.split(',').map((pair) => pair.trim().split('=', 2) as [string, string]),
  );
  const value = (name: string, pattern: RegExp): string => {
    const found = given.get(name) ?? '';
    if (pattern.test(found)) return found;
    throw invalidKata('kernel_verity_params', `a valid ${name}`, found.slice(0, 80) || 'none');
  };
  const number = (name: string): number => Number(value(name, /^[1-9]\d{0,9}$/));
  const [blocks, blockBytes] = [number('data_blocks'), number('data_block_size')];
  const table = [
    `dm-verity,,,ro,0 ${Math.floor(blockBytes / 512) * blocks} verity 1`,
    `/dev/${disk}1 /dev/${disk}2`,
    `${blockBytes} ${number('hash_block_size')} ${blocks} 0 sha256`,
    value('root_hash', /^[\da-f]{64}$/i),
    value('salt', /^(?:[\da-f]+|-)$/i),
  ];
  return `dm-mod.create="${table.join(' ')}" root=/dev/dm-0 ${rest}`;
}
