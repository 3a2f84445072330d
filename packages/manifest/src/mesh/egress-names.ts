/** Matches the names that pods look up against egress entries. */
import type { MeshView } from '../document/mesh-types.ts';
import { qualifiedNames } from '../document/mesh-names.ts';

const API_SERVER = 'kubernetes.default';

/** Whether the name in an egress entry covers a host name. A wildcard is one or more labels. */
export function egressCovers(pattern: string, name: string): boolean {
  return pattern.startsWith('*.') ? name.endsWith(pattern.slice(1)) : name === pattern;
}

/**
 * The names that the search list of Kubernetes gives to the name in an egress entry, the fully
 * qualified one first. Empty unless it names a Service, or a pod of one.
 */
export function egressSynonyms(
  name: string,
  { namespace, clusterDomain }: Pick<MeshView, 'namespace' | 'clusterDomain'>,
): readonly string[] {
  const suffix = ['.svc', `.svc.${clusterDomain}`].find((one) => name.endsWith(one)) ?? '';
  const labels = name.slice(0, name.length - suffix.length).split('.');
  if (labels.length === 1 && suffix === '') labels.push(namespace);
  const service = labels.join('.');
  const isLocal = labels.at(-1) === namespace;
  const isService = suffix !== '' || (labels.length === 2 && (isLocal || service === API_SERVER));
  if (!isService || labels.length < 2 || labels[0] === '*') return [];
  const short = isLocal ? [labels.slice(0, -1).join('.')] : [];
  return [...qualifiedNames(service, clusterDomain), ...short];
}
