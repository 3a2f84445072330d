/** Durations on the command line. */
import { durationSeconds } from '@witan/core';
import { wrongOption } from './errors.ts';

/** Reads a duration, or a number of seconds. @throws CliError CLI_USAGE */
export function secondsIn(text: string, option: string = '--timeout'): number {
  const seconds = durationSeconds(/^\d+$/.test(text) ? `${text}s` : text);
  if (seconds !== undefined) return Math.ceil(seconds);
  throw wrongOption({ option, expected: 'a duration such as 5m or 90s', found: text });
}
