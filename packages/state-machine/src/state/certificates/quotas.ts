/** Keeps applications from using up the certificate records or the CRL of the others (I17). */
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
  /** Those of holders of volumes, revoked or not. A pod can get them revoked without an update. */
  holders: number;
  hasVolumes: boolean;
}

interface Census {
  readonly records: number;
  /** Revoked certificates of the active CA that have not expired. */
  readonly revoked: number;
  /** Its valid certificates of holders of volumes. */
  readonly displaceable: number;
  /** By workload. The workloads of an application have the same object. */
  readonly shares: ReadonlyMap<string, Share>;
  readonly largest: Pick<Share, 'records' | 'valid'>;
}

function censusOf(view: StateView, { workloads }: ValidatedManifest, nowMs: number): Census {
  const isShared = new Set([...workloads.values()].map(({ application }) => application)).size > 1;
  const [shares, applications] = [new Map<string, Share>(), new Map<string | undefined, Share>()];
  for (const { name, application, encryptedVolumes } of workloads.values()) {
    const share = applications.get(application) ?? {
      records: 0,
      valid: 0,
      holders: 0,
      hasVolumes: false,
    };
    share.hasVolumes ||= encryptedVolumes.length > 0;
    if (isShared && application !== undefined) applications.set(application, share);
    shares.set(name, share);
  }
  const sinceIndex = view.certificates.cas.at(-1)?.sinceIndex ?? Infinity;
  const largest = { records: 0, valid: 0 };
  let [records, revoked, displaceable] = [0, 0, 0];
  for (const record of view.issued()) {
    const isListable = record.index > sinceIndex && record.notAfterMs > nowMs;
    const isRevoked = isListable && view.revocationOf(record) !== undefined;
    if (isRevoked) revoked += 1;
    if (isPostdated(record, nowMs) || record.notAfterMs + ISSUED_GRACE_MS < nowMs) continue;
    records += 1;
    const share = shares.get(record.workload);
    if (share === undefined) continue;
    share.records += 1;
    if (isListable && !isRevoked) share.valid += 1;
    if (isListable && view.volumes.certificateOf(record.serial)?.tokenSha256 !== undefined) {
      share.holders += 1;
      if (!isRevoked) displaceable += 1;
    }
    largest.records = Math.max(largest.records, share.records);
    largest.valid = Math.max(largest.valid, share.valid);
  }
  return { records, revoked, displaceable, shares, largest };
}

/** Whether removing an application, or displacing all holders, would use the CRL's reserve. */
export function isCrlNearlyFull(view: StateView, next: ValidatedManifest, nowMs: number): boolean {
  const entriesMax = view.certificateLimits.revoked * (1 - RESERVE);
  if (view.issuedCount <= entriesMax) return false;
  const { revoked, displaceable, largest } = censusOf(view, next, nowMs);
  return revoked + Math.max(largest.valid, displaceable) > entriesMax;
}

/** The records, or the CRL entries that pods can cause. */
interface Pool {
  readonly capacity: number;
  readonly free: number;
  /** By application. */
  readonly uses: readonly number[];
}

/**
 * What is left for an application that uses `own`, after the others have caught up with it. Each
 * can so claim an equal part of half the capacity, whatever the others do.
 */
function roomIn({ capacity, free, uses }: Pool, own: number = Infinity): number {
  const level = Math.min(own, Math.floor(capacity / 2 / uses.length));
  return uses.reduce((left, used) => left - Math.max(0, level - used), free);
}

/** A census scans all records, so it is reused while no application can have reached a limit. */
const latest = new WeakMap<StateView, Quotas & { key: string; index: number; atMs: number }>();
/** Near a limit, it is reused for this part of the limit, and at most for a minute. */
const PRECISION = 1 / 128;
const REUSED_MS = 60_000;

interface Quotas {
  /** The number of certificates before any limit can be reached. */
  readonly room: number;
  readonly reachedBy: (workload: string) => number | undefined;
}

function quotasOf(view: StateView, census: Census, issuedMax: number): Quotas {
  const { shares, revoked, largest } = census;
  const all = [...new Set(shares.values())];
  const entriesMax = view.certificateLimits.revoked;
  const recordsMax = issuedMax / Math.min(2, shares.size);
  const validMax =
    hasStableCa(view) && shares.size > 1
      ? Math.max(entriesMax * RESERVE, entriesMax - revoked)
      : Infinity;
  const records: Pool = {
    capacity: issuedMax,
    free: issuedMax - census.records,
    uses: all.map((one) => one.records),
  };
  const entries: Pool = {
    capacity: entriesMax,
    free: entriesMax - revoked - census.displaceable,
    uses: all.filter((one) => one.hasVolumes).map((one) => one.holders),
  };
  const room = Math.min(
    recordsMax - largest.records,
    validMax - largest.valid,
    roomIn(records),
    roomIn(entries),
  );
  const reachedBy = (workload: string): number | undefined => {
    const share = shares.get(workload);
    if (share === undefined) return undefined;
    if (share.records >= recordsMax) return recordsMax;
    if (share.valid >= validMax) return validMax;
    if (roomIn(records, share.records) <= 0) return share.records;
    return share.hasVolumes && roomIn(entries, share.holders) <= 0 ? share.holders : undefined;
  };
  return { room, reachedBy };
}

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
  const least = Math.min(issuedMax, view.certificateLimits.revoked) / 2;
  if (manifest === undefined || view.issuedCount < least) return undefined;
  const key = `${view.generation} ${view.rotations.count}`;
  let quotas = latest.get(view);
  const tolerance = Math.abs(nowMs - (quotas?.atMs ?? 0)) < REUSED_MS ? least * PRECISION : 0;
  if (quotas?.key !== key || index - quotas.index >= Math.max(quotas.room, tolerance)) {
    quotas = {
      ...quotasOf(view, censusOf(view, manifest, nowMs), issuedMax),
      key,
      index,
      atMs: nowMs,
    };
    latest.set(view, quotas);
  }
  return quotas.room > 0 ? undefined : quotas.reachedBy(workload);
}
