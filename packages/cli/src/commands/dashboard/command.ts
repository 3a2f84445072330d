/** Defines `witan dashboard`. */
import { VERIFY_CODES } from '../../exit-codes.ts';
import { command, type Definition } from '../define.ts';
import { CLUSTER, DENIED_CALLS, INITDATA, MANIFEST, PODS } from '../flags.ts';

export const DASHBOARD_COMMANDS: readonly Definition[] = [
  command('dashboard', {
    description: 'serve a live dashboard on localhost',
    flags: {
      ...MANIFEST,
      ...INITDATA,
      ...PODS,
      ...DENIED_CALLS,
      '--port <port>': { help: 'port on 127.0.0.1; 0 for any free port', default: '7071' },
      ...CLUSTER,
    },
    example: 'witan dashboard --endpoint kubernetes:shop',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./serve.ts')).dashboard(...args),
  }),
];
