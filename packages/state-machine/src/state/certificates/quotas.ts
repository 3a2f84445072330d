/** Keeps one application from using up the certificate records or the CRL of the others (I17). */
import type { ValidatedManifest } from '@witan/manifest';
import { ISSUED_GRACE_MS } from '../../limits.ts';
import type { StateView } from '../view.ts';
import { hasStableCa } from './mesh-cas.ts';
import { isPostdated } from './records.ts';

/** An application with less than this part of a CRL is never refused for it. */
const RESERVE = 1 / 8;

interface Share {
  records: number;
  /** Valid certificates of the active CA. */
  valid: number;
  /** Those that a change of a volume's holder has revoked, which needs no update. */
  displaced: number;
}

interface Census {
  /** Revoked certificates of the active CA that have not expired. */
  readonly revoked: number;
  /** By workload. The workloads of an application have the same object. */
  readonly shares: ReadonlyMap<string, Share>;
  readonly largest: Omit<Share, 'displaced'>;
}

function censusOf(view: StateView, { workloads }: ValidatedManifest, nowMs: number): Census {
  const isShared = new Set([...workloads.values()].map(({ application }) => application)).size > 1;
  const [shares, applications] = [new Map<string, Share>(), new Map<string | undefined, Share>()];
  for (const { name, application } of workloads.values()) {
    const share = applications.get(application) ?? { records: 0, valid: 0, displaced: 0 };
    if (isShared && application !== undefined) applications.set(application, share);
    shares.set(name, share);
  }
  const sinceIndex = view.certificates.cas.at(-1)?.sinceIndex ?? Infinity;
  const largest = { records: 0, valid: 0 };
  let revoked = 0;
  for (const record of view.issued()) {
    const isListable = record.index > sinceIndex && record.notAfterMs > nowMs;
    const isRevoked = isListable && view.revocationOf(record) !== undefined;
    if (isRevoked) revoked += 1;
    const share = shares.get(record.workload);
    if (share === undefined || isPostdated(record, nowMs)) continue;
    if (record.notAfterMs + ISSUED_GRACE_MS >= nowMs) share.records += 1;
    if (isListable && !isRevoked) share.valid += 1;
    if (isRevoked && view.volumes.certificateOf(record.serial)?.revokedAtMs !== undefined) {
      share.displaced += 1;
    }
    largest.records = Math.max(largest.records, share.records);
    largest.valid = Math.max(largest.valid, share.valid);
  }
  return { revoked, shares, largest };
}

/** Whether the removal of one more application would leave the active CA's CRL without reserve. */
export function isCrlNearlyFull(view: StateView, next: ValidatedManifest, nowMs: number): boolean {
  const entriesMax = view.certificateLimits.revoked * (1 - RESERVE);
  if (view.issuedCount <= entriesMax) return false;
  const { revoked, largest } = censusOf(view, next, nowMs);
  return revoked + largest.valid > entriesMax;
}

/** A census scans all records, so it is reused while no application can have reached a limit. */
const latest = new WeakMap<StateView, Census & { key: string; index: number; atMs: number }>();
/** Near a limit, it is reused for this part of the limit, and at most for a minute. */
const PRECISION = 1 / 256;
const REUSED_MS = 60_000;

/**
 * The limit that a workload's application has reached, if any. Only the leader enforces this, so
 * that replaying a log with more certificates still gives the same state.
 */
export function reachedQuota(
  view: StateView,
  workload: string,
  nowMs: number,
  issuedMax: number = view.certificateLimits.records,
): number | undefined {
  const { manifest, appliedIndex: index } = view;
  const isAlone = manifest?.workloads.size === 1;
  const recordsMax = issuedMax / (isAlone ? 1 : 2);
  const entriesMax = hasStableCa(view) && !isAlone ? view.certificateLimits.revoked : Infinity;
  const least = Math.min(recordsMax, entriesMax);
  if (manifest === undefined || view.issuedCount < least) return undefined;
  const key = `${view.generation} ${view.rotations.count}`;
  let census = latest.get(view);
  if (census?.key === key) {
    const { largest, revoked, atMs } = census;
    const room = Math.min(recordsMax - largest.records, entriesMax - revoked - largest.valid);
    const tolerance = Math.abs(nowMs - atMs) < REUSED_MS ? least * PRECISION : 0;
    if (index - census.index >= Math.max(room, tolerance)) census = undefined;
  }
  if (census?.key !== key) census = { ...censusOf(view, manifest, nowMs), key, index, atMs: nowMs };
  latest.set(view, census);
  const { records = 0, valid = 0, displaced = 0 } = census.shares.get(workload) ?? {};
  if (records >= recordsMax) return recordsMax;
  const validMax = Math.max(entriesMax * RESERVE, entriesMax - census.revoked);
  const isFull =
    valid >= validMax || (valid + displaced >= validMax && census.revoked + valid >= entriesMax);
  return isFull ? validMax : undefined;
}
