/** Defines `witan context`. */
import { command, group, repeatable, type Definition } from '../define.ts';
import { CONFIG_DIR } from '../flags.ts';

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
  command('context remove <name>', {
    description: 'remove a context; the cluster is not affected',
    flags: CONFIG_DIR,
    example: 'witan context remove shop',
    run: async (...args) => (await import('./context.ts')).contextRemove(...args),
  }),
];
