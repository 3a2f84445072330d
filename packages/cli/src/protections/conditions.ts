/** Applies the conditions that `generate` enforces to the initdata that a manifest accepts. */
import { unmetConditions, type PodPolicy, type UnmetConditions } from '@witan/kubernetes';
import type { Initdata } from './documents.ts';

const checked = new WeakMap<Initdata, UnmetConditions>();

/** The policy's data, if it is known what the rules make of it. */
export function currentPod({ rules }: Initdata): PodPolicy | undefined {
  return rules?.state === 'current' ? rules.pod : undefined;
}

/** For a workload. Undefined without current rules, which the item `policy` reports. */
export function unmetIn(initdata: Initdata): UnmetConditions | undefined {
  const pod = currentPod(initdata);
  if (pod === undefined) return undefined;
  const unmet = checked.get(initdata) ?? unmetConditions({ ...initdata, pod });
  checked.set(initdata, unmet);
  return unmet;
}

/** Whether the conditions of a protection are met, and those that every protection depends on. */
export function isInPlace(initdata: Initdata, protection: keyof UnmetConditions): boolean {
  const unmet = unmetIn(initdata);
  if (unmet === undefined) return false;
  const { ownContainers, startGate, mountOrder } = unmet;
  return [ownContainers, startGate, mountOrder, unmet[protection]].flat().length === 0;
}
