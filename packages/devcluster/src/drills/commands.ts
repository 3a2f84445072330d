/** `witan drill …`: attacks by a host, for real, on a development cluster that they start. */
import type { Command } from 'commander';
import { finish, type JsonOption, type RunCommand } from '@witan/cli/options';
import type { DrillCommandOptions } from './drill.ts';
import { describeDrill, DRILL_NAMES } from './report.ts';

/** Adds the group `drill`. */
export function addDrillCommands(program: Command, run: RunCommand): void {
  const drill = program
    .command('drill')
    .description('simulate attacks by a malicious host on a temporary cluster');
  for (const name of DRILL_NAMES) {
    finish(
      drill
        .command(name)
        .description(describeDrill(name))
        .option(
          '--directory <dir>',
          'directory for the files, which are kept (default: temporary)',
        ),
      `witan drill ${name} --json`,
    ).action((options: DrillCommandOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./drill.ts')).drillCommand(context, options, name),
      ),
    );
  }
}
