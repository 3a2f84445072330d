/** The options of `witan generate`, for commander. */
import type { Command } from 'commander';
import { CONFIG_DIR, finish, type JsonOption, list, type RunCommand } from '../options.ts';
import type { GenerateOptions } from './generate.ts';

/** Adds the command. In one piece: a list of options. */
export function addGenerate(program: Command, run: RunCommand): void {
  const command = program
    .command('generate')
    .description('generate the manifest, initdata and confidential pods of a Kubernetes deployment')
    .requiredOption(
      '-f, --file <path>',
      'YAML or JSON file, directory, or - for standard input (repeatable)',
      list,
    )
    .option('-R, --recursive', 'also read subdirectories')
    .option(
      '--reference-values <file>',
      'expected measurements (default: witan-reference-values.json)',
    )
    .option('--owner <file>', 'public key of an owner (repeatable)', list)
    .option('--out <dir>', 'output directory (default: this one, or witan-made for several files)')
    .option('--dry-run', 'write nothing; show what would change in the manifest')
    .option('--keep <manifest>', 'manifest in force, whose reference values and owners stay valid')
    .option(
      '--upgrade-done',
      'with --keep: drop replaced reference values, because no old pod runs any more',
    )
    .option('--threshold <n>', 'number of owners who must approve an update (default: 1)')
    .option(
      '--recovery-owner <file>',
      'public key of an owner who only holds a recovery share (repeatable)',
      list,
    )
    .option(
      '--recovery-threshold <n>',
      'number of shares that recover the cluster (default: a majority)',
    )
    .option('--no-shares', 'do not give recovery shares to the owners of --owner')
    .option('--namespace <name>', 'namespace of objects that do not name one', 'default')
    .option(
      '--runtime-class <name>',
      'runtime class for all confidential pods (default: their own)',
    )
    .option(
      '--kubernetes <version>',
      'version of the cluster; 1.29 or later enables native sidecars (default: unknown)',
    )
    .option(
      '--coordinator-endpoint <host:port>',
      'Coordinator that the pods connect to (repeatable)',
      list,
    )
    .option(
      '--pin-cluster <id>',
      'make the pods accept only this verified cluster (default: any whose first manifest ' +
        'the owners approved)',
    )
    .option(
      '--new-cluster <id>',
      'make the pods accept only this cluster, whose first manifest is being generated',
    )
    .option('--any-cluster', 'let the pods accept any genuine cluster, even one of the host’s')
    .option(...CONFIG_DIR)
    .option(
      '--initializer-image <image>',
      'initializer image, pinned by digest (default: the one of this build)',
    )
    .option(
      '--registry <prefix>',
      'registry and path to which the images of this build were pushed',
    )
    .option(
      '--image-configurations <file>',
      'JSON file with the images’ configurations (default: ask the registries)',
    )
    .option(
      '--no-policy',
      'generate no guest policy: the host can then run any program in the pods',
    )
    .option('--strict', 'refuse images and volumes that the host could replace');
  const example =
    'witan generate -f shop.yaml --reference-values values.json --owner alice.pub.pem --out made';
  finish(command, example).action((options: GenerateOptions & JsonOption) =>
    run(options, async (context) => (await import('./generate.ts')).generate(context, options)),
  );
}
