/** The commands `witan dev …` and their options, for commander. */
import type { Command } from 'commander';
import { finish, type JsonOption, type RunCommand } from '@witan/cli/options';
import { DIRECTORY } from './defaults.ts';
import type { CollectOptions, DirectoryOptions, StartOptions } from './dev.ts';
import type { DownCommandOptions, UpCommandOptions } from './up.ts';

/** Adds the group `dev`. */
export function addDevCommands(program: Command, run: RunCommand): void {
  const dev = program
    .command('dev')
    .description('run a local development cluster with a simulated TEE');
  const inDirectory = (command: Command): Command =>
    command.option('--directory <dir>', 'data directory of the cluster', DIRECTORY);
  addUpAndDown(dev, inDirectory, run);
  finish(
    inDirectory(dev.command('status').description('show the cluster’s processes and replicas')),
    'witan dev status --json',
  ).action((options: DirectoryOptions & JsonOption) =>
    run(options, async (context) => (await import('./dev.ts')).status(context, options)),
  );
  for (const [name, description, signal] of [
    ['kill', 'kill a replica with SIGKILL', 'SIGKILL'],
    ['stop', 'stop a replica gracefully', 'SIGTERM'],
  ] as const) {
    finish(
      inDirectory(dev.command(`${name} <slot>`).description(description)),
      `witan dev ${name} witan-1`,
    ).action((slot: string, options: DirectoryOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./dev.ts')).end(context, options, slot, name, signal),
      ),
    );
  }
  finish(
    inDirectory(dev.command('start <slot>').description('start a replica for a slot')).option(
      '--tee <kind>',
      'simulated TEE: snp or tdx (default: unchanged)',
    ),
    'witan dev start witan-1',
  ).action((slot: string, options: StartOptions & JsonOption) =>
    run(options, async (context) => (await import('./dev.ts')).start(context, options, slot)),
  );
  finish(
    inDirectory(
      dev
        .command('slots <n>')
        .description('configure addresses for 1, 3, 5 or 7 slots; does not change the membership'),
    ),
    'witan dev slots 5',
  ).action((count: string, options: DirectoryOptions & JsonOption) =>
    run(options, async (context) => (await import('./dev.ts')).resize(context, options, count)),
  );
  const evidence = dev.command('evidence').description('work with simulated attestation evidence');
  finish(
    inDirectory(
      evidence.command('collect').description('collect evidence from a temporary simulated guest'),
    )
      .option('--tee <kind>', 'simulated TEE: snp or tdx', 'snp')
      .option('--report-data <hex>', 'raw report data, 64 bytes')
      .option('--nonce <text>', 'nonce to hash into the report data (default: random)')
      .requiredOption('--out <file>', 'output file'),
    'witan dev evidence collect --tee tdx --out evidence.bin',
  ).action((options: CollectOptions & JsonOption) =>
    run(options, async (context) => (await import('./dev.ts')).collect(context, options)),
  );
}

function addUpAndDown(
  dev: Command,
  inDirectory: (command: Command) => Command,
  run: RunCommand,
): void {
  finish(
    inDirectory(dev.command('up').description('start a new cluster, or resume a stopped one'))
      .option(
        '--replicas <n>',
        'number of Coordinators: 1, 3, 5 or 7 (default: 3, or the stopped cluster’s)',
      )
      .option(
        '--tee <kind>',
        'simulated TEE: snp, tdx or mixed (default: snp, or the stopped cluster’s)',
      )
      .option(
        '--key-broker <port>',
        'serve the key broker on this port at witan-0, and on the next ports at the other slots',
      ),
    'witan dev up --directory .witan/dev',
  ).action((options: UpCommandOptions) =>
    run(options, async (context) => (await import('./up.ts')).up(context, options)),
  );
  finish(
    inDirectory(dev.command('down').description('stop the cluster and remove its files')).option(
      '--keep-files',
      'keep the files, so that dev up can resume the cluster',
    ),
    'witan dev down',
  ).action((options: DownCommandOptions) =>
    run(options, async (context) => (await import('./up.ts')).down(context, options)),
  );
}
