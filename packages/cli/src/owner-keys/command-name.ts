/** Tells `exec:COMMAND` from a key file, and names it without its arguments. */
import { lstatSync } from 'node:fs';

/** What a signing command starts with. */
export const COMMAND_PREFIX = 'exec:';

/** A file of that name wins, even a dangling link, so that a shell pattern never runs a name. */
export function isSigningCommand(source: string): boolean {
  if (!source.startsWith(COMMAND_PREFIX)) return false;
  try {
    lstatSync(source);
    return false;
  } catch {
    return true;
  }
}

/** A key as output may show it. The arguments of a command can contain a credential. */
export function keyName(source: string): string {
  if (!isSigningCommand(source)) return source;
  const [name] = /^exec:[\w./\\-]+(?=\s|$)/.exec(source) ?? [];
  if (name === undefined) return `${COMMAND_PREFIX}…`;
  return name === source ? name : `${name} …`;
}

/** For a text that quotes the command line, such as an error of its parser. */
export function withoutCommands(text: string, argv: readonly string[]): string {
  return argv
    .map((word) => word.replace(/^--[\w-]+=/, ''))
    .filter(isSigningCommand)
    .toSorted((a, b) => b.length - a.length)
    .reduce((rest, source) => rest.replaceAll(source, keyName(source)), text);
}
