/** Defines `witan dev`. */
import { VERIFY_CODES } from '@witan/cli/exit-codes';
import { command, group, required, type Definition, type Flags } from '@witan/cli/define';
import { DIRECTORY } from '../defaults.ts';

const IN_DIRECTORY: Flags = {
  '--directory <dir>': { help: 'data directory of the cluster', default: DIRECTORY },
};

export const DEV_COMMANDS: readonly Definition[] = [
  group('dev', 'run a local development cluster with a simulated TEE'),
  command('dev up', {
    description: 'start a new cluster, or resume a stopped one',
    flags: {
      ...IN_DIRECTORY,
      '--replicas <n>':
        'number of Coordinators: 1, 3, 5 or 7 (default: 3, or the stopped cluster’s)',
      '--tee <kind>':
        'simulated TEE: snp, tdx, mixed, azure, azure-tdx or hybrid (default: snp, or the ' +
        'stopped cluster’s)',
      '--key-broker <port>':
        'serve the key broker on this port at witan-0, and on the next ports at the other slots',
    },
    example: 'witan dev up --directory .witan/dev',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./up.ts')).up(...args),
  }),
  command('dev down', {
    description: 'stop the cluster and remove its files',
    flags: {
      ...IN_DIRECTORY,
      '--keep-files': 'keep the files, so that dev up can resume the cluster',
    },
    example: 'witan dev down',
    run: async (...args) => (await import('./up.ts')).down(...args),
  }),
  command('dev status', {
    description: 'show the cluster’s processes and replicas',
    flags: IN_DIRECTORY,
    example: 'witan dev status --json',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./dev.ts')).status(...args),
  }),
  command('dev kill <slot>', {
    description: 'kill a replica with SIGKILL',
    flags: IN_DIRECTORY,
    example: 'witan dev kill witan-1',
    run: async (context, slot, options) =>
      (await import('./dev.ts')).end(context, options, slot, 'kill', 'SIGKILL'),
  }),
  command('dev stop <slot>', {
    description: 'stop a replica gracefully',
    flags: IN_DIRECTORY,
    example: 'witan dev stop witan-1',
    run: async (context, slot, options) =>
      (await import('./dev.ts')).end(context, options, slot, 'stop', 'SIGTERM'),
  }),
  command('dev start <slot>', {
    description: 'start a replica for a slot',
    flags: { ...IN_DIRECTORY, '--tee <kind>': 'simulated TEE: snp or tdx (default: unchanged)' },
    example: 'witan dev start witan-1',
    exitCodes: VERIFY_CODES,
    run: async (context, slot, options) => (await import('./dev.ts')).start(context, options, slot),
  }),
  command('dev slots <n>', {
    description: 'configure addresses for 1, 3, 5 or 7 slots; does not change the membership',
    flags: IN_DIRECTORY,
    example: 'witan dev slots 5',
    run: async (context, count, options) =>
      (await import('./dev.ts')).resize(context, options, count),
  }),
  group('dev evidence', 'work with simulated attestation evidence'),
  command('dev evidence collect', {
    description: 'collect evidence from a temporary simulated guest',
    flags: {
      ...IN_DIRECTORY,
      '--tee <kind>': { help: 'simulated TEE: snp or tdx', default: 'snp' },
      '--report-data <hex>': 'raw report data, 64 bytes',
      '--nonce <text>': 'nonce to hash into the report data (default: random)',
      '--out <file>': required('output file'),
    },
    example: 'witan dev evidence collect --tee tdx --out evidence.bin',
    run: async (...args) => (await import('./dev.ts')).collect(...args),
  }),
];
