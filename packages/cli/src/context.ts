/** The context passed to every command: environment, options and output. */
import type { Client, PinnedDeployment } from '@witan/client';
import { wrongOption } from './errors.ts';
import type { KubernetesPods } from './kubectl/pods.ts';
import type { Printer } from './output/printer.ts';

/** Options that every command with a cluster takes. */
export interface ClusterOptions {
  readonly endpoint?: readonly string[];
  /** Name of a cluster that the user keeps; see `contexts`. */
  readonly context?: string;
  readonly configDir?: string;
  readonly timeout?: string;
  readonly cluster?: string;
  /** Cache directory of endorsements. */
  readonly endorsements?: string;
}

/** The environment of one command run. */
export interface CommandContext {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly printer: Printer;
  readonly signal: AbortSignal;
  /** Prompts for a secret without echo; absent if there is no terminal. */
  readonly askSecret?: (question: string) => Promise<string>;
  /** Asks a question on the terminal; absent if there is none. */
  readonly ask?: (question: string) => Promise<string>;
  /** The values of `--owner-key`. No other text is ever run as a signing command. */
  readonly givenKeys?: readonly string[];
  /** Resolves `kubernetes:` endpoints to pods. */
  readonly kubernetes: KubernetesPods;
  /** The pinned cluster that the command expects, for use in error messages. */
  readonly pinned: { cluster: PinnedDeployment | undefined };
  /** The command's clients, so that changes sent by any of them wait for the floor keeper. */
  readonly clients?: Client[];
}

/** @throws CliError CLI_USAGE */
export function timeoutMsOf(options: ClusterOptions): number {
  const seconds = Number(options.timeout ?? '30');
  if (seconds > 0 && seconds <= 3600) return seconds * 1000;
  const fields = {
    option: '--timeout',
    expected: '1 to 3600 seconds',
    found: options.timeout ?? '',
  };
  throw wrongOption(fields);
}
