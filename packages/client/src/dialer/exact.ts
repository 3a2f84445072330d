/** Compares an application in the active manifest with the versions that a user accepts. */
import { areInOtherNamespaces, mayCallAnyPort, newOverlaps, targetsOfCall } from '@witan/manifest';
import type { MeshWorkload, ValidatedManifest, Workload } from '@witan/manifest';
import { rulesOf, type Scope } from './rules.ts';

/**
 * Lists the pods, rules and sharing that none of the files has, and the rules that all of them have
 * but the active manifest lacks. Empty if the application is acceptable.
 *
 * @param application undefined for the workloads that belong to none
 * @param allowShared applications, or workloads without one, that may share with it and call it
 */
export function exactDifferences(
  active: ValidatedManifest,
  files: readonly ValidatedManifest[],
  application: string | undefined,
  allowShared: readonly string[] = [],
): readonly string[] {
  const scope = scopeOf(files, application);
  const linesIn = (manifest: ValidatedManifest): ReadonlySet<string> => {
    const { fixed, droppable } = rulesOf(manifest, scope);
    return new Set([...droppable, ...fixed, ...sharingIn(manifest, application, allowShared)]);
  };
  const [found, accepted] = [linesIn(active), files.map(linesIn)];
  const required = new Set(files.slice(0, 1).flatMap((file) => rulesOf(file, scope).fixed));
  return [
    ...[...found]
      .filter((line) => !accepted.some((one) => one.has(line)))
      .map((line) => `added ${line}`),
    ...[...required]
      .filter((line) => !found.has(line) && accepted.every((one) => one.has(line)))
      .map((line) => `removed ${line}`),
  ];
}

/** Every change of an application, including retired pods. */
export function changesOf(
  before: ValidatedManifest,
  after: ValidatedManifest,
  application: string | undefined,
): readonly string[] {
  const undone = exactDifferences(before, [after], application).filter((one) =>
    one.startsWith('added'),
  );
  const removed = undone.map((line) => line.replace('added', 'removed'));
  return [...new Set([...exactDifferences(after, [before], application), ...removed])];
}

/** A workload or Service of a file stays in scope if owners move it to another application. */
function scopeOf(files: readonly ValidatedManifest[], application: string | undefined): Scope {
  const entries = files.flatMap(({ workloads, mesh }) => [
    ...workloads.values(),
    ...(mesh?.services.values() ?? []),
  ]);
  const names = new Set(
    entries.filter((one) => one.application === application).map(({ name }) => name),
  );
  return {
    has: (entry) => entry.application === application || names.has(entry.name),
    mayCall: (from, to) =>
      files.some(({ mesh }) => {
        const caller = mesh?.workloads.get(from);
        return caller !== undefined && mayCallAnyPort(caller, mesh?.workloads.get(to));
      }),
  };
}

/** The secrets and names that other applications have too, and their calls to this one. */
function sharingIn(
  manifest: ValidatedManifest,
  application: string | undefined,
  allowed: readonly string[],
): readonly string[] {
  const lineOf = (other: Workload | MeshWorkload, what: string): readonly string[] => {
    const name = other.application ?? other.name;
    return allowed.includes(name) ? [] : [`${what} (--allow-shared ${name} accepts it)`];
  };
  const claims = newOverlaps(undefined, manifest, application)
    .filter(([own, other]) => !areInOtherNamespaces(own, other))
    .flatMap(([, { kind, name, workload }]) =>
      lineOf(workload, `${kind} ${name} for workload ${workload.name}`),
    );
  const { mesh } = manifest;
  if (mesh === undefined) return claims;
  const others = [...mesh.workloads.values()].filter((one) => one.application !== application);
  const calls = others.flatMap((other) => {
    const uninvited = other.calls.filter(({ name }) => {
      const service = mesh.services.get(name);
      const callers = service?.application === application ? (service?.callers ?? []) : [];
      return !callers.some((one) => one === '*' || one === other.application);
    });
    return [...uninvited.flatMap((call) => targetsOfCall(mesh, call)), ...other.callsPods]
      .filter(({ name }) => mesh.workloads.get(name)?.application === application)
      .flatMap(({ name, port }) => lineOf(other, `call from ${other.name} to ${name}:${port}`));
  });
  return [...claims, ...calls];
}
