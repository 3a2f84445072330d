/** Implements the `witan dev …` commands for a running cluster. */
import { describeStatuses, type CommandContext } from '@witan/cli';
import { pause } from '@witan/client';
import { collectInGuest } from '../collect.ts';
import { attachCluster, type DevCluster } from '../cluster.ts';
import { clientOf } from '../harness.ts';
import { isRunning } from '../processes.ts';
import type { Tee } from '../reference-values.ts';
import { resizeCluster } from '../resize.ts';
import { oneOf, slotCountOf } from './up.ts';

/** Options of every command. */
export interface DirectoryOptions {
  readonly directory: string;
}

/** Options of `start`. */
export interface StartOptions extends DirectoryOptions {
  readonly tee?: string;
}

/** Options of `evidence collect`. */
export interface CollectOptions extends DirectoryOptions {
  readonly tee: string;
  readonly reportData?: string;
  readonly nonce?: string;
  readonly out: string;
}

const TEES: readonly Tee[] = ['snp', 'tdx'];
const START_MS_MAX = 30_000;
const POLL_MS = 200;

/** Shows processes and replicas. */
export async function status(context: CommandContext, options: DirectoryOptions): Promise<void> {
  const cluster = await attachCluster(options.directory);
  const client = await clientOf(cluster, cluster.endpoints, 2_000);
  try {
    const answers = await client.getStatus();
    const processes = cluster.slots.map(({ slot, pid, address, tee }) => ({
      slot,
      pid,
      address,
      tee,
      running: isRunning(pid),
    }));
    const replicas = answers.map((answer) =>
      answer.kind === 'ok' ? answer.status : { endpoint: answer.endpoint, code: answer.error.code },
    );
    context.printer.result<'DevStatus'>(
      {
        ok: true,
        simulated: true,
        processes,
        replicas,
      },
      `${describeStatuses(answers)}${processes
        .map(
          ({ slot, pid, tee, running }) =>
            `${slot}: pid ${pid}, ${tee}${running ? '' : ' (exited)'}`,
        )
        .join('\n')}\nsimulated TEE: pid ${cluster.teeSimPid}\n`,
    );
  } finally {
    client.close();
    cluster.tee.close();
  }
}

/** Stops the process of a slot. */
export async function end(
  context: CommandContext,
  options: DirectoryOptions,
  slot: string,
  verb: 'kill' | 'stop',
  signal: 'SIGKILL' | 'SIGTERM',
): Promise<void> {
  const cluster = await attachCluster(options.directory);
  try {
    await cluster.signalSlot(slot, signal);
    await cluster.tee.wait(cluster.slot(slot).guestId);
    const { pid } = cluster.slot(slot);
    const past = verb === 'kill' ? 'killed' : 'stopped';
    context.printer.result<'DevKill'>(
      { ok: true, slot, pid, verb: past },
      `${slot} ${past} (pid ${pid})\n`,
    );
  } finally {
    cluster.tee.close();
  }
}

/** Starts a process for a slot. */
export async function start(
  context: CommandContext,
  options: StartOptions,
  slot: string,
): Promise<void> {
  const cluster = await attachCluster(options.directory);
  try {
    const wanted = options.tee === undefined ? {} : { tee: oneOf(TEES, options.tee) };
    const { pid, tee } = await cluster.startSlot(slot, wanted);
    await waitForAnswer(cluster, slot, context.signal);
    const text = `${slot} started on ${tee} (pid ${pid})\n`;
    context.printer.result<'DevStart'>({ ok: true, slot, pid, tee, verb: 'started' }, text);
  } finally {
    cluster.tee.close();
  }
}

/** The next command would otherwise find nothing listening. `dev status` reports a failed start. */
async function waitForAnswer(
  cluster: DevCluster,
  slot: string,
  signal: AbortSignal,
): Promise<void> {
  const { address, pid } = cluster.slot(slot);
  const client = await clientOf(cluster, [address], 2_000);
  const deadlineMs = performance.now() + START_MS_MAX;
  try {
    while (isRunning(pid) && performance.now() < deadlineMs) {
      const [answer] = await client.getStatus();
      if (answer?.kind !== 'failed' || answer.error.code !== 'CLIENT_UNREACHABLE') return;
      await pause(POLL_MS, signal);
    }
  } finally {
    client.close();
  }
}

/** Changes the number of slots on the host side. */
export async function resize(
  context: CommandContext,
  options: DirectoryOptions,
  count: string,
): Promise<void> {
  const cluster = await attachCluster(options.directory);
  try {
    await resizeCluster(cluster, slotCountOf(count));
    const slots = cluster.slots.map(({ slot }) => slot);
    const { referenceValues } = cluster.layout;
    context.printer.result<'DevSlots'>(
      { ok: true, slots, endpoints: cluster.endpoints, referenceValues },
      `Slots: ${slots.join(', ')}\n  export WITAN_ENDPOINTS=${cluster.endpoints.join(',')}\n` +
        'Next: set a manifest with the new reference values, and run:\n' +
        `  witan cluster scale ${slots.length} --owner-key KEY\n` +
        '  witan dev start SLOT    # for each new slot\n',
    );
  } finally {
    cluster.tee.close();
  }
}

/** Collects evidence from a temporary guest. */
export async function collect(context: CommandContext, options: CollectOptions): Promise<void> {
  const tee = oneOf(TEES, options.tee);
  const collected = await collectInGuest({ ...options, tee });
  const { out, reportData, trustRoot } = collected;
  context.printer.result<'DevEvidenceCollect'>(
    { ok: true, simulated: true, tee, ...collected },
    `Evidence written: ${out}. SIMULATED TEE: for development only.\nVerify it with\n` +
      `  witan evidence verify ${out} --trust-root ${trustRoot} --report-data ${reportData}\n`,
  );
}
