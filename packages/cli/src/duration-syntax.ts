/** Lets flags with a unit of time take a duration. */
import { durationSeconds } from '@witan/core/duration';

/**
 * For a flag whose value is `<seconds>`, `<hours>` or `<days>`, a parser that converts a duration
 * to that unit. Other text is left for the command to check.
 */
export function durationParserOf(syntax: string): ((text: string) => string) | undefined {
  const unit = durationSeconds(`1${/<(seconds|hours|days)>$/.exec(syntax)?.[1]?.[0] ?? ''}`);
  if (unit === undefined) return undefined;
  return (text) => {
    const seconds = durationSeconds(text);
    return seconds === undefined ? text : String(Math.ceil(seconds) / unit);
  };
}
