/** Defines `witan quickstart`. */
import { VERIFY_CODES } from '@witan/cli/exit-codes';
import { command, type Definition } from '@witan/cli/define';
import { QUICKSTART_DIRECTORY, TEE_CHOICES } from '../defaults.ts';

export const QUICKSTART_COMMANDS: readonly Definition[] = [
  command('quickstart', {
    description: 'run a complete local demo deployment on a simulated TEE',
    flags: {
      '--tee <kind>': { help: 'simulated TEE', choices: TEE_CHOICES, default: 'snp' },
      '--keep': 'leave the cluster running and print how to use it',
      '--directory <dir>': {
        help: 'output directory, which is emptied first',
        default: QUICKSTART_DIRECTORY,
      },
    },
    example: 'witan quickstart --json',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./show.ts')).showQuickstart(...args),
  }),
];
