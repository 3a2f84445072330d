/** Conditions under which replacing the Coordinators would lose the quorum or cut off pods. */
import type { MembersAnswer } from '@witan/client';
import type { ValidatedManifest } from '@witan/manifest';
import { fieldsOf } from '@witan/core';
import { initdataOf, type KubeObject } from '../../kubernetes/objects.ts';
import type { Steps } from '../../kubernetes/steps.ts';
import { configurationOf, type Documents } from '../../protections/documents.ts';
import { blocked } from '../../installation/live.ts';

/** The slots that have no reachable voter. */
export function slotsDown(
  { members }: Pick<MembersAnswer, 'members'>,
  slots: readonly string[],
): readonly string[] {
  const voting = members.filter(({ role, reachable }) => role !== 'learner' && reachable);
  return slots.filter((slot) => !voting.some((member) => member.slot === slot));
}

/** @throws CliError CLI_UPGRADE_BLOCKED if the successor of a stopped replica could not join */
export function requireReplaceable(
  replicas: number,
  deployment: { readonly unconfirmed?: boolean },
): void {
  if (replicas === 1) {
    throw blocked(
      'a single replica cannot be replaced without a recovery',
      'run witan scale 3, or see docs/operate/upgrade.md',
    );
  }
  if (deployment.unconfirmed === true) {
    throw blocked(
      'the cluster has recovered without its owners, and admits no other build',
      'run witan cluster confirm',
    );
  }
}

/**
 * A partition releases the pods from the last to the first. So only the last slots may be down:
 * reaching an earlier one would stop a second replica.
 *
 * @throws CliError CLI_UPGRADE_BLOCKED
 */
export function requireHealthy(
  answer: Pick<MembersAnswer, 'members'>,
  slots: readonly string[],
): void {
  const down = slotsDown(answer, slots);
  const early = down.filter((slot) => slots.indexOf(slot) < slots.length - down.length);
  if (early.length === 0) return;
  throw blocked(
    `a rolling update could lose the quorum while ${early.join(', ')} has no voter`,
    'repair or delete that pod, wait until witan cluster members lists it, and rerun this command',
  );
}

/**
 * The workloads whose pods would refuse the new Coordinators, because they have other builds
 * measured in, and those whose initdata is neither in a file nor on a running pod.
 */
export async function workloadsAtRisk(
  steps: Steps,
  { workloads }: ValidatedManifest,
  local: Documents,
  hostData: string,
): Promise<Readonly<Record<'refusing' | 'unknown', readonly string[]>>> {
  const entries = [...workloads.values()].flatMap(({ name, referenceValues }) =>
    referenceValues.map((values) => ({ name, digest: configurationOf(values) })),
  );
  const isComplete = entries.every(({ digest }) => local.has(digest));
  const documents = isComplete ? local : new Map([...(await ofRunningPods(steps)), ...local]);
  const named = (matches: (digest: string) => boolean): readonly string[] => [
    ...new Set(entries.filter(({ digest }) => matches(digest)).map(({ name }) => name)),
  ];
  return {
    refusing: named((digest) => {
      const { referenceValues } = fieldsOf(documents.get(digest)?.settings['coordinator']);
      return referenceValues !== undefined && !JSON.stringify(referenceValues).includes(hostData);
    }),
    unknown: named((digest) => !documents.has(digest)),
  };
}

/** Empty if the user may not list pods in all namespaces. */
async function ofRunningPods(steps: Steps): Promise<Documents> {
  const { ok, stdout } = await steps.query(['get', 'pods', '--all-namespaces', '--output=json']);
  const { items } = JSON.parse(ok ? stdout : '{"items":[]}') as { readonly items: KubeObject[] };
  return new Map(items.flatMap((pod) => initdataOf(pod) ?? []).map((one) => [one.digest, one]));
}
