/** The steps that `witan deploy` and `witan helm` share: generate, approve, retire and verify. */
import { pause } from '@witan/client';
import type { ValidatedManifest } from '@witan/manifest';
import { readManifestFile } from '../../manifests/manifest-file.ts';
import {
  retireApplication,
  type Updated,
  type UpdateOptions,
} from '../../approvals/application-update.ts';
import type { GenerateOptions, GenerateResult } from '../generate/generate.ts';
import { verify } from '../verify/verify.ts';
import { CliError } from '../../errors.ts';
import { shellWord } from '../../output/shell-word.ts';
import { configurationOf } from '../../protections/documents.ts';
import { hasFinished, initdataOf, isActive, titleOf } from '../../kubernetes/objects.ts';
import { resultOf, type Result } from '../../rollout/results.ts';
import type { Session } from './session.ts';
import type { GenerateSettings } from '../generate/config-file.ts';
import { partOf, rollingOutIn } from '../../applications/parts.ts';
import { acceptsAll } from '../../protections/retired.ts';

const POLL_INTERVAL_MS = 1_000;

/** Completes the user's options for `generate` with what the session knows. */
export function generateOptions(
  { steps, workspace, keep, version, publicKeys, areListed, registry }: Session,
  { owner: _named, ...settings }: GenerateSettings,
): GenerateSettings {
  const kubernetes = settings.kubernetes ?? (version && `1.${version.oldest}`);
  if (kubernetes === undefined)
    steps.noteOnce('Warning: the Kubernetes version is unknown, so native sidecars are not used.');
  const { upgradeDone: _done, ...first } = settings;
  const always: Partial<GenerateOptions> = {
    referenceValues: workspace.referenceValues,
    isApplied: true,
    ...(settings.registry === undefined && registry !== '' && { registry }),
    ...(kubernetes !== undefined && { kubernetes }),
    ...((keep === undefined || areListed) && publicKeys.length > 0 && { owner: publicKeys }),
  };
  return keep === undefined ? { ...first, ...always } : { ...settings, ...always, keep };
}

/** The options with which the session's owners sign. Other owners may add their approvals later. */
export function signingOptions({ workspace, keys }: Session): UpdateOptions {
  const { cluster, directory } = workspace;
  return { ...cluster, ownerKey: keys, initdata: [directory], propose: true };
}

/**
 * @param initdata a directory that other owners need in order to review the change
 * @throws CliError CLI_APPROVALS_PENDING
 */
export function requireApproved({ steps }: Session, updated: Updated, initdata?: string): Updated {
  if (updated.status === 'set') steps.noteOnce(`Generation ${updated.generation} is active.`);
  if (updated.sharesError !== undefined) throw updated.sharesError;
  if (updated.status !== 'pending') return updated;
  steps.context.printer.note(updated.text);
  const review = initdata === undefined ? '' : ` --initdata ${shellWord(initdata)}`;
  const command = `witan approve --proposal ${updated.proposal ?? ''} --owner-key KEY${review}`;
  throw new CliError('CLI_APPROVALS_PENDING', { fields: { command } });
}

/** What was rolled out. */
interface Rollout {
  readonly namespaces: readonly string[];
  /** The application file. */
  readonly manifest?: string;
  /** The user confirms that pods which were not replaced meet the new reference values. */
  readonly upgradeDone?: boolean | undefined;
}

/**
 * Stops accepting an application's earlier pods, as soon as they are gone. If one stays, as under
 * the update strategy `OnDelete`, the manifest stays as it is.
 *
 * @returns the generation that is active afterwards, and the pods that remain
 * @throws CliError CLI_PREVIOUS_VALUES_ACCEPTED, CLI_APPROVALS_PENDING, CLI_TRANSITION_STALE,
 *   CLI_KUBECTL_FAILED
 */
