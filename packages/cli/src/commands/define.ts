/** How a command is defined. `program.ts` builds the parser, help and completion from these. */
import type { Clock } from '@witan/core';
import { Option, type Command } from 'commander';
import type { CommandContext } from '../context.ts';
import { durationParserOf } from '../duration-syntax.ts';
import type { ExitCode } from '../exit-codes.ts';
import type { SimulatedTee } from '../simulated-tee.ts';
import type { ProviderOf } from '../evidence/collector.ts';

/** A flag that needs more than a help text. */
export interface Flag {
  readonly help: string;
  readonly default?: string;
  readonly choices?: readonly string[];
  readonly isRequired?: boolean;
  readonly isRepeatable?: boolean;
}

/** Flags or their help texts, by syntax such as `-f, --file <path>`. */
export type Flags = Readonly<Record<string, string | Flag>>;

/** What development builds and tests provide or replace. */
export interface Ports {
  /** The clock for evidence and endorsements. Default: that of this machine. */
  readonly clock?: Clock;
  /** Where `evidence collect` gets evidence. Default: this machine. */
  readonly evidenceProvider?: ProviderOf;
  /** Makes keys and reference values for `install --simulated`. */
  readonly simulatedTee?: SimulatedTee;
  /** Returns the git commit that `witan version` prints. */
  readonly commit?: () => string;
}

/** The context of a command, with its parsed command line. */
export type RunContext = CommandContext & { readonly parsed: Command; readonly ports: Ports };

/** The types of the arguments in a syntax such as `cluster remove <slot...>`. */
type ArgumentsOf<Syntax> = Syntax extends `${infer First} ${infer Rest}`
  ? [...ArgumentsOf<First>, ...ArgumentsOf<Rest>]
  : Syntax extends `${string}...${string}`
    ? [readonly string[]]
    : Syntax extends `<${string}>`
      ? [string]
      : Syntax extends `[${string}]`
        ? [string | undefined]
        : [];

/** Everything about a command except its name. */
export interface CommandDetails<Arguments extends readonly unknown[] = never[]> {
  readonly description: string;
  /** In addition to `--output` and `--json`. */
  readonly flags?: Flags;
  /** Printed in the help below the flags. */
  readonly notes?: string;
  readonly example: string;
  /** In addition to 0, 1 and 2. A test compares them with the errors that `run` can reach. */
  readonly exitCodes?: readonly ExitCode[];
  /** Runs if its group is given without a command. */
  readonly isDefault?: boolean;
  readonly isHidden?: boolean;
  readonly allowsExcessArguments?: boolean;
  /** The usage of arguments that stay in `parsed.args` with all unknown flags, as for Helm. */
  readonly passThrough?: string;
  /**
   * Gets the arguments and then the flags, whose type the implementation declares. Import that
   * here, so that help, usage errors and completion stay fast.
   */
  readonly run: (context: RunContext, ...values: [...Arguments, never]) => Promise<unknown> | void;
}

/** A command, or a group that precedes its commands. */
export type Definition = { readonly syntax: string } & (
  CommandDetails | { readonly description: string }
);

/** @param syntax the words after `witan`, such as `cluster can-stop <slot>` */
export function command<Syntax extends string>(
  syntax: Syntax,
  details: CommandDetails<ArgumentsOf<Syntax>>,
): Definition {
  return { syntax, ...details };
}

/** A command that only has subcommands. */
export function group(syntax: string, description: string): Definition {
  return { syntax, description };
}

/** A flag that must be given. */
export function required(flag: string | Flag): Flag {
  return { ...(typeof flag === 'string' ? { help: flag } : flag), isRequired: true };
}

/** A flag whose values are collected in a list, as its help then says. */
export function repeatable(text: string): Flag {
  const [start, rest] = text.split(/ \((?=[^(]*\)$)/);
  return { help: `${start} (repeatable${rest ? `; ${rest}` : ')'}`, isRepeatable: true };
}

/** The parser of repeatable flags. */
export function collect(value: string, before: readonly string[] = []): readonly string[] {
  return [...before, value];
}

/** Converts flags for commander. */
export function optionsOf(flags: Flags): readonly Option[] {
  return Object.entries(flags).map(([syntax, given]) => {
    const flag = typeof given === 'string' ? { help: given } : given;
    const option = new Option(syntax, flag.help).default(flag.default);
    if (flag.choices) option.choices(flag.choices);
    const parseDuration = durationParserOf(syntax);
    if (parseDuration) option.argParser(parseDuration);
    if (flag.isRepeatable) option.argParser(collect);
    return option.makeOptionMandatory(flag.isRequired === true);
  });
}
