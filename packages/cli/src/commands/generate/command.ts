/** Defines `witan generate` and `witan post-render`. */
import { VERIFY_CODES } from '../../exit-codes.ts';
import { command, repeatable, required, type Definition } from '../define.ts';
import { configuredOptions, RENDER_FLAGS } from '../workload-flags.ts';

export const GENERATE_COMMANDS: readonly Definition[] = [
  command('generate', {
    description: 'generate the manifest, initdata and confidential pods of a Kubernetes deployment',
    flags: {
      '-f, --file <path>': required(
        repeatable('YAML or JSON file, directory, or - for standard input'),
      ),
      '-R, --recursive': 'also read subdirectories',
      '--out <dir>':
        'output directory, or - to print the deployment (default: this directory, or ' +
        'witan-made for several files)',
      '--dry-run': 'write nothing; show what would change in the manifest',
      ...RENDER_FLAGS,
    },
    example:
      'witan generate -f shop.yaml --application shop --reference-values values.json ' +
      '--owner alice.pub.pem --out made',
    exitCodes: VERIFY_CODES,
    run: async (context) =>
      (await import('./generate.ts')).generateCommand(context, await configuredOptions(context)),
  }),
  command('post-render', {
    description: 'run generate as a Helm post-renderer, from standard input to standard output',
    flags: RENDER_FLAGS,
    example: 'witan post-render --config witan-config.yaml',
    exitCodes: VERIFY_CODES,
    run: async (context, options) =>
      (await import('./post-render.ts')).postRender(context, context.parsed, options),
  }),
];
