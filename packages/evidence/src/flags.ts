/** Parses the flags and environment variables of a TEE program, and those of its endorsements. */
import { parseArgs } from 'node:util';
import { textList, type ErrorFields } from '@witan/core';
import { EndorsementsError } from './endorsements/errors.ts';
import {
  ENDORSEMENT_OPTIONS,
  endorsementSettings,
  type EndorsementSettings,
} from './endorsements/settings.ts';

interface Flag {
  readonly type: 'string' | 'boolean';
  readonly multiple?: true;
  /** The environment variable that applies without the flag. A list in it is comma separated. */
  readonly variable?: string;
}

/** The settings that were given, by the names of their flags. */
export type FlagValues<Flags> = {
  readonly [Name in keyof Flags]?: Flags[Name] extends { multiple: true }
    ? readonly string[]
    : Flags[Name] extends { type: 'string' }
      ? string
      : boolean;
} & { readonly endorsements: EndorsementSettings };

/**
 * @param refuse makes the program's error, with a cause for bad syntax and fields for a bad value
 * @returns undefined for `--help`
 */
export function parseFlags<Flags extends Readonly<Record<string, Flag>>>(
  flags: Flags,
  argv: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
  refuse: (details: { cause: unknown } | { fields: ErrorFields }) => Error,
): FlagValues<Flags> | undefined {
  try {
    const options = { ...flags, ...ENDORSEMENT_OPTIONS, help: { type: 'boolean' } } as const;
    const values: Record<string, unknown> = parseArgs({ args: [...argv], options }).values;
    if (values['help'] === true) return undefined;
    for (const [name, { type, multiple, variable }] of Object.entries(flags)) {
      const text = variable && env[variable];
      if (text === undefined) continue;
      values[name] ??= type === 'boolean' ? text === 'true' : multiple ? textList(text) : text;
    }
    return { ...values, endorsements: endorsementSettings(values, env) } as FlagValues<Flags>;
  } catch (cause) {
    throw refuse(cause instanceof EndorsementsError ? { fields: cause.fields } : { cause });
  }
}
