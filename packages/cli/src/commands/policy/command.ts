/** Defines `witan policy`. */
import { VERIFY_CODES } from '../../exit-codes.ts';
import { command, group, type Definition } from '../define.ts';

export const POLICY_COMMANDS: readonly Definition[] = [
  group('policy', 'explain and test guest policies'),
  command('policy show <pod>', {
    description: 'explain the policy of a pod; POD is YAML or initdata from witan generate',
    flags: { '--pod <name>': 'name of the pod, if the file has several' },
    example: 'witan policy show made/shop.yaml',
    run: async (...args) => (await import('./policy.ts')).policyShow(...args),
  }),
  command('policy check <pod> <request>', {
    description: 'evaluate recorded requests against the policy',
    flags: {
      '--pod <name>': 'name of the pod, if the file has several',
      '--container <name>': 'target container, if the requests do not create it',
    },
    example: 'witan policy check made/initdata/orders.toml request.json',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./policy.ts')).policyCheck(...args),
  }),
];
