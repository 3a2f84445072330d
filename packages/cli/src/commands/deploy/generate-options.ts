/** Gives `witan deploy` and `witan helm` the options of `witan generate`. */
import { Option, type Command } from 'commander';
import type { GenerateOptions } from '../generate/generate.ts';

/** Options of `generate`, without those for its input. */
export type GenerateSettings = Omit<GenerateOptions, 'file'>;

/** Reads the options of `generate` from the command line and from `--config`. */
export type ReadSettings = () => Promise<GenerateSettings>;

/**
 * Adds every option of `generate` that the command neither defines itself nor excludes.
 *
 * @param excluded long names; a short name removes only that spelling
 */
export function inheritOptions(
  command: Command,
  program: Command,
  excluded: readonly string[],
): ReadSettings {
  const inherited = program.commands.find((one) => one.name() === 'generate')?.options ?? [];
  for (const option of inherited) {
    if (excluded.includes(option.long ?? '')) continue;
    if (command.options.some(({ long }) => long === option.long)) continue;
    const isShortTaken = excluded.includes(option.short ?? '');
    const flags = option.flags.replace(/^-\w, /, '');
    command.addOption(isShortTaken ? new Option(flags, option.description) : option);
  }
  return async () => {
    const { withConfigFile } = await import('../generate/config-file.ts');
    const source = {
      options: inherited,
      getOptionValueSource: (key: string) => command.getOptionValueSource(key),
    };
    return await withConfigFile(source, { file: [], ...command.opts<GenerateSettings>() });
  };
}
