/** Runs the initializer, the renewer, the volume sidecar, the log sidecar or a probe. */
import { CodedError, explainError } from '@witan/core';
import { hasMissedSigterm, type AnyEvidenceKind, type EvidenceProvider } from '@witan/evidence';
import { EXIT_GAVE_UP, EXIT_OK, EXIT_SETTINGS } from './shared/exit-codes.ts';
import type { ContentDirectories } from './shared/files/contents.ts';
import { INITIALIZER_USAGE, parseSettings, type Settings } from './settings.ts';
import type { PodGpus } from './shared/pod.ts';
import { Shutdown } from './shared/shutdown.ts';
import type { Invocation } from './shared/startup.ts';

/** Kinds of evidence that an initializer may run on. */
type InitializerTee = AnyEvidenceKind;

/** The options of `run`. */
export interface RunOptions {
  /** Command-line arguments, without the program name. */
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly evidenceProvider: EvidenceProvider<InitializerTee>;
  /** Default: the guest components. */
  readonly gpuProvider?: PodGpus;
  /** `production` accepts no development root, whatever the initdata lists (I11). */
  readonly profile: 'production' | 'development';
  readonly stdout?: (text: string) => void;
  readonly stderr?: (text: string) => void;
  /** Stops waiting; SIGTERM and SIGINT do the same. */
  readonly signal?: AbortSignal;
  /** Directories of the volumes to verify. Default: the mounts that `witan generate` adds. */
  readonly contentDirectories?: ContentDirectories;
}

interface Program {
  readonly run: (invocation: Invocation) => Promise<number>;
}

/** Errors that no setting has caused. */
const FAILURES: ReadonlySet<unknown> = new Set([
  'INITIALIZER_OUTPUT_FAILED',
  'INITIALIZER_VOLUME_IO_FAILED',
  'INITIALIZER_VOLUME_TOOL_FAILED',
]);

/** Runs the program that the settings select, and returns its exit code. Never rejects. */
export async function run(options: RunOptions): Promise<number> {
  const stdout = options.stdout ?? ((text) => process.stdout.write(text));
  const stderr = options.stderr ?? ((text) => process.stderr.write(text));
  if (hasMissedSigterm()) {
    stderr('witan-initializer: stopped by SIGTERM during startup\n');
    return EXIT_GAVE_UP;
  }
  const shutdown = new Shutdown();
  const onSignal = (): void => shutdown.request();
  process.on('SIGTERM', onSignal);
  process.on('SIGINT', onSignal);
  options.signal?.addEventListener('abort', onSignal);
  if (options.signal?.aborted === true) onSignal();
  try {
    if (options.argv[0] === 'probe') {
      const { probe } = await import('./probe/run.ts');
      await probe(options.argv.slice(1), { ...options, stdout, stderr, shutdown });
      return EXIT_OK;
    }
    const settings = parseSettings(options.argv, options.env);
    if (settings === undefined) {
      stdout(INITIALIZER_USAGE);
      return EXIT_OK;
    }
    const program = await programFor(settings);
    return await program.run({ ...options, settings, stderr, shutdown });
  } catch (error) {
    stderr(`witan-initializer: ${explainError(error)}\n`);
    if (!(error instanceof CodedError)) return EXIT_GAVE_UP;
    return FAILURES.has(error.code) ? EXIT_GAVE_UP : EXIT_SETTINGS;
  } finally {
    process.off('SIGTERM', onSignal);
    process.off('SIGINT', onSignal);
  }
}

/** Each container loads only its own program. */
function programFor({ volumes, logs, renew }: Settings): Promise<Program> {
  if (logs) return import('./logs/run.ts');
  if (volumes) return import('./volumes/run.ts');
  return renew === 'no' ? import('./init/run.ts') : import('./renewer/run.ts');
}
