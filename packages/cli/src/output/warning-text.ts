/** Error codes mark a command that has failed, so its warnings do not have them. */
import { CodedError, describeError } from '@witan/core';

/** The messages and fields of an error and its causes, for a command that continues. */
export function warningText(error: unknown): string {
  let text = describeError(error);
  for (let one = error; one instanceof CodedError; one = one.cause)
    text = text.replace(`${String(one.code)}: `, '');
  return text;
}
