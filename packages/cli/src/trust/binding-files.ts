/** The bindings of a manifest's pods, from the initdata files that `witan generate` wrote. */
import type { Client, Deployment } from '@witan/client';
import { nodeCrypto } from '@witan/keys';
import { countFirstApprovals, type Approval, type ValidatedManifest } from '@witan/manifest';
import { bindingIn, type Binding } from '../protections/binding.ts';
import { configurationOf, readDocuments, type DocumentOptions } from '../protections/documents.ts';

/** By workload, the binding of its newest pods, where their initdata is found by its digest. */
export async function bindingsOf(
  { workloads }: Pick<ValidatedManifest, 'workloads'>,
  where: DocumentOptions,
): Promise<ReadonlyMap<string, Binding>> {
  const documents = await readDocuments(where);
  return new Map(
    [...workloads.values()].flatMap(({ name, referenceValues: [newest] }) => {
      const initdata = newest && documents.get(configurationOf(newest));
      const binding = initdata && bindingIn(initdata.bytes);
      return binding === undefined ? [] : [[name, binding] as const];
    }),
  );
}

/** A manifest that is about to be set. */
export interface Pending {
  readonly where: DocumentOptions;
  readonly manifest: ValidatedManifest;
  readonly approvals: readonly Approval[];
}

/** A warning about pods that will refuse this cluster, or the empty string. */
export async function warnOfRefusingPods(
  client: Client,
  { kind, clusterId }: Deployment,
  { where, manifest, approvals }: Pending,
): Promise<string> {
  const bindings = [...(await bindingsOf(manifest, where))];
  const isAsked = kind === 'settled' && bindings.some(([, { firstOwners }]) => firstOwners);
  const first = isAsked
    ? await client.getFirstTransition()
    : { manifestDigest: manifest.digest, approvals };
  const refuses = ({ clusterId: pinned = clusterId, firstOwners }: Binding): boolean =>
    pinned !== clusterId ||
    (firstOwners !== undefined &&
      countFirstApprovals(firstOwners, clusterId, first, nodeCrypto) < firstOwners.threshold);
  // One run of generate gives all pods one binding, so the first of them stands for the rest.
  const [name] = bindings.find(([, binding]) => refuses(binding)) ?? [];
  if (name === undefined) return '';
  return (
    `Warning: pods such as those of ${name} will not start: they were generated for another ` +
    'cluster, or for other first owners. See docs/security/pod-binding.md.\n'
  );
}
