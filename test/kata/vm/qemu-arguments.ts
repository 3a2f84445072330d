/** Turns the arguments with which Kata starts a confidential VM into those of an emulated one. */

/** What Kata asked for. */
export interface Launch {
  /** The kernel command line. */
  readonly commandLine: string;
  /** The vsock address at which the shim expects the agent. */
  readonly contextId: string;
  readonly tee: 'snp' | 'tdx';
  /** The first 32 bytes of HOSTDATA or MRCONFIGID, in hexadecimal. Empty without initdata. */
  readonly hostData: string;
}

/** The files of the emulated VM. */
export interface Emulation {
  readonly kernel: string;
  readonly initramfs: string;
  readonly layers: string;
  /** Gets `console`, `policy.jsonl` and the agent's `serial.sock`. */
  readonly directory: string;
  /** Kernel parameters that go before Kata's. */
  readonly parameters: readonly string[];
}

const VSOCK = /^vhost-vsock-pci,.*\bguest-cid=(\d+)/;
const TEE = /\bconfidential-guest-support=(snp|tdx)\b/;
const TEE_OBJECT = /\b(?:sev-snp|tdx)-guest\b/;
const HOST_DATA = /(?:\bhost-data=|"mrconfigid":")([\w+/=]+)/;
const HARDWARE_ONLY = /^(?:accel|kernel_irqchip|confidential-guest-support)=/;
/** Newer models have vector instructions that are slower to emulate than to do without. */
const PROCESSOR = 'Westmere';

/** Reads the launch from QEMU's arguments. */
export function launchOf(args: readonly string[]): Launch {
  const find = (pattern: RegExp): string | undefined =>
    args.map((one) => pattern.exec(one)?.[1]).find(Boolean);
  const [tee, contextId] = [find(TEE), find(VSOCK)];
  const commandLine = args[args.indexOf('-append') + 1];
  if (tee === undefined || contextId === undefined || commandLine === undefined) {
    throw new Error(`expected a confidential VM with vsock, found: ${args.join(' ')}`);
  }
  const hostData = Buffer.from(find(HOST_DATA) ?? '', 'base64').toString('hex', 0, 32);
  return { commandLine, contextId, tee: tee === 'tdx' ? 'tdx' : 'snp', hostData };
}

/** The replacement of one option, or undefined to keep it. */
function replace(option: string, value: string, own: Emulation): readonly string[] | undefined {
  if (option === '-bios' || (option === '-object' && TEE_OBJECT.test(value))) return [];
  if (option === '-cpu') return [option, PROCESSOR];
  if (option === '-kernel') return [option, own.kernel, '-initrd', own.initramfs];
  if (option === '-append') return [option, [...own.parameters, value].join(' ')];
  if (option === '-machine') {
    const kept = value.split(',').filter((part) => !HARDWARE_ONLY.test(part));
    return [option, [...kept, 'accel=tcg'].join(',')];
  }
  if (option === '-chardev' && value.includes('id=charconsole0')) {
    return [option, `file,id=charconsole0,path=${own.directory}/console`];
  }
  // In the same PCI slot, so that the addresses of the other devices stay.
  if (option === '-device' && VSOCK.test(value)) return [option, 'virtio-serial-pci,id=ports'];
  return undefined;
}

/** Disks, network devices, memory and the monitor stay as Kata has set them up. */
export function emulatedArguments(args: readonly string[], own: Emulation): readonly string[] {
  const result: string[] = [];
  for (let at = 0; at < args.length; at += 1) {
    const [option = '', value = ''] = args.slice(at);
    const replacement = replace(option, value, own);
    result.push(...(replacement ?? [option]));
    if (replacement !== undefined) at += 1;
  }
  const added = [
    ['-chardev', `socket,id=agent,path=${own.directory}/serial.sock,server=on,wait=off`],
    ['-device', 'virtserialport,bus=ports.0,nr=5,chardev=agent'],
    ['-chardev', `file,id=policy,path=${own.directory}/policy.jsonl`],
    ['-device', 'virtserialport,bus=ports.0,nr=6,chardev=policy'],
    ['-drive', `if=none,id=layers,format=raw,readonly=on,file=${own.layers}`],
    ['-device', 'virtio-blk-pci,drive=layers,serial=layers,bus=pcie.0,addr=0x1e'],
  ];
  return [...result, ...added.flat()];
}
