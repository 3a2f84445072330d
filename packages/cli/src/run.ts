/** The command line as a function: arguments in, exit code out. */
import type { Readable } from 'node:stream';
import { CommanderError, createProgram, type ExtraCommands } from './program.ts';
import type { RunCommand } from './options.ts';
import { addCompletion } from './commands/completion/add-completion.ts';
import { addApplications } from './commands/applications/add-applications.ts';
import { addCalls } from './commands/calls/add-calls.ts';
import { addAudit } from './commands/audit/audit-group.ts';
import { addApprovals } from './commands/approve/approve-group.ts';
import { addContext } from './commands/context/context-group.ts';
import { addCluster } from './commands/cluster/cluster-group.ts';
import { addEndorsements } from './commands/endorsements/endorsements-group.ts';
import { addPolicy } from './commands/policy/policy-group.ts';
import { addBackup } from './commands/backup/add-backup.ts';
import { addFloor } from './commands/floor/floor-group.ts';
import { addJwks } from './commands/jwks/jwks-command.ts';
import { addRotate } from './commands/rotate/rotate-group.ts';
import { addShare } from './commands/share/share-group.ts';
import { addSecret } from './commands/secret/secret-group.ts';
import { addVolume } from './commands/volume/volume-group.ts';
import { addEvidence } from './commands/evidence/add-evidence.ts';
import type { ProviderOf } from './commands/evidence/collect.ts';
import { addDeploy } from './commands/deploy/add-deploy.ts';
import { addHelm } from './commands/helm/add-helm.ts';
import { groupCommands } from './help/command-groups.ts';
import { addFlagAliases } from './help/flag-aliases.ts';
import { addInstall } from './commands/install/add-install.ts';
import { addRecover } from './commands/recovery/add-recover.ts';
import { EXIT_OK, EXIT_USAGE } from './exit-codes.ts';
import type { Command } from 'commander';
import { addUpgrade } from './commands/upgrade/add-upgrade.ts';
import type { SimulatedTee } from './simulated-tee.ts';

/** Options for running the CLI. */
export interface RunOptions {
  /** Arguments after the program name. */
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly stdout: (text: string) => void;
  readonly stderr: (text: string) => void;
  /** Read for a file named `-`. Default: that of the process. */
  readonly stdin?: Readable;
  /** Writes a file named `-`. Default: `stdout`, which is right only for text. */
  readonly stdoutBytes?: (bytes: Uint8Array) => void;
  /** Whether standard output is a terminal. Default false. */
  readonly isOutputTerminal?: boolean;
  /** Adds commands that only development has. */
  readonly extraCommands?: ExtraCommands;
  /** Where `evidence collect` has evidence from. Default: this machine. */
  readonly evidenceProvider?: ProviderOf;
  /** Makes keys and reference values for `install --simulated`. */
  readonly simulatedTee?: SimulatedTee;
  /** Returns the git commit that `witan version` prints. */
  readonly commit?: () => string;
  /** Cancels the running command. */
  readonly signal?: AbortSignal;
  /** See `CommandContext`. */
  readonly askSecret?: (question: string) => Promise<string>;
  /** Asks a question on the terminal; absent if there is none. */
  readonly ask?: (question: string) => Promise<string>;
  /** Whether standard error is a terminal that shows colours. Default false. */
  readonly colours?: boolean;
}

/** Runs one command; never rejects. @returns the exit code */
export async function run(options: RunOptions): Promise<number> {
  const { argv, stdout, stderr } = options;
  let code = EXIT_OK;
  let kind = 'Error';
  let parsed: Command | undefined;
  const runCommand: RunCommand = async (given, body) => {
    const { perform } = await import('./perform.ts');
    code = await perform(body, given, { ...options, kind, command: parsed });
  };
  const program = createProgram(runCommand, options.commit);
  addEvidence(program, runCommand, { provider: options.evidenceProvider });
  addApplications(program, runCommand);
  addCalls(program, runCommand);
  addAudit(program, runCommand);
  addApprovals(program, runCommand);
  addCluster(program, runCommand);
  addContext(program, runCommand);
  addPolicy(program, runCommand);
  addFloor(program, runCommand);
  addRotate(program, runCommand);
  addJwks(program, runCommand);
  addShare(program, runCommand);
  addSecret(program, runCommand);
  addVolume(program, runCommand);
  addRecover(program, runCommand);
  addBackup(program, runCommand, options.simulatedTee);
  addEndorsements(program, runCommand);
  addInstall(program, runCommand, options.simulatedTee);
  addHelm(program, runCommand);
  // There, --version names the version of a chart.
  if (argv[0] === 'helm') program.enablePositionalOptions();
  addDeploy(program, runCommand);
  addUpgrade(program, runCommand, options.simulatedTee);
  addCompletion(program, runCommand);
  options.extraCommands?.(program, runCommand);
  groupCommands(program);
  addFlagAliases(program);
  program.hook('preAction', (_, command) => {
    kind = kindOf(command);
    parsed = command;
  });
  speakThrough(program, stdout, stderr);
  try {
    await program.parseAsync([...argv], { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    return error.exitCode === 0 ? EXIT_OK : EXIT_USAGE;
  }
  return code;
}

/** `witan cluster can-stop` gives a `ClusterCanStop`. */
function kindOf(command: Command): string {
  const { parent } = command;
  const own = command.name().replaceAll(/(?:^|-)([a-z])/g, (_, letter: string) => {
    return letter.toUpperCase();
  });
  return parent === null || parent.parent === null ? own : kindOf(parent) + own;
}

/** Makes all commands, including nested ones, print here and throw instead of exiting. */
function speakThrough(
  command: Command,
  stdout: (text: string) => void,
  stderr: (text: string) => void,
): void {
  command.exitOverride();
  command.configureOutput({ writeOut: stdout, writeErr: stderr });
  for (const nested of command.commands) speakThrough(nested, stdout, stderr);
}
