/** Finds the names and secrets that an application shares with other workloads. */
import { ipAddressKey } from './names.ts';
import type { ValidatedManifest, Workload } from './types.ts';

/** Something that identifies a workload's pods, or that only they should know. */
export interface WorkloadClaim {
  readonly kind: 'DNS name' | 'IP address' | 'shared secret' | 'imported secret';
  readonly name: string;
  readonly workload: Workload;
}

/** @param active whose overlaps are known already; undefined lists all */
export function newOverlaps(
  active: ValidatedManifest | undefined,
  merged: ValidatedManifest,
  application: string | undefined,
): readonly (readonly [own: WorkloadClaim, other: WorkloadClaim])[] {
  const isOwn = (one: Workload | undefined): boolean =>
    one !== undefined && one.application === application;
  const keyOf = ({ kind, name }: WorkloadClaim): string => `${kind} ${name}`;
  const formers = [...(active?.workloads.values() ?? [])].filter(
    (one) => isOwn(one) || isOwn(merged.workloads.get(one.name)),
  );
  const known = new Set(formers.flatMap(claimsOf).map(keyOf));
  const all = [...merged.workloads.values()];
  const added = all.filter(isOwn).flatMap(claimsOf);
  const others = all.filter((one) => !isOwn(one)).flatMap(claimsOf);
  const byGroup = Map.groupBy(others, groupOf);
  return added
    .filter((own) => !known.has(keyOf(own)))
    .flatMap((own) =>
      (byGroup.get(groupOf(own)) ?? [])
        .filter((other) => overlap(own.name, other.name) || overlap(other.name, own.name))
        .map((other) => [own, other] as const),
    );
}

function claimsOf(workload: Workload): readonly WorkloadClaim[] {
  const { dnsNames, ordinals, ipAddresses, secrets, importedSecrets, brokerSecrets } = workload;
  const claims = (
    kind: WorkloadClaim['kind'],
    names: readonly string[],
  ): readonly WorkloadClaim[] => names.map((name) => ({ kind, name, workload }));
  const shared = secrets.filter(({ kind }) => kind === 'shared').map(({ name }) => name);
  return [
    ...claims('DNS name', [...dnsNames, ...ordinals.dnsNames]),
    ...claims(
      'IP address',
      ipAddresses.map((one) => ipAddressKey(one) ?? one),
    ),
    ...claims('shared secret', shared),
    ...claims('imported secret', [...importedSecrets, ...brokerSecrets]),
  ];
}

/** Claims can overlap only within a group. Wildcards and ordinals are in the first label. */
function groupOf({ kind, name }: WorkloadClaim): string {
  return `${kind} ${kind === 'DNS name' ? name.replace(/^[^.]*/, '') : name}`;
}

/** Whether `pattern` stands for `name`, which is in the same group. */
function overlap(pattern: string, name: string): boolean {
  if (pattern === name || pattern.startsWith('*.')) return true;
  const [prefix = '', suffix] = pattern.split('{ordinal}');
  if (suffix === undefined || !name.startsWith(prefix) || !name.endsWith(suffix)) return false;
  return /^\d+$/.test(name.slice(prefix.length, name.length - suffix.length));
}

/** Kubernetes lets two namespaces have a Service of one name. Its full names are claims too. */
export function areInOtherNamespaces(own: WorkloadClaim, other: WorkloadClaim): boolean {
  const namespacesOf = ({ name, workload }: WorkloadClaim): readonly string[] =>
    claimsOf(workload)
      .filter((one) => one.kind === 'DNS name' && one.name.startsWith(`${name}.`))
      .flatMap((one) => /^([^.]+)\.svc$/.exec(one.name.slice(name.length + 1))?.[1] ?? []);
  if (own.kind !== 'DNS name') return false;
  const [left, right] = [namespacesOf(own), namespacesOf(other)];
  return left.length > 0 && right.length > 0 && !left.some((one) => right.includes(one));
}
