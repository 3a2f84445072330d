/** The options of `witan generate`, for commander. */
import type { Command } from 'commander';
import {
  CONFIG_DIR,
  finish,
  type JsonOption,
  list,
  type RunCommand,
  VERBOSE,
} from '../../options.ts';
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
      'expected measurements (default: witan-reference-values.json, else those of the context)',
    )
    .option('--owner <file>', 'public key of an owner (repeatable)', list)
    .option(
      '--out <dir>',
      'output directory, or - to print the deployment ' +
        '(default: this directory, or witan-made for several files)',
    )
    .option(
      '--manifest-dir <dir>',
      'directory for the manifest if the deployment is printed (default: witan-made)',
    )
    .option('--config <file>', 'YAML file with default options and settings for workloads')
    .option('--check', 'write no file; exit with code 1 if one would change')
    .option('--dry-run', 'write nothing; show what would change in the manifest')
    .option(
      '--application <name>',
      'application of these workloads; witan set replaces only its own',
    )
    .option('--adopt', 'take over workloads of no application, or of one that was removed')
    .option('--share-secret <name>', 'secret that another application also uses (repeatable)', list)
    .option('--keep <manifest>', 'active manifest; keeps its reference values and owners')
    .option(
      '--upgrade-done',
      'with --keep or --application: drop replaced reference values, ' +
        'because no old pod runs any more',
    )
    .option(
      '--allow-downgrade',
      'allow a retired build, a removed owner, or looser platform requirements',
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
    .option(
      '-n, --namespace <name>',
      'namespace of objects that do not name one (default: default)',
    )
    .option(
      '--runtime-class <name>',
      'runtime class for all confidential pods (default: their own)',
    )
    .option('-l, --selector <labels>', 'also make the pods with these labels confidential')
    .option('--all', 'make all pods confidential, except Helm tests')
    .option('--lock <file>', 'file with the digests of image tags (default: witan.lock)')
    .option(
      '--resolve-tags',
      'look up all image tags in their registries, and update the lock file',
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
      '--key-broker <name:port>',
      'key broker for private and encrypted images (default: from the reference values)',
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
    .option(
      '--refuse-retired',
      'with --keep: make new pods refuse the Coordinator builds and owners that it no longer lists',
    )
    .option(...CONFIG_DIR)
    .option('--initializer-image <image>', 'initializer image (default: the one of this build)')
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
    .option('--token-issuer <url>', 'issuer of JWT-SVIDs, or "" for none (default: that of --keep)')
    .option('--gpu-values <file>', 'attest the pods’ GPUs; see witan evidence gpu-values')
    .option('--mesh', 'put all confidential pods in the service mesh (needs Kubernetes 1.29)')
    .option(
      '--application-calls',
      'let the meshed pods call each other at any port, until witan calls tighten',
    )
    .option('--no-application-calls', 'allow only the calls that annotations list')
    .option(...VERBOSE)
    .option('--hold-secrets', 'keep the values of all Secrets from the host; see witan secret set')
    .option('--strict', 'refuse images and volumes that the host could replace');
  const example =
    'witan generate -f shop.yaml --application shop --reference-values values.json ' +
    '--owner alice.pub.pem --out made';
  finish(command, example).action((options: GenerateOptions & JsonOption) =>
    run(options, async (context) => {
      const { generate } = await import('./generate.ts');
      const { withConfigFile } = await import('./config-file.ts');
      await generate(context, await withConfigFile(command, options));
    }),
  );
  addPostRender(program, command, run);
}

/** Has the options of `generate`, except those for its input and output. */
function addPostRender(program: Command, generate: Command, run: RunCommand): void {
  const command = program
    .command('post-render')
    .description('run generate as a Helm post-renderer, from standard input to standard output');
  const own = ['file', 'recursive', 'out', 'dry-run', 'output', 'json'];
  for (const option of generate.options) {
    if (!own.includes(option.name())) command.addOption(option);
  }
  finish(command, 'witan post-render --config witan-config.yaml').action(
    (options: GenerateOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./post-render.ts')).postRender(context, command, options),
      ),
  );
}
