/**
 * Defines the commands and options for commander. Implementations are loaded lazily, so that help,
 * usage errors and completion are fast.
 */
import { Command, CommanderError } from 'commander';
import type { ClusterOptions } from './context.ts';
import { addGenerate } from './commands/generate/generate-command.ts';
import type { OwnerCreateOptions } from './commands/owner/owner.ts';
import type { SetOptions } from './commands/manifest/set.ts';
import type { StatusOptions } from './commands/status/status.ts';
import type { VerifyOptions } from './commands/verify/verify.ts';
import type { DashboardOptions } from './commands/dashboard/serve.ts';
import type { DoctorOptions } from './commands/doctor/doctor.ts';
import {
  finish,
  INITDATA,
  type JsonOption,
  list,
  MANIFEST,
  type RunCommand,
  VERBOSE,
  withCluster,
} from './options.ts';
import { VERSION } from './version.ts';

export { CommanderError };

/** Adds commands that only development has; see `RunOptions.extraCommands`. */
export type ExtraCommands = (program: Command, run: RunCommand) => void;

/** Reference values of the Coordinators to trust before there is a manifest. */
const REFERENCE_VALUES = [
  '--reference-values <file>',
  'trust these Coordinators; for use before the first manifest',
] as const;

/** For the commands that compare pods with the manifest. */
const PODS = [
  '--pods',
  'read the pods with kubectl (default: if the endpoint is kubernetes:NAMESPACE)',
] as const;
const NO_PODS = ['--no-pods', 'do not read the pods'] as const;

/** For the commands that show denied calls. */
const CALLS_KEY = [
  '--owner-key <file>',
  'key of an owner, to show denied calls (default: the key of the context)',
] as const;
const NO_CALLS = ['--no-calls', 'do not show denied calls'] as const;

/** The whole command line. `commitOf` is called only to print the version. */
export function createProgram(run: RunCommand, commitOf?: () => string): Command {
  const program = new Command('witan');
  program
    .description('Set up, verify and operate a cluster of Witan Coordinators.')
    .addHelpText('after', '\nRun witan COMMAND --help for its options, exit codes and an example.')
    .option('-V, --version', 'print the version')
    .on('option:version', () => {
      program.configureOutput().writeOut?.(versionLine(commitOf?.()));
      throw new CommanderError(0, 'commander.version', VERSION);
    })
    .showHelpAfterError('(see --help)');
  addOwner(program, run);
  addGenerate(program, run);
  addSet(program, run);
  addReaders(program, run);
  finish(program.command('version').description('print the version'), 'witan version').action(
    (options: { readonly json?: boolean }) =>
      run(options, (context) => {
        const commit = commitOf?.();
        const built = commit === undefined ? {} : { commit };
        context.printer.result<'Version'>(
          { ok: true, version: VERSION, ...built },
          versionLine(commit),
        );
        return Promise.resolve();
      }),
  );
  return program;
}

function versionLine(commit: string | undefined): string {
  return `witan ${VERSION}${commit === undefined ? '' : ` (commit ${commit})`}\n`;
}

function addOwner(program: Command, run: RunCommand): void {
  const owner = program
    .command('owner')
    .description('create keys for owners, who approve changes and hold recovery shares');
  const create = owner
    .command('create')
    .description('create a key pair; existing files are never overwritten')
    .requiredOption('--name <name>', 'name of the owner in manifests')
    .option(
      '--type <type>',
      'p256, p384, rsa3072, rsa4096, or ed25519 (cannot hold a recovery share)',
      'p256',
    )
    .option('--out <dir>', 'directory for the private and the public key', '.');
  finish(create, 'witan owner create --name alice --out keys').action(
    (options: OwnerCreateOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./commands/owner/owner.ts')).ownerCreate(context, options),
      ),
  );
}

