/** The certificate names of Services that select a member or a role, which only the mesh knows. */
import { workloadsBehind, type Mesh } from '@witan/manifest';
import { NAMES_MAX, scoped } from '../services.ts';

interface Named {
  readonly name: string;
  readonly dnsNames: readonly string[];
  readonly warnings: readonly string[];
}

/** Every pod of the workload gets them. For the Service of one member, the proxy checks the pod. */
export function withServiceNames<Workload extends Named>(
  workload: Workload,
  mesh: Mesh | undefined,
): Workload {
  const own = mesh?.workloads.get(workload.name)?.namespace;
  if (own === undefined || workload.dnsNames.length >= NAMES_MAX) return workload;
  const added = [...(mesh?.services.values() ?? [])].flatMap((service) => {
    const [name = '', namespace] = service.name.split('.');
    const isBehind = namespace === own && workloadsBehind(service).includes(workload.name);
    return isBehind ? scoped(name, own) : [];
  });
  const names = [...new Set([...workload.dnsNames, ...added])];
  const warnings = [
    ...workload.warnings,
    ...(names.length > NAMES_MAX ? [tooManyNames(names)] : []),
  ];
  return { ...workload, dnsNames: names.slice(0, NAMES_MAX), warnings };
}

/** The warning for more names than a certificate can have. */
export function tooManyNames(names: readonly string[]): string {
  return (
    `a certificate has at most ${NAMES_MAX} DNS names, so it lacks ${names[NAMES_MAX]} and all ` +
    'later ones; list the names that clients use, or a wildcard, in witan.dev/dns-names'
  );
}
