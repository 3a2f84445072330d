/** Reports secrets that no backup has. Corresponds to the alert WitanBackupMissing. */
import type { ReplicaStatus } from '@witan/client';
import type { Finding } from './findings.ts';

type Status = Pick<ReplicaStatus, 'counters' | 'backupConfirmedBy' | 'appliedIndex'>;

const secondsOf = ({ counters }: Status): number => counters['backup_timestamp_seconds'] ?? 0;

/** Only the replica that served a backup knows of it. Any caller can report one, so it is named. */
export function backupFindings(statuses: readonly Status[]): readonly Finding[] {
  const [last] = statuses
    .filter(({ counters }) => 'backup_needed' in counters)
    .toSorted((a, b) => secondsOf(b) - secondsOf(a) || b.appliedIndex - a.appliedIndex);
  if (last === undefined) return [];
  const { backupConfirmedBy: host, counters } = last;
  const saved = `${host} reported a backup at ${new Date(secondsOf(last) * 1000).toJSON()}`;
  const check = 'backup';
  if (counters['backup_needed'] === 0) {
    const found = `${saved}; any caller can, so check that you have that file`;
    return host === undefined ? [] : [{ check, state: 'ok', found, next: '' }];
  }
  const found =
    host === undefined
      ? 'the cluster holds secrets or volume keys, and no running replica knows of a backup'
      : `secrets or keys have changed since ${saved}`;
  const next = 'run witan backup schedule, or witan backup save FILE for a single backup';
  return [{ check, state: 'warning', found, next }];
}
