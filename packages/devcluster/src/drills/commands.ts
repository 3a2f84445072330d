/** Defines `witan drill`: attacks by a host on a temporary development cluster. */
import { command, group, type Definition } from '@witan/cli/define';
import { VERIFY_CODES } from '@witan/cli/exit-codes';
import { describeDrill, DRILL_NAMES } from './report.ts';

export const DRILL_COMMANDS: readonly Definition[] = [
  group('drill', 'simulate attacks by a malicious host on a temporary cluster'),
  ...DRILL_NAMES.map((name) =>
    command(`drill ${name}`, {
      description: describeDrill(name),
      flags: {
        '--directory <dir>': 'directory for the files, which are kept (default: temporary)',
      },
      example: `witan drill ${name} --json`,
      exitCodes: VERIFY_CODES,
      run: async (...args) => (await import('./drill.ts')).drillCommand(...args, name),
    }),
  ),
];
