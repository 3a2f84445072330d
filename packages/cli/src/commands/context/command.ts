/** Defines `witan context`. */
import { VERIFY_CODES } from '../../exit-codes.ts';
import { command, group, repeatable, required, type Definition } from '../define.ts';
import { CLUSTER, CONFIG_DIR } from '../flags.ts';

export const CONTEXT_COMMANDS: readonly Definition[] = [
  group('context', 'manage contexts, which are named clusters'),
  command('context list', {
    description: 'list contexts',
    flags: CONFIG_DIR,
    isDefault: true,
    example: 'witan context',
    run: async (...args) => (await import('./context.ts')).contextList(...args),
  }),
  command('context use <name>', {
    description: 'set the current context',
    flags: CONFIG_DIR,
    example: 'witan context use shop',
    run: async (...args) => (await import('./context.ts')).contextUse(...args),
  }),
  command('context set <name>', {
    description: 'create or update a context',
    flags: {
      '--endpoint <host:port>': repeatable('Coordinator, or kubernetes:NAMESPACE'),
      '--cluster <id>': 'ID of the cluster',
      '--kube-context <name>':
        'kubeconfig context for kubernetes: endpoints (default: the current one)',
      ...CONFIG_DIR,
    },
    example: 'witan context set shop --endpoint kubernetes:shop',
    run: async (...args) => (await import('./context.ts')).contextSet(...args),
  }),
  command('context export', {
    description: 'write the public file from which another machine trusts the cluster',
    flags: { '--out <file>': required('cluster file to write'), ...CLUSTER },
    example: 'witan context export --out witan-cluster.json',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./transfer.ts')).contextExport(...args),
  }),
  command('context import <file>', {
    description: 'attest and pin the cluster of a cluster file, and make it the current context',
    flags: {
      '--endpoint <host:port>': repeatable(
        'Coordinator, or kubernetes:NAMESPACE (default: as in the file)',
      ),
      ...CONFIG_DIR,
      '--timeout <seconds>': { help: 'timeout in seconds', default: '30' },
    },
    example: 'witan context import witan-cluster.json',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./transfer.ts')).contextImport(...args),
  }),
  command('context remove <name>', {
    description: 'remove a context; the cluster is not affected',
    flags: CONFIG_DIR,
    example: 'witan context remove shop',
    run: async (...args) => (await import('./context.ts')).contextRemove(...args),
  }),
];
