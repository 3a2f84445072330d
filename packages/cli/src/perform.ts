/** Runs one command: builds its context and reports errors. */
import type { Client } from '@witan/client';
import type { Command } from 'commander';
import type { CommandContext } from './context.ts';
import { exitCodeOf } from './exit-code-of.ts';
import { EXIT_OK } from './exit-codes.ts';
import { describeHeld } from './output/pinned-cluster-hint.ts';
import { requireKept } from './output/kept.ts';
import { KubernetesPods } from './kubectl/pods.ts';
import { formatOf, type JsonOption } from './options.ts';
import { createPrinter } from './output/printer.ts';
import type { RunOptions } from './run.ts';
import { fileParametersOf, streamUsers } from './stdio/file-parameters.ts';
import { withStreams, type Streams } from './stdio/streams.ts';

/** Run options plus the kind of the command's result; see `PrinterOptions`. */
export type PerformOptions = Omit<RunOptions, 'argv'> & {
  readonly kind: string;
  /** The parsed command. */
  readonly command?: Command | undefined;
};

/** Never rejects. @returns the exit code */
export async function perform(
  body: (context: CommandContext) => Promise<void>,
  given: JsonOption,
  options: PerformOptions,
): Promise<number> {
  const { kind, env, stderr, askSecret, ask, command } = options;
  const streams = streamsOf(options);
  const stdout = (text: string): void => (streams.isOutputTaken ? stderr : options.stdout)(text);
  const signal = options.signal ?? new AbortController().signal;
  const say = { kind, stdout, stderr, colours: options.colours === true };
  let printer = createPrinter({ ...say, format: 'text' });
  const kubernetes = new KubernetesPods(env, signal, (text) => {
    printer.note(text);
  });
  const heldTo: CommandContext['heldTo'] = { cluster: undefined };
  const clients: Client[] = [];
  try {
    const format = formatOf(given);
    const yaml = format === 'yaml' ? await import('@witan/kubernetes/yaml') : {};
    printer = createPrinter({ ...say, format, verbose: given.verbose, ...yaml });
    const asked = { ...(askSecret && { askSecret }), ...(ask && { ask }) };
    const users = streamUsers(command === undefined ? [] : fileParametersOf(command));
    streams.inputUser = users.input;
    streams.isOutputTaken = users.output !== undefined;
    await withStreams(streams, () =>
      body({ env, printer, signal, kubernetes, heldTo, clients, ...asked }),
    );
    for (const client of clients) {
      if (client.changed !== 'nothing')
        await requireKept(printer, client, client.changed === 'first');
    }
    return EXIT_OK;
  } catch (error) {
    printer.failure(error);
    printer.note(describeHeld(error, heldTo.cluster));
    return exitCodeOf(error);
  } finally {
    for (const client of clients) client.close();
    kubernetes.close();
  }
}

function streamsOf({ stdin, stdout, stdoutBytes, isOutputTerminal }: PerformOptions): Streams {
  const write = stdoutBytes ?? ((bytes: Uint8Array) => stdout(Buffer.from(bytes).toString()));
  return { stdin, write, isTerminal: isOutputTerminal === true, isOutputTaken: false };
}
