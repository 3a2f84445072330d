/** Runs one command: builds its context and reports errors. */
import type { Client } from '@witan/client';
import type { Command } from 'commander';
import type { CommandContext } from './context.ts';
import { exitCodeOf } from './exit-code-of.ts';
import { EXIT } from './exit-codes.ts';
import { pinnedClusterHint } from './output/pinned-cluster-hint.ts';
import { requireKept } from './output/kept.ts';
import { KubernetesPods } from './kubectl/pods.ts';
import { wrongOption } from './errors.ts';
import { pathOf } from './help/command-path.ts';
import { OUTPUT_FORMATS, type OutputFormat } from './output/output-formats.ts';
import type { Selection } from './program.ts';
import { createPrinter } from './output/printer.ts';
import type { RunOptions } from './run.ts';
import { fileParametersOf, streamUsers } from './stdio/file-parameters.ts';
import { withStreams, type Streams } from './stdio/streams.ts';

interface OutputFlags {
  readonly json?: boolean;
  readonly output?: string;
  readonly verbose?: boolean;
}

/** Never rejects. @returns the exit code */
export async function perform(
  { details, parsed }: Selection,
  options: RunOptions,
): Promise<number> {
  const { env, stderr, askSecret, ask } = options;
  const given = parsed.opts<OutputFlags & { readonly ownerKey?: string | string[] }>();
  const streams = streamsOf(options);
  const stdout = (text: string): void => (streams.isOutputTaken ? stderr : options.stdout)(text);
  const signal = options.signal ?? new AbortController().signal;
  const say = { kind: kindOf(parsed), stdout, stderr, colours: options.colours === true };
  let printer = createPrinter({ ...say, format: 'text' });
  const kubernetes = new KubernetesPods(env, signal, (text) => {
    printer.note(text);
  });
  const pinned: CommandContext['pinned'] = { cluster: undefined };
  const clients: Client[] = [];
  try {
    const format = formatOf(given);
    const yaml = format === 'yaml' ? await import('@witan/kubernetes/yaml') : {};
    printer = createPrinter({ ...say, format, verbose: given.verbose, ...yaml });
    const asked = { ...(askSecret && { askSecret }), ...(ask && { ask }) };
    const users = streamUsers(fileParametersOf(parsed));
    streams.inputUser = users.input;
    streams.isOutputTaken = users.output !== undefined;
    const givenKeys = [given.ownerKey ?? []].flat();
    const context = { env, printer, signal, kubernetes, pinned, clients, givenKeys, ...asked };
    const values = [...(parsed.processedArgs as unknown[]), given] as [never];
    await withStreams(
      streams,
      async () => await details.run({ ...context, parsed, ports: options }, ...values),
    );
    for (const client of clients) {
      if (client.changed !== 'nothing')
        await requireKept(printer, client, client.changed === 'first');
    }
    return EXIT.ok;
  } catch (error) {
    printer.failure(error);
    printer.note(pinnedClusterHint(error, pinned.cluster));
    return exitCodeOf(error);
  } finally {
    for (const client of clients) client.close();
    kubernetes.close();
  }
}

function streamsOf({ stdin, stdout, stdoutBytes, isOutputTerminal }: RunOptions): Streams {
  const write = stdoutBytes ?? ((bytes: Uint8Array) => stdout(Buffer.from(bytes).toString()));
  return { stdin, write, isTerminal: isOutputTerminal === true, isOutputTaken: false };
}

/** @throws CliError CLI_USAGE */
function formatOf({ json, output = 'text' }: OutputFlags): OutputFormat {
  if (json === true) return 'json';
  const format = OUTPUT_FORMATS.find((one) => one === output);
  if (format !== undefined) return format;
  throw wrongOption({ option: '--output', expected: OUTPUT_FORMATS.join(', '), found: output });
}

/** `witan cluster can-stop` gives a `ClusterCanStop`. */
function kindOf(command: Command): string {
  // In the released schema, `Check` is one check of evidence.
  if (pathOf(command) === 'check') return 'SelfTest';
  return pathOf(command).replaceAll(/(?:^|[ -])([a-z])/g, (_, letter: string) =>
    letter.toUpperCase(),
  );
}
