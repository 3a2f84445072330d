/** Groups the commands in `witan --help` by task, with the everyday ones first. */
import type { Command } from 'commander';

/** The names of the commands under each heading, in the order of the help. */
export const COMMAND_GROUPS: ReadonlyMap<string, readonly string[]> = new Map([
  ['Everyday commands', ['install', 'helm', 'deploy', 'doctor', 'verify']],
  [
    'Manage applications',
    [
      'application',
      'logs',
      'connect',
      'rollback',
      'calls',
      'secret',
      'certificate',
      'volume',
      'purge',
    ],
  ],
  [
    'Generate and approve manifests',
    ['generate', 'post-render', 'policy', 'set', 'approve', 'approvals', 'owner'],
  ],
  [
    'Inspect a cluster',
    [
      'status',
      'dashboard',
      'manifest',
      'history',
      'audit',
      'receipt',
      'root-ca',
      'jwks',
      'revocations',
    ],
  ],
  ['Operate the Coordinators', ['check', 'upgrade', 'scale', 'cluster', 'rotate']],
  ['Back up and recover', ['backup', 'recover', 'share', 'floor']],
  ['Work with attestation evidence', ['evidence', 'endorsements']],
  ['Try Witan on a simulated TEE', ['quickstart', 'dev', 'drill']],
  ['Settings and help', ['context', 'completion', 'version', 'help']],
]);

const NAMES = [...COMMAND_GROUPS.values()].flat();

/** Call this after all commands have been added. */
export function groupCommands(program: Command): void {
  const usual = program.createHelp();
  const rank = (command: Command): number => NAMES.indexOf(command.name());
  program.configureHelp({
    visibleCommands: (command) =>
      usual.visibleCommands(command).toSorted((a, b) => rank(a) - rank(b)),
    // Commander would order the groups by the registration of their commands.
    groupItems: (_all, visible, groupOf) => Map.groupBy(visible, groupOf),
  });
  program.commandsGroup('Settings and help:').helpCommand(true);
  for (const [heading, names] of COMMAND_GROUPS) {
    for (const command of program.commands) {
      if (names.includes(command.name())) command.helpGroup(`${heading}:`);
    }
  }
}
