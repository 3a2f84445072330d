/** The command `witan quickstart` and its options, for commander. */
import { Option, type Command } from 'commander';
import { finish, type JsonOption, type RunCommand } from '@witan/cli/options';
import { QUICKSTART_DIRECTORY, TEE_CHOICES } from '../defaults.ts';
import type { QuickstartCommandOptions } from './show.ts';

/** Adds the command `quickstart`. */
export function addQuickstart(program: Command, run: RunCommand): void {
  const kinds = new Option('--tee <kind>', 'simulated TEE').choices(TEE_CHOICES).default('snp');
  const command = program
    .command('quickstart')
    .description('run a complete local demo deployment on a simulated TEE')
    .addOption(kinds)
    .option('--keep', 'leave the cluster running and print how to use it')
    .option('--directory <dir>', 'output directory, which is emptied first', QUICKSTART_DIRECTORY);
  finish(command, 'witan quickstart --json').action(
    (options: QuickstartCommandOptions & JsonOption) =>
      run(options, async (context) => (await import('./show.ts')).showQuickstart(context, options)),
  );
}
