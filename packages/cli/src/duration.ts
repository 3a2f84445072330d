/** Durations on the command line. */
import { wrongOption } from './errors.ts';

const UNIT_SECONDS: Readonly<Record<string, number>> = { h: 3600, m: 60, s: 1, ms: 0.001 };

/** Reads a duration as Helm does, or a number of seconds. @throws CliError CLI_USAGE */
export function secondsIn(text: string, option: string = '--timeout'): number {
  const duration = /^\d+$/.test(text) ? `${text}s` : text;
  const parts = [...duration.matchAll(/(\d{1,9}(?:\.\d*)?|\.\d+)(ms|[hms])/gy)];
  const seconds = parts.reduce(
    (sum, [, count, unit = '']) => sum + Number(count) * (UNIT_SECONDS[unit] ?? 0),
    0,
  );
  if (text !== '' && parts.map(([all]) => all).join('') === duration) return Math.ceil(seconds);
  throw wrongOption({ option, expected: 'a duration such as 5m or 90s', found: text });
}
