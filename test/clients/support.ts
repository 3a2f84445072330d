/** What the scenarios share: pods with a renewer, and the owner's commands. */
import { existsSync } from 'node:fs';
import { mkdtemp, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { waitUntilServing } from '@witan/devcluster';
import { vi } from 'vitest';
import { runWitan, type DeploymentUnderTest } from '../support/deployment.ts';
import { writeManifest } from '../support/owners.ts';

type Json = Readonly<Record<string, unknown>>;

/** A simulated pod whose initializer keeps running. */
export interface RunningPod {
  /** What `/witan` is in a real pod. */
  readonly directory: string;
  /** The value for SPIFFE_ENDPOINT_SOCKET. */
  readonly socket: string;
  stop(): Promise<void>;
}

/** Retries until `attempt` succeeds. */
export function eventually<Value>(attempt: () => Value | Promise<Value>): Promise<Value> {
  return vi.waitFor(attempt, { timeout: 60_000, interval: 200 });
}

/** Runs a command against the cluster, and returns its JSON result. Throws if it fails. */
export async function witan(test: DeploymentUnderTest, ...argv: readonly string[]): Promise<Json> {
  const { code, stdout, stderr } = await runWitan(...argv, ...test.current.options, '--json');
  if (code !== 0) throw new Error(`witan ${argv.join(' ')}: ${stdout}${stderr}`);
  return JSON.parse(stdout) as Json;
}

/** Runs a command that the owner signs. */
export function asOwner(test: DeploymentUnderTest, ...argv: readonly string[]): Promise<Json> {
  return witan(test, ...argv, '--owner-key', test.current.ownerKeyFile);
}

/** Performs a rotation step as soon as the cluster allows it. */
export function rotate(test: DeploymentUnderTest, ...words: readonly string[]): Promise<Json> {
  return eventually(() => asOwner(test, 'rotate', ...words));
}

/**
 * Sets the first manifest again, with changes.
 *
 * @param workloads fields to add to workloads of the example; null removes a workload
 * @param top top-level fields to add
 */
export async function setManifest(
  test: DeploymentUnderTest,
  workloads: Readonly<Record<string, Json | null>>,
  top: Json = {},
): Promise<void> {
  const file = await writeManifest(test, 'changed', (document) => {
    const entries = Object.entries(document['workloads'] as Record<string, Json>)
      .filter(([name]) => workloads[name] !== null)
      .map(([name, entry]) => [name, { ...entry, ...workloads[name] }]);
    return { ...document, ...top, workloads: Object.fromEntries(entries) as Json };
  });
  await asOwner(test, 'set', '--manifest', file);
}

/** Starts a new pod of a workload of the example, and waits for its files. */
export async function startPod(
  test: DeploymentUnderTest,
  workload: string,
  ...args: readonly string[]
): Promise<RunningPod> {
  return await startPodWith(test, workload, await test.current.initdata(workload), args);
}

/** The same with other initdata. */
export async function startPodWith(
  test: DeploymentUnderTest,
  workload: string,
  initdata: Uint8Array,
  args: readonly string[],
): Promise<RunningPod> {
  const { cluster } = test.current;
  const directory = await mkdtemp(join(test.directory, `${workload}-`));
  const [socket, log] = [join(directory, 'api.sock'), `${directory}.log`];
  const { guestId } = await cluster.tee.launch({
    tee: 'snp',
    program: 'initializer',
    initdata,
    chip: `chip-${workload}`,
    args: ['--renew', '--workload-api', socket, ...args],
    env: { WITAN_ENDPOINTS: cluster.endpoints.join(','), WITAN_OUTPUT: directory },
    stdoutPath: log,
    stderrPath: log,
  });
  await eventually(async () => {
    if (!existsSync(join(directory, '.started'))) throw new Error(await readFile(log, 'utf8'));
  });
  const stop = async (): Promise<void> => {
    await cluster.tee.signal(guestId, 'SIGTERM');
    await cluster.tee.wait(guestId);
  };
  return { directory, socket: `unix://${socket}`, stop };
}

/** Kills the leader, runs `meanwhile` without it, and then replaces it. */
export async function withoutLeader(
  test: DeploymentUnderTest,
  meanwhile: () => Promise<void>,
): Promise<void> {
  const { cluster } = test.current;
  const [status] = await waitUntilServing(cluster);
  const leader = status?.leader ?? '';
  await cluster.killSlot(leader);
  await meanwhile();
  await cluster.startSlot(leader);
  await waitUntilServing(cluster);
}
