/** Options that several commands share, and what every command has in its help. */
import type { Command } from 'commander';
import type { CommandContext } from './context.ts';
import { wrongOption } from './errors.ts';
import { pathOf } from './help/command-path.ts';
import { exitCodesHelp } from './help/exit-code-help.ts';
import { OUTPUT_FORMATS, type OutputFormat } from './output/output-formats.ts';

/** Makes a command's context from its options, and runs it. */
export type RunCommand = (
  options: JsonOption,
  body: (context: CommandContext) => Promise<void>,
) => Promise<void>;

/** Options that `finish` adds to every command. */
export interface JsonOption {
  readonly json?: boolean;
  readonly output?: string;
  /** Only some commands have it; see `VERBOSE`. */
  readonly verbose?: boolean;
}

/** Gives a command what all commands have: output, exit codes and an example in its help. */
export function finish(command: Command, example: string): Command {
  return command
    .option('-o, --output <format>', `output format: ${OUTPUT_FORMATS.join(', ')}`, 'text')
    .option('--json', 'alias for --output json')
    .addHelpText('after', () => `${exitCodesHelp(pathOf(command))}\n\nExample:\n  ${example}\n`);
}

/** @throws CliError CLI_USAGE */
export function formatOf({ json, output = 'text' }: JsonOption): OutputFormat {
  if (json === true) return 'json';
  const format = OUTPUT_FORMATS.find((one) => one === output);
  if (format !== undefined) return format;
  throw wrongOption({ option: '--output', expected: OUTPUT_FORMATS.join(', '), found: output });
}

/** The manifest whose Coordinators a command trusts, for commands that only read or approve. */
export const MANIFEST = [
  '--manifest <file>',
  'also trust the Coordinators in this manifest; needed on first contact',
] as const;

/** The directory in which the client stores verified state. */
export const CONFIG_DIR = [
  '--config-dir <dir>',
  'configuration directory (default: $WITAN_CONFIG_HOME)',
] as const;

/** Where to find the initdata behind a manifest's digests. */
export const INITDATA: readonly [string, string, typeof list] = [
  '--initdata <dir>',
  'also look for initdata here, such as in an earlier --out of generate (repeatable)',
  list,
];

/** For commands that print the list of protections. */
export const VERBOSE = ['--verbose', 'list every protection, call and warning'] as const;

/** Collects an option that may be given several times. */
export function list(value: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), value];
}

/** Adds the options for approving a slot change or a rotation step. */
export function withOwners(command: Command): Command {
  return command
    .option(
      '--owner-key <file>',
      'private key of an owner who approves the change (repeatable)',
      list,
    )
    .option('--propose', 'submit these approvals now; other owners add theirs later')
    .option('--owner <name>', 'owner who signs with another program; use with --prepare')
    .option('--prepare <file>', 'write the bytes to sign to this file, and a summary to FILE.txt')
    .option('--attach <file>', 'signature of the prepared bytes, as DER, r || s or base64')
    .option(
      '--expires-in <time>',
      'lifetime of the approval, such as 90m, 12h or 7d (default: 1h; 7d if others follow)',
    );
}

/** Adds the options shared by all commands that connect to a cluster. */
export function withCluster(command: Command): Command {
  return command
    .option(
      '--endpoint <host:port>',
      'Coordinator, or kubernetes:NAMESPACE (repeatable; default: $WITAN_ENDPOINTS)',
      list,
    )
    .option('--context <name>', 'context to use (default: the current context)')
    .option(...CONFIG_DIR)
    .option(
      '--endorsements <dir>',
      'cache of AMD and Intel certificates (default: $WITAN_ENDORSEMENTS)',
    )
    .option('--cluster <id>', 'use this verified cluster; "new" accepts one not seen before')
    .option('--timeout <seconds>', 'timeout in seconds', '30');
}
