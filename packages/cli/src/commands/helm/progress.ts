/**
 * Remembers a run of `witan helm` until it has finished, so that the same command continues it
 * without a second revision in Helm. Without this file, the command runs Helm again.
 */
import { createHash } from 'node:crypto';
import { readdir, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { pause } from '@witan/client';
import type { Session } from '../../rollout/session.ts';
import type { Revisions } from '../../revisions/store.ts';
import { CliError } from '../../errors.ts';
import { writeOutput } from '../../files.ts';
import type { Helm, Revision } from './client.ts';
import type { ReleaseJob } from './release.ts';

/** An unfinished run. It holds no held value. */
export interface Progress {
  /** The process that works on it; absent once that has stopped by itself. */
  readonly pid?: number;
  /** The verb, with the operand of a rollback. */
  readonly command: string;
  /** The digest of the revision that it rolls out. */
  readonly record: string;
  /** The release's last revision when the run began; 0 for none. */
  readonly base: number;
  /** The revision that a rollback returns to. */
  readonly target?: number;
}

/** The state of a release, after an interrupted run has been cleaned up. */
export interface Start {
  readonly history: readonly Revision[];
  /** The last run on this machine, if it has not finished and nobody has changed the release. */
  readonly unfinished: Progress | undefined;
  /** Whether Helm has completed its part of that run. */
  readonly isApplied: boolean;
}

/** A Helm whose parent was killed needs a moment to mark its revision as failed. */
const STOPPING_MS = 2_000;

function pathOf({ workspace }: Session, { namespace, release }: Helm): string {
  return join(workspace.directory, 'runs', `${namespace}.${release}.json`);
}

/** @throws CliError CLI_HELM_BUSY, CLI_HELM_FAILED, CLI_KUBECTL_FAILED */
export async function startRun(
  { session, helm, isDryRun }: ReleaseJob,
  listed: readonly Revision[],
  { all }: Revisions,
  isRollback: boolean = false,
): Promise<Start> {
  const saved = await readFile(pathOf(session, helm), 'utf8')
    .then((text) => JSON.parse(text) as Progress)
    .catch(() => undefined);
  if (saved?.pid !== undefined && (await isRunning(saved.pid))) {
    const message = 'another witan helm is changing this release; wait for it';
    throw new CliError('CLI_HELM_BUSY', message, { fields: { pid: saved.pid } });
  }
  let history = listed;
  if (saved !== undefined && isPending(history.at(-1))) {
    await pause(STOPPING_MS, session.steps.context.signal);
    history = await helm.history();
  }
  const last = history.at(-1);
  const isOwn =
    saved &&
    last &&
    saved.record === all[0]?.digest &&
    last.revision === saved.base + 1 &&
    !last.status.startsWith('uninstall');
  if (isOwn === true && last !== undefined && last.status !== 'deployed') {
    // A rollback needs the interrupted upgrade, in order to delete the objects that it has added.
    if (isDryRun || (isRollback && saved?.target === undefined))
      return { history, unfinished: saved, isApplied: false };
    session.steps.noteOnce(`Removing revision ${last.revision}, which was interrupted.`);
    await session.steps.kubectl(deletion(session, helm, last));
    return { history: history.slice(0, -1), unfinished: saved, isApplied: false };
  }
  // As in Helm, a rollback is the way out of an interrupted upgrade.
  if (last !== undefined && isPending(last) && !isRollback) {
    const command = `kubectl ${deletion(session, helm, last).join(' ')}`;
    throw new CliError('CLI_HELM_BUSY', { fields: { status: last.status, command } });
  }
  const isCurrent = isOwn === true || saved?.base === (last?.revision ?? 0);
  return { history, unfinished: isCurrent ? saved : undefined, isApplied: isOwn === true };
}

function isPending(revision: Revision | undefined): boolean {
  return revision?.status.startsWith('pending-') === true;
}

/** Helm has no command for this. The objects of the revision stay, and the next one adopts them. */
function deletion({ steps }: Session, helm: Helm, { revision }: Revision): readonly string[] {
  const kind = steps.context.env['HELM_DRIVER']?.startsWith('configmap') ? 'configmap' : 'secret';
  const object = `${kind}/sh.helm.release.v1.${helm.release}.v${revision}`;
  return ['delete', object, '--namespace', helm.namespace];
}

async function isRunning(pid: number): Promise<boolean> {
  if (pid === process.pid) return false;
  // Linux also tells a process that has exited, or one that has only inherited the number.
  const command = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => undefined);
  if (command !== undefined) return command.includes('\0helm\0');
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

/** Continues the unfinished run if it was the same command, or else begins a new one. */
export function progressFor(
  { history, unfinished }: Start,
  command: string,
  record: string,
): Progress {
  if (unfinished?.command === command && unfinished.record === record) return unfinished;
  return { command, record, base: history.at(-1)?.revision ?? 0 };
}

/**
 * Runs the steps that change something. The same command continues the run, unless they have
 * succeeded or Helm has failed.
 */
export async function tracked<Value>(
  { session, helm, isDryRun }: ReleaseJob,
  progress: Progress,
  body: () => Promise<Value>,
): Promise<Value> {
  if (isDryRun) return await body();
  const path = pathOf(session, helm);
  const save = (content: Progress): Promise<void> =>
    writeOutput({ path, content: JSON.stringify(content), mode: 0o600 });
  await save({ ...progress, pid: process.pid });
  try {
    const value = await body();
    await rm(path, { force: true });
    return value;
  } catch (error) {
    const hasFailed = error instanceof CliError && error.code === 'CLI_HELM_FAILED';
    const { pid: _stopped, ...rest } = progress;
    const isOver = hasFailed && !session.steps.context.signal.aborted;
    await (isOver ? rm(path, { force: true }) : save(rest));
    throw error;
  }
}

/** A digest of some values, and of the contents of those paths that exist. */
export async function digestOfInput(values: unknown, paths: readonly string[]): Promise<string> {
  const hash = createHash('sha256').update(JSON.stringify(values));
  for (const path of paths) {
    const isDirectory = (await stat(path).catch(() => undefined))?.isDirectory() === true;
    const names = isDirectory ? await readdir(path, { recursive: true }) : [''];
    for (const name of names.filter((one) => !one.startsWith('.git')).toSorted())
      hash.update(name).update(await readFile(join(path, name)).catch(() => ''));
  }
  return hash.digest('hex');
}
