/**
 * The Coordinator program: takes settings and returns an exit code. Both `main` and the simulated
 * guests call it; they differ in the evidence source and in the accepted roots (I11).
 */
import { hasMissedSigterm, type EvidenceProvider } from '@witan/evidence';
import { CodedError, explainError } from '@witan/core';
import { COORDINATOR_USAGE, parseConfig, type CoordinatorConfig } from './config.ts';
import { excludeMemoryFromCoreDumps } from './core-dumps.ts';
import { CoordinatorError } from './errors.ts';
import { createLogger, Metrics, parseLogLevel, type EventLog } from '@witan/telemetry';
import type { CoordinatorTee } from './evidence/self.ts';
import { startNode, type CoordinatorNode } from './node.ts';
import { openOperators, type Operators } from './monitoring/operators.ts';
import type { KeyDevice } from './sealing/snp-device.ts';

/** The options of `run`. */
export interface RunOptions {
  /** Command-line arguments, without the program name. */
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly evidenceProvider: EvidenceProvider<CoordinatorTee>;
  /** The source of the processor's derived keys. Default: /dev/sev-guest. */
  readonly keyDevice?: KeyDevice | undefined;
  /** `production` accepts no development root, whatever initdata or manifest say (I11). */
  readonly profile: 'production' | 'development';
  readonly stdout?: (text: string) => void;
  readonly stderr?: (text: string) => void;
}

const EXIT_OK = 0;
const EXIT_FAILED = 1;
const EXIT_USAGE = 2;
const EXIT_REPLACED = 4;

/** Timeout of a graceful shutdown, in milliseconds. */
const STOP_MS = 5_000;
/** Delay after shutdown before the process is forced to exit, in milliseconds. */
const LINGER_MS = 250;

/** Runs until a signal, a fatal error or a replacement; never rejects. */
export async function run(options: RunOptions): Promise<number> {
  const stdout = options.stdout ?? ((text) => process.stdout.write(text));
  const stderr = options.stderr ?? ((text) => process.stderr.write(text));
  let config: CoordinatorConfig | undefined;
  try {
    config = parseConfig(options.argv, options.env);
  } catch (error) {
    return failed(error, stderr);
  }
  if (config === undefined) {
    stdout(COORDINATOR_USAGE);
    return EXIT_OK;
  }
  return serve(options, config, stderr);
}

async function serve(
  options: RunOptions,
  config: CoordinatorConfig,
  stderr: (text: string) => void,
): Promise<number> {
  const log = createLogger({
    level: parseLogLevel(config.logLevel),
    name: 'witan-coordinator',
    fields: { slot: config.slot },
  });
  if (excludeMemoryFromCoreDumps('/proc/self/coredump_filter') === 'unsupported') {
    log.warn('core dumps may expose memory; set their size limit to 0', {});
  }
  const ends = Promise.withResolvers<number>();
  const onSignal = (): void => {
    ends.resolve(EXIT_OK);
  };
  if (hasMissedSigterm()) return EXIT_OK;
  process.on('SIGTERM', onSignal);
  process.on('SIGINT', onSignal);
  let node: CoordinatorNode | undefined;
  let operators: Operators | undefined;
  const metrics = new Metrics();
  try {
    // Opened first, so that probes can tell a slow start from a hang.
    operators = await openOperators({
      listen: config.operators,
      log,
      metrics,
      view: () => node?.view(),
    });
    const starting = startNode({
      config,
      evidenceProvider: options.evidenceProvider,
      keyDevice: options.keyDevice,
      profile: options.profile,
      log,
      counters: metrics,
      onEnd: (end) => {
        if (end.kind === 'fatal') stderr(`witan-coordinator: ${explainError(end.error)}\n`);
        ends.resolve(end.kind === 'removed' ? EXIT_REPLACED : EXIT_FAILED);
      },
    });
    // A process that is told to stop while it starts has nothing to hand over.
    node = await Promise.race([starting, ends.promise.then(() => undefined)]);
    const code = await ends.promise;
    log.info('stopping', { code });
    if (node !== undefined) await stopNode(node, { code, config, log });
    log.info('stopped', { code });
    endSoon(code);
    return code;
  } catch (error) {
    return failed(error, stderr);
  } finally {
    operators?.close();
    process.off('SIGTERM', onSignal);
    process.off('SIGINT', onSignal);
  }
}

async function stopNode(
  node: CoordinatorNode,
  { code, config, log }: { code: number; config: CoordinatorConfig; log: EventLog },
): Promise<void> {
  // A process that was replaced or has failed exits immediately: the others do not need it.
  if (code === EXIT_OK) await node.waitUntilSafe(config.stopWaitMs);
  const deadline = setTimeout(() => process.exit(code), STOP_MS);
  try {
    await node.stop();
  } catch (error) {
    log.warn('graceful shutdown failed', { error: explainError(error) });
  }
  clearTimeout(deadline);
}

/** Exits even if a handle is still open, such as a connection to a dead address. */
function endSoon(code: number): void {
  setTimeout(() => process.exit(code), LINGER_MS).unref();
}

/** Prints one line with the next step. An untyped error is a bug and is printed with its stack. */
function failed(error: unknown, stderr: (text: string) => void): number {
  if (!(error instanceof CodedError)) {
    stderr(`witan-coordinator: ${error instanceof Error ? String(error.stack) : String(error)}\n`);
    return EXIT_FAILED;
  }
  stderr(`witan-coordinator: ${explainError(error)}\n`);
  const isUsage =
    error instanceof CoordinatorError && error.code.startsWith('COORDINATOR_INITDATA');
  if (error.code === 'COORDINATOR_USAGE' || isUsage) return EXIT_USAGE;
  return EXIT_FAILED;
}
