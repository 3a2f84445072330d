/** The commands that run on simulated hardware, which `witan` adds to those of the CLI package. */
import type { Definition } from '@witan/cli/define';
import { DEV_COMMANDS } from './dev/commands.ts';
import { DRILL_COMMANDS } from './drills/commands.ts';
import { QUICKSTART_COMMANDS } from './quickstart/command.ts';

export const extraCommands: readonly Definition[] = [
  ...QUICKSTART_COMMANDS,
  ...DEV_COMMANDS,
  ...DRILL_COMMANDS,
];