export async function retireOldPods(
  session: Session,
  application: string,
  updated: Updated,
  { namespaces, manifest, upgradeDone = false }: Rollout,
): Promise<{ readonly generation: number | undefined; readonly oldPods: readonly string[] }> {
  const { steps } = session;
  const old = oldDigests(updated.manifest, application);
  const unreplaced = manifest === undefined ? [] : await unreplacedIn(updated.manifest, manifest);
  const kept = unreplaced.filter((one) => one.isStricter && !upgradeDone).map(({ name }) => name);
  const oldPods = old.size === 0 ? [] : await remainingPods(session, namespaces, old);
  let active = updated;
  if (oldPods.length > 0) {
    steps.noteOnce(
      'Warning: the previous version stays accepted, because it still runs in ' +
        `${oldPods.join(', ')}. Replace these pods, and run this command again.`,
    );
  } else if (old.size > 0 || unreplaced.length > kept.length) {
    steps.noteOnce('Retiring the old pods.');
    const options = { ...signingOptions(session), ...(manifest !== undefined && { manifest }) };
    // The owner has seen these pods being replaced.
    const { printer } = steps.context;
    const quiet = printer.isVerbose ? printer : { ...printer, note: () => undefined };
    const context = { ...steps.context, printer: quiet };
    const retired = await retireApplication(context, application, options, kept);
    active = requireApproved(session, retired);
  }
  // A rollback has no application file that says which values to keep.
  const left = manifest === undefined ? rollingOutIn(partOf(active.manifest, application)) : [];
  if (left.length > 0 && oldPods.length === 0) {
    steps.noteOnce(
      `Warning: several guest images or minimum TCBs stay accepted for ${left.join(', ')}. ` +
        'To keep only the current ones, run witan helm upgrade with --upgrade-done.',
    );
  }
  if (kept.length === 0) return { generation: active.generation, oldPods };
  const fields = { application, workloads: kept.join(', ') };
  throw new CliError('CLI_PREVIOUS_VALUES_ACCEPTED', { fields });
}

/** Waits for terminating pods with these initdata digests. @returns those that stay */
async function remainingPods(
  { steps }: Session,
  namespaces: readonly string[],
  digests: ReadonlySet<string>,
): Promise<readonly string[]> {
  const deadlineMs = performance.now() + steps.timeoutMs;
  for (;;) {
    const pods = (await steps.pods(namespaces)).filter(
      (pod) => !hasFinished(pod) && digests.has(initdataOf(pod)?.digest ?? ''),
    );
    if (pods.length === 0 || pods.some(isActive) || performance.now() >= deadlineMs)
      return pods.map(titleOf);
    steps.noteOnce('Waiting for the old pods to stop.');
    await pause(POLL_INTERVAL_MS, steps.context.signal);
  }
}

/**
 * Workloads with new reference values but the same initdata, which Kubernetes does not restart. If
 * the values are stricter, even a restarted pod meets them only on an updated node.
 */
async function unreplacedIn(
  rolledOut: ValidatedManifest,
  path: string,
): Promise<readonly { readonly name: string; readonly isStricter: boolean }[]> {
  const { manifest } = await readManifestFile(path);
  return [...manifest.workloads].flatMap(([name, { referenceValues: wanted }]) => {
    const accepted = rolledOut.workloads.get(name)?.referenceValues ?? [];
    const hasOneInitdata = new Set(accepted.map(configurationOf)).size === 1;
    if (accepted.length <= wanted.length || !hasOneInitdata) return [];
    return [{ name, isStricter: !acceptsAll(wanted, accepted) }];
  });
}

/** A workload's first reference values are those of its newest pods. */
function oldDigests({ workloads }: ValidatedManifest, application: string): ReadonlySet<string> {
  const own = [...workloads.values()].filter((one) => one.application === application);
  return new Set(
    own.flatMap(({ referenceValues }) => {
      const [newest, ...others] = referenceValues.map(configurationOf);
      return others.filter((digest) => digest !== newest);
    }),
  );
}

/** @param manifest the file whose contents must be active @throws as `witan verify` */
export function verifyCluster(
  { steps, workspace }: Pick<Session, 'steps' | 'workspace'>,
  manifest?: string,
): Promise<Result<'Verify'>> {
  const { cluster, directory } = workspace;
  const { cluster: id, ...place } = cluster;
  // A new cluster has been pinned by now.
  const trust = { ...(id === 'new' ? place : cluster), initdata: [directory] };
  return resultOf<'Verify'>(steps.context, (context) =>
    verify(context, { ...trust, ...(manifest !== undefined && { manifest }) }),
  );
}

/** The last line of a report of `verify`. */
export function verdictOf({ text }: Result<'Verify'>): string {
  const lines = text.trimEnd().split('\n');
  return `${lines.findLast((line) => line.startsWith('Verified')) ?? lines.at(-1) ?? ''}\n`;
}

/** The namespace of each workload, by the digest of its initdata. */
export function namespacesOf({ workloads }: GenerateResult): ReadonlyMap<string, string> {
  return new Map(
    workloads.map(({ hostData, object }) => [hostData, object.split(/[ /]/)[1] ?? '']),
  );
}

/** Whether a pod needs the Pod Security level `privileged`. */
export function needsPrivileges({ simulated, workloads }: GenerateResult): boolean {
  return !simulated || workloads.some((one) => one.isMeshed || one.encryptedVolumes.length > 0);
}
