/** Accepts the earlier spellings of flags. Help and completion show only the current one. */
import { Option, type Command } from 'commander';

/**
 * The current spelling of each alias. A command's own flag takes precedence: where shares are
 * decrypted, `--key` decrypts and `--owner-key` signs.
 */
const ALIASES: Readonly<Record<string, string>> = {
  '--key': '--owner-key',
  '--slots': '--replicas',
};

/** A hidden option that stores its value in the place of another. */
export class FlagAlias extends Option {
  readonly #target: Option;

  constructor(alias: string, target: Option) {
    super(target.flags.replace(/^.*--[\w-]+/, alias), target.description);
    this.#target = target;
    if (target.parseArg !== undefined) this.argParser(target.parseArg.bind(target));
    this.hideHelp();
  }

  override attributeName(): string {
    return this.#target.attributeName();
  }
}

/** Adds the aliases to a command and its subcommands. Call this after all have been added. */
export function addFlagAliases(command: Command): void {
  const find = (flag: string): Option | undefined =>
    command.options.find(({ long }) => long === flag);
  for (const [alias, flag] of Object.entries(ALIASES)) {
    const target = find(flag);
    if (target && !find(alias)) command.addOption(new FlagAlias(alias, target));
  }
  for (const nested of command.commands) addFlagAliases(nested);
}
