/** Tells signers and verifiers what deploy keys can do, and what a removed one leaves (I13). */
import {
  areInOtherNamespaces,
  endpointText,
  newOverlaps,
  targetsOfCall,
  type MeshEndpoint,
  type ValidatedManifest,
  type Workload,
} from '@witan/manifest';
import type { Review } from './list.ts';
import { labelOf } from './subjects.ts';

/**
 * Adds an item for each application with deployers, and advice for each that is new or differs.
 *
 * @param application lists only its deployers, and those who reach it
 */
export function withDeployers(
  review: Review,
  before: ValidatedManifest | undefined,
  after: ValidatedManifest,
  application?: string,
): Review {
  const [items, advice] = [[...review.items], [...review.advice]];
  for (const name of after.deployers.keys()) {
    const text = powersOf(after, name);
    const isNew = before !== undefined && powersOf(before, name) !== text;
    if (!isNew && application !== undefined && !reaches(after, name, application)) continue;
    const subjects = workloadsOf(after, name).map((one) => one.name);
    items.push({ id: 'deployers', level: 'ok', subjects, text, isNew });
    if (isNew || before === undefined) advice.push(`Note: ${text}.`);
  }
  return { ...review, items, advice };
}

/** A line for each set of deployers that can get at an application's data. */
export function deployerNotes(
  manifest: ValidatedManifest,
  application: string | undefined,
): readonly string[] {
  return [...manifest.deployers.keys()]
    .filter((name) => reaches(manifest, name, application))
    .map((name) => `Note: ${powersOf(manifest, name)}.`);
}

/** What stays after a deploy key of the application was removed. */
export function leftBehind(
  manifest: ValidatedManifest,
  application: string,
): Readonly<Record<'acceptedPods' | 'secretsToReplace' | 'shared', readonly string[]>> {
  const own = workloadsOf(manifest, application);
  const pods = own.flatMap((one) => one.referenceValues.map((each) => labelOf(one.name, each)));
  const secrets = own.flatMap((one) => [
    ...[...one.importedSecrets, ...one.brokerSecrets].map((name) => `imported secret ${name}`),
    ...one.secrets.map(({ name }) => `derived secret ${name}`),
    ...one.transitKeys.map((name) => `transit key ${one.name}/${name}`),
    ...(one.encryptedVolumes.length > 0 ? [`encrypted volumes of ${one.name}`] : []),
  ]);
  return {
    acceptedPods: sorted(pods),
    secretsToReplace: sorted(secrets),
    shared: sorted(outside(manifest, application).map(({ text }) => text)),
  };
}

function powersOf(manifest: ValidatedManifest, application: string): string {
  const grant = manifest.deployers.get(application);
  if (grant === undefined) return '';
  const keys = grant.keys.map(({ name, fingerprint }) => `${name} ${fingerprint.slice(0, 12)}`);
  const shared = sorted(outside(manifest, application).map(({ text }) => text));
  return (
    `${grant.threshold} of the deploy keys ${keys.join(', ')}${grant.paused ? ' (paused)' : ''} ` +
    `can run any program as application ${application} without the owners, with its secrets, ` +
    `volumes, tokens and calls${shared.length > 0 ? `, including ${shared.join(', ')}` : ''}`
  );
}

function reaches(manifest: ValidatedManifest, from: string, to: string | undefined): boolean {
  return from === to || outside(manifest, from).some(({ other }) => other.application === to);
}

/** The secrets, names and calls that connect an application with other workloads. */
function outside(
  manifest: ValidatedManifest,
  application: string,
): readonly { readonly other: Workload; readonly text: string }[] {
  const claims = newOverlaps(undefined, manifest, application)
    .filter((pair) => !areInOtherNamespaces(...pair))
    .map(([, { kind, name, workload: other }]) => ({
      other,
      text: `${kind} ${name} (also of ${other.application ?? other.name})`,
    }));
  const { mesh, workloads } = manifest;
  const targets = workloadsOf(manifest, application).flatMap(({ name }): MeshEndpoint[] => {
    const own = mesh?.workloads.get(name);
    if (mesh === undefined || own === undefined) return [];
    return [...own.calls.flatMap((call) => targetsOfCall(mesh, call)), ...own.callsPods];
  });
  const calls = targets.flatMap((to) => {
    const other = workloads.get(to.name);
    if (other === undefined || other.application === application) return [];
    return { other, text: `calls to ${endpointText(to)}` };
  });
  return [...claims, ...calls];
}

function workloadsOf({ workloads }: ValidatedManifest, application: string): readonly Workload[] {
  return [...workloads.values()].filter((one) => one.application === application);
}

function sorted(texts: readonly string[]): readonly string[] {
  return [...new Set(texts)].toSorted();
}
