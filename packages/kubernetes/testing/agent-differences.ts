/** Where the agent may treat an allowed mutant differently from the original, and why. */
import type { Outcomes } from './agent-trials.ts';

const EXPECTED: readonly (readonly [classes: RegExp, property: string])[] = [
  // The host provides the network. It must not be able to change loopback.
  [/(\.mtu|\.gateway|\.scope|(Routes|Neighbors)\.# removed)$/, 'interfaces'],
  // The host chooses the parent of all containers, which stay deeper than the agent.
  [/ of the sandbox OCI\.Linux\.CgroupsPath in the parent slice$/, 'cgroup'],
  // The service account token and the termination log are optional.
  [/ OCI\.Mounts\.# removed$/, 'mounts'],
  // Nodes mask different files beyond the required ones, and a repeated mask is mounted twice.
  [/\.MaskedPaths\.#( removed| repeated)?$|\.ReadonlyPaths( added|\.# repeated)$/, 'mounts'],
  // Without fsGroup, a volume in memory belongs to root. Everybody can write to it either way.
  [/^CreateContainerRequest storages\.#\.options\.# removed$/, 'owners'],
  // The Go runtime never sets the flag for probes, and runtime-rs does.
  [/^ExecProcessRequest process\.NoNewPrivileges$/, 'no_new_privs'],
];

/** The classes whose mutants changed a property that the policy should fix. */
export function unexpectedIn(outcomes: Outcomes): readonly string[] {
  return Object.entries(outcomes).flatMap(([name, properties]) =>
    properties
      .filter((one) => one !== 'same' && one !== 'error')
      .filter(
        (one) => !EXPECTED.some(([classes, property]) => one === property && classes.test(name)),
      )
      .map((one) => `${name}: ${one}`),
  );
}