function addSet(program: Command, run: RunCommand): void {
  const command = withCluster(
    program
      .command('set')
      .description('set the first manifest, update one application, or replace the manifest')
      .requiredOption('--manifest <file>', 'the manifest or application file to set')
      .option('--application <name>', 'fail unless the file was generated for this application')
      .option('--owner-key <file>', 'private key of an owner who approves it (repeatable)', list)
      .option('--approval <file>', 'approval file from witan approve --out (repeatable)', list)
      .option(...INITDATA)
      .option(...VERBOSE)
      .option('--previous <hash>', 'fail unless the latest transition has this hash')
      .option('--propose', 'submit these approvals now; other owners add theirs later')
      .option('-y, --yes', 'do not ask on a terminal before removing workloads')
      .option('--allow-no-updates', 'accept a manifest that can never be updated')
      .option('--dry-run', 'run every check and show the change, but make none; needs no keys')
      .option(
        '--shares <dir>',
        'where to write new recovery shares (default: below the configuration directory)',
      ),
  );
  const example =
    'witan set --manifest manifest.json --owner-key alice.key.pem --endpoint witan-0:7070';
  finish(command, example).action((options: SetOptions & JsonOption) =>
    run(options, async (context) =>
      (await import('./commands/manifest/set.ts')).set(context, options),
    ),
  );
}

function addReaders(program: Command, run: RunCommand): void {
  const expected = [
    '--manifest <file>',
    'the expected active manifest, or application file',
  ] as const;
  const verifyCommand = withCluster(
    program
      .command('verify')
      .description('attest the replicas and check the manifest, the history and the audit log')
      .option(...expected)
      .option(...INITDATA)
      .option('--strict', 'exit with code 3 if a protection is missing')
      .option(
        '--verbose',
        'list every protection, and the audit log entries since the last verification',
      )
      .option('--report <file>', 'also write an HTML report')
      .option(...PODS)
      .option(...NO_PODS),
  );
  finish(verifyCommand, 'witan verify --manifest manifest.json --endpoint witan-0:7070').action(
    (options: VerifyOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./commands/verify/verify.ts')).verify(context, options),
      ),
  );
  const statusCommand = withCluster(
    program
      .command('status')
      .description('show the status of each replica')
      .option(...expected)
      .option(...REFERENCE_VALUES)
      .option('--watch', 'watch for changes until interrupted'),
  );
  finish(statusCommand, 'witan status --endpoint witan-0:7070,witan-1:7070').action(
    (options: StatusOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./commands/status/status.ts')).status(context, options),
      ),
  );
  addDoctor(program, run);
  addDashboard(program, run);
  const historyCommand = withCluster(
    program
      .command('history')
      .description('verify and list every manifest generation, who approved it, and every recovery')
      .option(...expected),
  );
  finish(historyCommand, 'witan history --endpoint witan-0:7070 --json').action(
    (options: ClusterOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./commands/manifest/history.ts')).history(context, options),
      ),
  );
  const manifestCommand = withCluster(
    program
      .command('manifest')
      .description('print the active manifest, or that of an earlier generation')
      .option('--generation <n>', 'print this generation, verified against the history')
      .option(...expected),
  );
  finish(manifestCommand, 'witan manifest --endpoint witan-0:7070 > manifest-in-force.json').action(
    (options: ClusterOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./commands/manifest/manifest.ts')).manifest(context, options),
      ),
  );
}

function addDoctor(program: Command, run: RunCommand): void {
  const command = withCluster(
    program
      .command('doctor')
      .description('diagnose the cluster, and explain refused and unprotected pods')
      .option(...MANIFEST)
      .option(...INITDATA)
      .option(...PODS)
      .option(...NO_PODS)
      .option(...CALLS_KEY)
      .option(...NO_CALLS)
      .option(...REFERENCE_VALUES),
  );
  finish(command, 'witan doctor --endpoint witan-0:7070,witan-1:7070').action(
    (options: DoctorOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./commands/doctor/doctor.ts')).doctor(context, options),
      ),
  );
}

function addDashboard(program: Command, run: RunCommand): void {
  const command = withCluster(
    program
      .command('dashboard')
      .description('serve a live dashboard on localhost')
      .option(...MANIFEST)
      .option(...INITDATA)
      .option(...PODS)
      .option(...NO_PODS)
      .option(...CALLS_KEY)
      .option(...NO_CALLS)
      .option('--port <port>', 'port on 127.0.0.1; 0 for any free port', '7071'),
  );
  finish(command, 'witan dashboard --endpoint kubernetes:shop').action(
    (options: DashboardOptions & JsonOption) =>
      run(options, async (context) => {
        const { dashboard } = await import('./commands/dashboard/serve.ts');
        await dashboard(context, options);
      }),
  );
}
