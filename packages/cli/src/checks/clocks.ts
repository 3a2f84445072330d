/** Handles clock skew, because the leader's clock decides expiry (I5). */
import { APPROVAL_LIFETIME_MS_MAX } from '@witan/manifest';
import type { CommandContext } from '../context.ts';
import { CliError, wrongOption } from '../errors.ts';

const CLOCKS_APART_MS = 5 * 60_000;
const OFFSET = 'WITAN_CLOCK_OFFSET_MINUTES';

/**
 * Seconds that the owner adds to this machine's clock for approvals and withdrawals. Only the owner
 * may choose this, because a withdrawal without it does not cover an approval with it (I15).
 *
 * @throws CliError CLI_USAGE
 */
export function clockOffset({ env }: CommandContext): number {
  const found = env[OFFSET] || '0';
  const seconds = Number(found) * 60;
  if (/^[+-]?\d{1,9}$/.test(found) && Date.now() + seconds * 1000 >= 0) return seconds;
  const expected = 'whole minutes, such as 86400 or -60, that give a date after 1970';
  throw wrongOption({ option: OFFSET, expected, found });
}

/**
 * @param clusterMs the cluster's clock, milliseconds since 1970
 * @throws CliError CLI_USAGE for an offset that is no longer needed
 */
export function noteClocks(context: CommandContext, clusterMs: number): void {
  const [aheadMs, offset] = [clusterMs - Date.now(), clockOffset(context)];
  if (Math.abs(aheadMs) < CLOCKS_APART_MS) {
    if (offset === 0) return;
    throw new CliError('CLI_USAGE', `the cluster's clock agrees with this one; unset ${OFFSET}`);
  }
  const minutes = Math.round(aheadMs / 60_000);
  const side = aheadMs > 0 ? 'behind' : 'ahead of';
  const advice =
    offset === 0
      ? 'approvals of immediate changes last up to 30 days to allow for that. If one is rejected ' +
        `as expired or too long-lived, correct the clock, or set ${OFFSET}=${minutes}. An ` +
        'unused approval can then stay valid until the next cluster-wide update'
      : `${OFFSET} moves approvals and withdrawals by ${offset / 60} minutes. To cancel an ` +
        'approval after the clock is corrected, update the manifest with --previous';
  context.printer.note(
    `This machine's clock is ${Math.abs(minutes)} minutes ${side} the cluster's: ${advice}.\n`,
  );
}

/**
 * Adjusts an approval's default lifetime, so that a wrong clock on either side locks out no owner.
 * The later clock counts, because the replica that responded may not be the leader.
 * The host controls that replica's clock, so the result never exceeds what a withdrawal covers.
 *
 * @returns seconds from now on this machine's clock
 */
export function allowingForSkew(context: CommandContext, seconds: number): number {
  const offset = clockOffset(context);
  if (offset !== 0) return offset + seconds;
  const { clients = [] } = context;
  const aheadMs = clients.findLast(({ clockAheadMs }) => clockAheadMs !== 0)?.clockAheadMs ?? 0;
  if (Math.abs(aheadMs) < CLOCKS_APART_MS) return seconds;
  const latestMs = Math.min(0, aheadMs) + APPROVAL_LIFETIME_MS_MAX - CLOCKS_APART_MS;
  return Math.floor(Math.min(Math.max(0, aheadMs) + seconds * 1000, latestMs) / 1000);
}
