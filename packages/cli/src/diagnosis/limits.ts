/** Reports the limits that are nearly reached. See docs/operate/limits.md. */
import type { ReplicaStatus } from '@witan/client';
import type { Finding } from './findings.ts';

/** The threshold of the alert WitanLimitNear. */
const NEAR = 0.8;

const PURGE = "list what no workload uses with witan purge '*', and delete it with --delete-data";
const REMOVE = 'remove applications, also uninstalled ones, with witan application remove';
const SCALE = 'add replicas, or raise their memory limit';
const WAYS_OUT: ReadonlyMap<string, string> = new Map([
  ['manifest_bytes', `retire old pods with witan application retire, or ${REMOVE}`],
  ['last_approved_bytes', 'remove unused owners, or have several owners approve the same update'],
  ['applications', REMOVE],
  ['workloads', REMOVE],
  ['revision_bytes', REMOVE],
  ['certificate_records', 'shorten the certificate lifetime of workloads whose pods restart often'],
  ['secret_names', PURGE],
  ['secret_bytes', PURGE],
  ['volume_records', PURGE],
  ['transit_keys', PURGE],
  ['rotated_secrets', 'run witan rotate seed, which drops the secrets that no workload uses'],
  ['connections', SCALE],
  ['watches', SCALE],
]);

/** One finding for each limit that is nearly reached on any replica, or else for the fullest. */
export function limitFindings(
  statuses: readonly Pick<ReplicaStatus, 'limits'>[],
): readonly Finding[] {
  const all = statuses
    .flatMap(({ limits = [] }) => limits)
    .toSorted((left, right) => right.used / right.limit - left.used / left.limit);
  return all
    .filter((one) => one === all.find(({ name }) => name === one.name))
    .filter(({ used, limit }, at) => at === 0 || used >= limit * NEAR)
    .map(({ name, used, limit }): Finding => {
      const found = `${name} is at ${Math.floor((100 * used) / limit)}% (${used} of ${limit})`;
      if (used < limit * NEAR)
        return {
          check: 'limits',
          state: 'ok',
          found: `${found}, and no other is higher`,
          next: '',
        };
      const next = WAYS_OUT.get(name) ?? 'see docs/operate/limits.md';
      return { check: 'limits', state: used < limit ? 'warning' : 'failed', found, next };
    });
}

/** Corresponds to the alert WitanMemoryShort. */
export function memoryFindings({
  slot,
  counters,
}: Pick<ReplicaStatus, 'slot' | 'counters'>): readonly Finding[] {
  const { memory_limit_bytes: limit = 0, memory_needed_bytes: needed = 0 } = counters;
  if (needed <= limit) return [];
  const found = `under full load, ${slot} can exceed its ${Math.floor(limit / 2 ** 20)} MiB`;
  const next = `run witan upgrade --memory ${needed / 2 ** 30}Gi (docs/install/sizing.md#memory)`;
  return [{ check: 'memory', state: 'warning', found, next }];
}
