/**
 * Checks that every rotation and slot change was approved by the owners of the manifest active at
 * the time, for that position in the history, and that none in the audit log is missing.
 */
import { nodeCrypto } from '@witan/keys';
import { ManifestError, checkRecordedChanges, prunedBefore, rotationText } from '@witan/manifest';
import { countOf, type RecordedChanges } from '../../owner/recorded-changes.ts';
import type { FollowedLog } from '../follow-log.ts';
import type { SettledFacts, VerifyFacts } from '../facts.ts';
import { failed, passed, skipped, type Outcome } from './outcome.ts';

export function checkChanges({ settled, manifests, log }: VerifyFacts): Outcome {
  if (settled.length === 0) return skipped('no replica could be verified');
  let [rotations, slots, unchecked] = [0, 0, 0];
  for (const facts of settled) {
    const { changes, endpoint } = facts;
    const manifestOf = (generation: number) => {
      const hash = facts.history.history.hashes[generation - 1];
      return hash === undefined ? undefined : manifests.get(hash);
    };
    try {
      unchecked = Math.max(unchecked, checkAll(facts, changes, manifestOf));
    } catch (error) {
      if (!(error instanceof ManifestError)) throw error;
      const { path, expected, found } = error.fields;
      const detail = `${endpoint}: ${String(path)}: ${error.message}`;
      return { ...failed(detail, String(expected), String(found)), code: error.code };
    }
    const missing = missingOf(changes, log);
    if (missing !== undefined) {
      const detail = `${endpoint}: a change in the audit log is missing from the records`;
      return { ...failed(detail, missing, 'no such record'), code: 'CLIENT_LOG_INCONSISTENT' };
    }
    rotations = Math.max(rotations, countOf(changes.rotations));
    slots = Math.max(slots, countOf(changes.slotChanges));
  }
  const rest =
    unchecked === 0 ? '' : `; ${unchecked} as recorded by the replicas (manifests pruned)`;
  return passed(`${rotations} rotation steps, ${slots} slot changes${rest}`);
}

function checkAll(
  { deployment, history }: SettledFacts,
  { rotations, slotChanges }: RecordedChanges,
  manifestOf: Parameters<typeof checkRecordedChanges>[1]['manifestOf'],
): number {
  const { clusterId } = deployment;
  const { recoveries } = history.recovered;
  const check = { clusterId, history: history.history, recoveries, manifestOf, crypto: nodeCrypto };
  return checkRecordedChanges(rotations, check) + checkRecordedChanges(slotChanges, check);
}

/** Changes that appear in the audit log but not in the records. */
function missingOf(
  { rotations, slotChanges, asOfIndex }: RecordedChanges,
  log: FollowedLog | undefined,
): string | undefined {
  for (const { leaf } of log?.events ?? []) {
    if (leaf.index > asOfIndex) continue;
    if (leaf.kind === 'rotation' && leaf.number > prunedBefore(rotations)) {
      const record = rotations[leaf.number - 1 - prunedBefore(rotations)];
      const isIt = record?.kind === 'rotation' && rotationText(record.step) === leaf.step;
      if (!isIt) return `rotation ${leaf.number}: ${leaf.step}`;
    }
    if (leaf.kind === 'slots' && leaf.number > prunedBefore(slotChanges)) {
      const record = slotChanges[leaf.number - 1 - prunedBefore(slotChanges)];
      const isIt = record?.kind === 'slots' && record.to.join() === leaf.slots.join();
      if (!isIt) return `slots ${leaf.number}: ${leaf.slots.join(', ')}`;
    }
  }
  return undefined;
}
