/**
 * Sets the rule that lets an application's workloads call each other. Once owners have replaced it
 * with the calls that they observed, every update keeps those instead (I15).
 */
import { addressRangeOf, endpointText, targetsOfCall } from '@witan/manifest';
import type { Mesh, MeshEndpoint, MeshWorkload } from '@witan/manifest';

/** What decides the rule. */
export interface ApplicationCallInputs {
  /** The mesh of the active manifest. */
  readonly former: Mesh | undefined;
  readonly application?: string | undefined;
  /** Whether the pods may call each other, unless owners have tightened their rules. */
  readonly applicationCalls?: boolean | undefined;
}

/** The value of `applicationCalls` for all workloads of the deployment. */
function applicationRule(inputs: ApplicationCallInputs): MeshWorkload['applicationCalls'] {
  const isTightened = [...(inputs.former?.workloads.values() ?? [])].some(
    (one) => one.application === inputs.application && one.applicationCalls === 'listed',
  );
  if (isTightened) return 'listed';
  return inputs.applicationCalls === true ? 'any' : undefined;
}

/** Adds the rule, and the observed calls whose targets still exist. */
export function withApplicationCalls(
  mesh: Mesh,
  inputs: ApplicationCallInputs,
  warnings: string[],
): Mesh {
  const applicationCalls = applicationRule(inputs);
  const workloads = [...mesh.workloads].map(([name, now]): [string, MeshWorkload] => {
    const before = inputs.former?.workloads.get(name);
    if (applicationCalls === 'listed' && before === undefined) {
      warnings.push(
        `workload ${name} is new, and its application allows only listed calls; ` +
          '"witan calls tighten" adds those that it makes',
      );
    }
    const observed = applicationCalls === 'listed' ? (before?.observed ?? []) : [];
    const services = observed.filter((call) => targetsOfCall(mesh, call).length > 0);
    const pods = observed.filter((call) => mesh.workloads.has(call.name));
    const workload = {
      ...now,
      applicationCalls,
      calls: union(now.calls, services),
      callsPods: union(now.callsPods, pods),
      observed: [...services, ...pods],
    };
    warnings.push(...ambiguousAddresses(workload, mesh));
    return [name, workload];
  });
  return { ...mesh, workloads: new Map(workloads) };
}

/** A sidecar cannot tell the address of a pod from that of another server. */
function ambiguousAddresses(workload: MeshWorkload, { services }: Mesh): readonly string[] {
  const { name, egress, callsPods, applicationCalls } = workload;
  return egress
    .filter((entry) => addressRangeOf(entry.name) !== undefined)
    .flatMap((entry) => {
      const start = `workload ${name} may connect to ${endpointText(entry)}`;
      const remedy = 'name the server in hostAliases and witan.dev/egress instead';
      if (callsPods.some((call) => call.port === entry.port)) {
        return `${start}, but its observed calls send that port to pods only; ${remedy}`;
      }
      const server = [...services.values()]
        .flatMap(({ ports }) => ports.flatMap(({ targets }) => targets))
        .find(({ port }) => port === entry.port);
      if (applicationCalls !== 'any' || server === undefined) return [];
      return (
        `${start}, and ${server.name} serves port ${entry.port} too; if the host gives a pod ` +
        `such an address, calls to that address are unencrypted; ${remedy}`
      );
    });
}

/** The distinct calls of several lists. */
export function union(...lists: readonly (readonly MeshEndpoint[])[]): readonly MeshEndpoint[] {
  return [...new Map(lists.flat().map((call) => [endpointText(call), call])).values()];
}
