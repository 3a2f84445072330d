/** Brings the held values of a release into the cluster, and to its pods. */
import type { GenerateResult } from '../generate/generate.ts';
import { initdataOf, isKind, titleOf, type KubeObject } from '../../kubernetes/objects.ts';
import { importSecrets, storedSecrets } from '../deploy/secrets.ts';
import type { Session } from '../deploy/session.ts';
import { configurationOf } from '../../protections/documents.ts';
import { placeholderFor, planImport, refuseCopies, secretValuesIn, type HeldPlan } from './held.ts';
import type { Inputs } from './record.ts';
import { isHook, type ReleaseJob } from './release.ts';
import type { OfflineRenderer, OfflineRendering } from './render.ts';
import type { Previous } from './values.ts';

/** The values to import. */
export interface HeldChange extends Pick<HeldPlan, 'values' | 'digests'> {
  /** The names among them that have another value now. */
  readonly replaced: readonly string[];
  /** What Kubernetes gets instead of the values. */
  readonly placeholder: string;
}

/**
 * @param previous undefined for a first installation
 * @throws CliError CLI_HELD_VALUE_EXPOSED, CLI_KUBECTL_FAILED; ClientError
 */
export async function checkHeld(
  { session, helm }: ReleaseJob,
  { held, files }: GenerateResult,
  renderer: OfflineRenderer,
  previous: Previous | undefined,
): Promise<HeldChange> {
  if (held.length === 0)
    return { values: new Map(), digests: new Map(), replaced: [], placeholder: '' };
  const { steps, active, keys } = session;
  const before = previous?.inputs?.held ?? {};
  // With too few keys, the owners import a changed value themselves.
  const isAlone = keys.length < (active?.manifest.updateThreshold ?? 1);
  const valuesOf = (one?: OfflineRendering) => secretValuesIn(one?.files ?? [], helm.namespace);
  const first = valuesOf(await renderer.first());
  const second = valuesOf(await renderer.second());
  const secrets = new Map(
    held.map(({ namespace, secret: name }) => [
      `${namespace}/${name}`,
      { apiVersion: 'v1', kind: 'Secret', metadata: { namespace, name } },
    ]),
  );
  const live = await steps.live([...secrets.values()]);
  const asFiles = live.map((one) => ({ name: titleOf(one), text: JSON.stringify(one) }));
  const stored: Awaited<ReturnType<typeof storedSecrets>> =
    active === undefined ? new Map() : await storedSecrets(session);
  const names = held.map(({ name }) => name);
  const inCluster = secretValuesIn(asFiles, helm.namespace);
  const known = { inCluster, stored, before, areLeftOver: previous === undefined && !isAlone };
  const plan = planImport({ names, offline: [first, second], ...known });
  const offline = [...first].filter(([name]) => names.includes(name));
  const rendered = held.map(({ name, value }) => [name, value] as const);
  refuseCopies(files, [...rendered, ...offline], plan.generated);
  for (const line of plan.notes) steps.noteOnce(line);
  const replaced = [...plan.values.keys()].filter((name) => stored.has(name));
  const isDone = (name: string): boolean =>
    isAlone && (stored.get(name)?.version ?? 0) > (before[name]?.version ?? Infinity);
  const values = new Map([...plan.values].filter(([name]) => !isDone(name)));
  return { values, digests: plan.digests, replaced, placeholder: placeholderFor(inCluster) };
}

/** @returns the entries for the release's record */
export async function importHeld(
  session: Session,
  { values, digests }: HeldChange,
): Promise<Inputs['held']> {
  if (digests.size === 0) return {};
  await importSecrets(session, values);
  const stored = await storedSecrets(session);
  const versionOf = (name: string): number => stored.get(name)?.version ?? 0;
  return Object.fromEntries(
    [...digests].map(([name, digest]) => [name, { digest, version: versionOf(name) }]),
  );
}

/**
 * Does what a chart's checksum annotation does, which `generate` removes for held Secrets.
 * Workloads whose pods change anyway are left alone.
 */
export async function restartUsers(
  { session: { steps, active } }: ReleaseJob,
  replaced: readonly string[],
  { workloads }: GenerateResult,
  objects: readonly KubeObject[],
): Promise<void> {
  const users = workloads.filter(({ name, hostData, importedSecrets }) => {
    const [newest] = active?.manifest.workloads.get(name)?.referenceValues ?? [];
    const isSame = newest !== undefined && configurationOf(newest) === hostData;
    return isSame && importedSecrets.some((one) => replaced.includes(one));
  });
  for (const object of objects) {
    if (isHook(object) || !isKind(object, 'Deployment', 'StatefulSet', 'DaemonSet')) continue;
    if (!users.some(({ hostData }) => hostData === initdataOf(object)?.digest)) continue;
    const { name, namespace } = object.metadata;
    const target = [`${object.kind.toLowerCase()}/${name}`, '--namespace', namespace];
    await steps.kubectl(['rollout', 'restart', ...target]);
  }
}
