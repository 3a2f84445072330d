/** `witan logs`: decrypts and verifies the log of a pod, or a saved one. */
import { printable } from '@witan/core';
import { isSimulatedCertificate, loadApprovalKey } from '@witan/keys';
import { timeoutMsOf, type CommandContext } from '../../context.ts';
import { findTarget } from '../../contexts/find.ts';
import { secondsIn } from '../../duration.ts';
import { CliError, missingOption, wrongOption } from '../../errors.ts';
import { initdataOf } from '../../kubernetes/objects.ts';
import { Steps } from '../../kubernetes/steps.ts';
import { LogDecoder, type LogAccess } from '../../logs/decoder.ts';
import { hostnameOf, readPodLog, statusOf } from '../../logs/pod-log.ts';
import { trustedRoots, type RootOptions } from '../../logs/roots.ts';
import { Runs } from '../../logs/runs.ts';
import type { ContainerEvent, Emit, Finding } from '../../logs/stream.ts';
import { lineText, noteText } from '../../logs/text.ts';
import { SIMULATED_WARNING } from '../../output/printer.ts';
import { readKeyFile } from '../../owner-keys/key-file.ts';
import { inputStream, requireUnusedInput, withBackpressure } from '../../stdio/streams.ts';
import { storedKeys } from '../../workspace/stored.ts';
import { findPod } from './find-pod.ts';

export interface LogsOptions extends RootOptions {
  readonly namespace?: string;
  readonly container?: string;
  readonly follow?: boolean;
  readonly previous?: boolean;
  readonly since?: string;
  readonly timestamps?: boolean;
  readonly prefix?: boolean;
  readonly workload?: string;
  readonly key?: readonly string[];
}

const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/;

/** @throws CliError CLI_LOGS_DAMAGED, CLI_LOGS_NOT_FOR_KEY, after it has printed all valid lines */
export async function logs(
  context: CommandContext,
  source: string,
  options: LogsOptions,
): Promise<void> {
  const { follow: follows = false, previous = false } = options;
  if (follows && previous)
    throw wrongOption({ option: '--previous', expected: 'no --follow', found: 'both' });
  if (source === '-') requireUnusedInput('<source>');
  const print = printerFor(context, options);
  const steps = new Steps(context, timeoutMsOf(options));
  const access = await accessFor(steps, options);
  if (source !== '-') await selectKubeContext(context, options);
  const pod = source === '-' ? undefined : await findPod(steps, source, options);
  const workload = options.workload ?? (pod && String(initdataOf(pod)?.settings['workload']));
  const problems = new Set<Finding['kind']>();
  const runs = new Runs();
  const emit: Emit = (event) => {
    if (!('container' in event)) {
      context.printer.note(noteText(event));
      if (event.kind === 'unreadable' && pod) throw new CliError('CLI_LOGS_NOT_FOR_KEY');
      if (event.kind !== 'warning') problems.add(event.kind);
    } else if (event.container !== (options.container ?? event.container)) return;
    else if (previous) runs.add(event);
    else print(event);
  };
  const decoder = new LogDecoder({ ...access, workload, hostname: pod && hostnameOf(pod) }, emit);
  if (pod === undefined) await readInput(context, decoder);
  else await readPodLog(steps, pod, { decoder, emit, follows });
  if (previous) {
    const events = runs.previous((container) => pod && statusOf(pod, container));
    if (events.length === 0) emit({ kind: 'warning', text: 'the log has no previous run' });
    events.forEach(print);
  }
  const isUnreadable = problems.delete('unreadable');
  const isPending = problems.delete('pending');
  if (problems.size > 0)
    throw new CliError('CLI_LOGS_DAMAGED', { fields: { found: [...problems].join(', ') } });
  if (isPending) throw new CliError('CLI_LOGS_PENDING');
  if (isUnreadable) throw new CliError('CLI_LOGS_NOT_FOR_KEY');
}

/** A context also names the Kubernetes cluster. With `--root-ca`, there need not be one. */
async function selectKubeContext(context: CommandContext, options: LogsOptions): Promise<void> {
  await findTarget(context, options).catch((error: unknown) => {
    if (!(error instanceof CliError && error.code === 'CLI_NO_ENDPOINT')) throw error;
  });
}

async function readInput({ signal }: CommandContext, decoder: LogDecoder): Promise<void> {
  await decoder.read(withBackpressure(inputStream(), signal)).catch((cause: unknown) => {
    if (signal.aborted) return;
    throw new CliError('CLI_FILE_UNREADABLE', { fields: { what: 'log', path: '-' }, cause });
  });
  decoder.finish();
}

async function accessFor(steps: Steps, options: LogsOptions): Promise<LogAccess> {
  const { context } = steps;
  const paths = options.key ?? (await storedKeys(context, options));
  if (paths.length === 0)
    throw missingOption({ option: '--key', expected: 'a reader’s private key', found: 'nothing' });
  const keys = [];
  for (const path of paths) keys.push(await readKeyFile(context, path, loadApprovalKey));
  const isRoot = await trustedRoots(context, options);
  return {
    keys,
    isTrusted: async (root) => {
      if (!(await isRoot(root))) return false;
      if (isSimulatedCertificate(root.raw)) steps.noteOnce(SIMULATED_WARNING.trim());
      return true;
    },
  };
}

/** Lines go to standard output, and everything about them to standard error. */
function printerFor(
  { printer }: CommandContext,
  options: LogsOptions,
): (event: ContainerEvent) => void {
  const since = options.since === undefined ? 0 : timeIn(options.since);
  let lastSource = '';
  return (event) => {
    if (event.time < since) return;
    const { workload, pod, container, text } = event;
    const source = printable(`${workload}/${pod}/${container}`);
    if (source !== lastSource && options.prefix !== true) printer.note(`==> ${source} <==\n`);
    lastSource = source;
    if (event.kind !== 'line') return printer.note(noteText(event));
    const time = new Date(event.time).toISOString();
    const lead = (options.prefix ? `[${source}] ` : '') + (options.timestamps ? `${time} ` : '');
    if (printer.format === 'yaml') printer.raw('---\n');
    const result = { ok: true, workload, pod, container, time, text };
    printer.result<'Logs'>(result, `${lead}${lineText(event)}\n`);
  };
}

function timeIn(text: string): number {
  const time = TIME.test(text) ? Date.parse(text) : Number.NaN;
  return Number.isNaN(time) ? Date.now() - secondsIn(text, '--since') * 1000 : time;
}
