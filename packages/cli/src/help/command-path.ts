/** Names a command in tables. */
import type { Command } from 'commander';

/** A command's words after `witan`, such as `cluster can-stop`. */
export function pathOf(command: Command): string {
  const { parent } = command;
  return parent?.parent ? `${pathOf(parent)} ${command.name()}` : command.name();
}
