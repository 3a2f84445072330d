/** `--quote-pod`: the files with which an owner collects the RTMR0 of a closed TDX guest. */
import { dirname, join } from 'node:path';
import {
  coordinatorDemand,
  limitsFor,
  quotePod,
  type PodDemand,
  type Sizing,
} from '@witan/kubernetes';
import type { ContainerRuntime } from '@witan/kubernetes/settings';
import type { CommandContext } from '../../../context.ts';
import { CliError, missingOption, wrongOption } from '../../../errors.ts';
import { writeOutput } from '../../../files.ts';
import { readImages } from '../../../images-file.ts';
import { loopbackWarnings } from '../../../kata/guest-pull.ts';
import type { KataGuest, ReleaseOptions } from '../../../kata/release.ts';
import { sizingOf } from '../../../kata/settings.ts';
import { shellWord } from '../../../output/shell-word.ts';
import { hasSmallRun } from '../../../reference-values/guests.ts';
import { mergeNetwork, type NetworkOptions } from '../../../reference-values/network.ts';
import { describeNodeFiles, writeNodeFiles } from './drop-in.ts';

/** Options for the pods. */
export interface QuotePodOptions extends ReleaseOptions, NetworkOptions {
  readonly quotePod?: readonly string[];
  readonly registry?: string;
  readonly containerRuntime?: ContainerRuntime;
}

interface Launch {
  readonly guest: KataGuest;
  readonly commandLine: string;
  readonly needsDropIn: boolean;
  /** The path of the reference values, which are not written. */
  readonly out: string;
}

const OPTION = '--quote-pod';

/** @throws CliError CLI_USAGE, CLI_IMAGE_UNKNOWN, CLI_FILE_NOT_WRITTEN */
export async function writeQuotePods(
  context: CommandContext,
  { guest, commandLine, needsDropIn, out }: Launch,
  options: QuotePodOptions,
): Promise<void> {
  const { runtimeClass, containerRuntime } = options;
  if (guest.tee !== 'tdx')
    throw wrongOption({ option: OPTION, expected: 'a TDX class', found: runtimeClass });
  const image = await cliImage(context, options);
  const network = await mergeNetwork(options);
  const pull = { ...network, movesImages: hasSmallRun(runtimeClass, { commandLine }) };
  const common = { image, runtimeClass, containerRuntime, commandLine, pull };
  const sizes = [...new Set(options.quotePod)];
  const pods = sizes.map((size) =>
    quotePod({ ...common, name: `witan-quote-${size}`, limits: limitsOf(size, sizingOf(guest)) }),
  );
  const files = needsDropIn ? await writeNodeFiles(guest, dirname(out), options) : undefined;
  const path = join(dirname(out), 'kata-config', runtimeClass, 'quote-pods.yaml');
  await writeOutput({ path, content: pods.join('---\n') });
  const warnings = loopbackWarnings([image], network);
  for (const warning of warnings) context.printer.note(`Warning: ${warning}.\n`);
  const file = shellWord(path);
  const lines = [
    'Next, in a namespace that allows hostPath volumes:',
    `  kubectl apply -f ${file}`,
    `  kubectl wait -f ${file} --for=jsonpath={.status.phase}=Succeeded --timeout=10m`,
    ...sizes.map((size) => `  kubectl logs witan-quote-${size} | grep -v ' ' > ${size}.quote`),
    `  kubectl delete -f ${file}`,
    'Then pass each quote with --evidence (docs/install/tdx-quotes.md).',
  ];
  context.printer.result<'EvidenceReferenceValues'>(
    { ok: true, out: path, runtimeClass, tee: guest.tee, commandLine, ...files, warnings },
    `Wrote ${path}\n${files ? describeNodeFiles(files) : ''}${lines.join('\n')}\n`,
  );
}

async function cliImage({ env }: CommandContext, { registry }: QuotePodOptions): Promise<string> {
  if (registry === undefined)
    throw missingOption({ option: '--registry', expected: 'the registry with the image cli' });
  const image = (await readImages(env, registry))?.get('cli');
  if (image !== undefined) return image.reference;
  const message = 'the digest of the image cli is unknown; run npm run images, or set WITAN_IMAGES';
  throw new CliError('CLI_IMAGE_UNKNOWN', message);
}

function limitsOf(size: string, sizing: Sizing): PodDemand['limits'] {
  if (size === 'coordinator') return coordinatorDemand().limits;
  const [, vcpus, memoryMiB] = (/^(\d{1,3})x(\d{1,8})$/.exec(size) ?? []).map(Number);
  const limits = vcpus && memoryMiB && limitsFor(sizing, { vcpus, memoryMiB });
  if (limits) return limits;
  const expected = 'coordinator, or the vCPUs and MiB of a machine of this class, such as 1x2048';
  throw wrongOption({ option: OPTION, expected, found: size.slice(0, 80) });
}
