/** Which secrets the workloads of a manifest receive. */
import type { ValidatedManifest } from '@witan/manifest';

/** Workload names by secret name, including secrets that have no value. */
export function usersOf({ workloads }: ValidatedManifest): ReadonlyMap<string, readonly string[]> {
  const users = new Map<string, string[]>();
  for (const { name: workload, importedSecrets, brokerSecrets } of workloads.values()) {
    for (const name of new Set([...importedSecrets, ...brokerSecrets])) {
      const known = users.get(name) ?? [];
      known.push(workload);
      users.set(name, known);
    }
  }
  return users;
}

/** The names of all secrets that workloads of a manifest use. */
export function secretsOf(manifest: ValidatedManifest): readonly string[] {
  return [...manifest.workloads.values()].flatMap(({ secrets }) => secrets.map(({ name }) => name));
}
