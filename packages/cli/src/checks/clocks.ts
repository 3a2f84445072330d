/** Handles clock skew, because the leader's clock decides expiry (I5). */
import { APPROVAL_LIFETIME_MS_MAX } from '@witan/manifest';
import type { CommandContext } from '../context.ts';

const CLOCKS_APART_MS = 5 * 60_000;

/** @param clusterMs the cluster's clock, milliseconds since 1970 */
export function noteClocks({ printer }: CommandContext, clusterMs: number): void {
  const apartMs = Date.now() - clusterMs;
  if (Math.abs(apartMs) < CLOCKS_APART_MS) return;
  const minutes = Math.round(Math.abs(apartMs) / 60_000);
  const side = apartMs < 0 ? 'behind' : 'ahead of';
  printer.note(
    `This machine's clock is ${minutes} minutes ${side} the cluster's: approvals of ` +
      'immediate changes last up to 30 days to allow for that, and others may be ' +
      'rejected as expired or too long-lived.\n',
  );
}

/**
 * Adjusts an approval's default lifetime, so that a wrong clock on either side locks out no owner.
 * The later clock counts, because the replica that responded may not be the leader.
 * The host controls that replica's clock, so the result never exceeds what a withdrawal covers.
 *
 * @returns seconds from now on this machine's clock
 */
export function allowingForSkew({ clients = [] }: CommandContext, seconds: number): number {
  const aheadMs = clients.findLast(({ clockAheadMs }) => clockAheadMs !== 0)?.clockAheadMs ?? 0;
  if (Math.abs(aheadMs) < CLOCKS_APART_MS) return seconds;
  const latestMs = Math.min(0, aheadMs) + APPROVAL_LIFETIME_MS_MAX - CLOCKS_APART_MS;
  return Math.floor(Math.min(Math.max(0, aheadMs) + seconds * 1000, latestMs) / 1000);
}
