/** Defines `witan connect`. */
import { VERIFY_CODES } from '../../exit-codes.ts';
import { command, repeatable, type Definition } from '../define.ts';
import { ALLOW_SHARED, CLUSTER } from '../flags.ts';

export const CONNECT_COMMANDS: readonly Definition[] = [
  command('connect <target>', {
    description: 'forward a local port to WORKLOAD:PORT of a verified application',
    flags: {
      '--manifest <file>': repeatable(
        'application file or manifest with a version that you accept',
      ),
      '--follow-owners': 'accept and print every change that owners or deployers approve',
      ...ALLOW_SHARED,
      '--key <file>': 'private key for a PORT/clients ingress (default: the key of the context)',
      '--via <address>': 'HOST:PORT, or kubernetes:HOST:PORT in the cluster (default: its Service)',
      '--listen <address>': {
        help: 'PORT, a loopback HOST:PORT, or unix:PATH; 0 for any free port',
        default: '0',
      },
      ...CLUSTER,
    },
    example: 'witan connect llm:8000 --manifest llm.json --via llm.example.com:443 --listen 8080',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./connect.ts')).connect(...args),
  }),
];
