/** Defines `witan check`. */
import { command, repeatable, type Definition } from '../define.ts';
import { KATA_GUEST, MINIMUM_TCB } from '../flags.ts';
import { GUEST_NETWORK, PLACEMENT, VENDOR_NETWORK } from '../coordinator-flags.ts';

export const CHECK_COMMANDS: readonly Definition[] = [
  command('check <directory>', {
    description: 'test that the nodes can run Witan on an unpacked Kata release, before installing',
    flags: {
      ...KATA_GUEST,
      ...GUEST_NETWORK,
      ...VENDOR_NETWORK,
      '--node <name>': repeatable('node to test (default: all nodes of the runtime class)'),
      ...PLACEMENT,
      '-n, --namespace <name>': 'existing namespace for the probes (default: a temporary one)',
      '--size <size>': repeatable('also collect evidence of this machine size, such as 3x4096'),
      '--storage-class <name>': 'StorageClass to test (default: the cluster’s)',
      '--no-volume': 'do not test block storage and encrypted volumes',
      '--use-up-volumes':
        'allow test claims to overwrite existing volumes or leave new ones behind',
      ...MINIMUM_TCB,
      '--allow-old-tdx-kernel': 'allow a TDX guest kernel before Linux 6.16',
      '--endorsements <path>': repeatable('file or directory with the vendor’s endorsements'),
      '--trust-root <file>': repeatable('also trust this root for evidence (dangerous)'),
      '--timeout <seconds>': { help: 'timeout of each wait for pods', default: '300' },
      '--out <dir>': { help: 'directory for the report and the evidence', default: 'witan-check' },
    },
    example:
      'witan check kata/ --runtime-class kata-qemu-snp --registry registry.example.com/witan',
    run: async (...args) => (await import('./check.ts')).check(...args),
  }),
];
