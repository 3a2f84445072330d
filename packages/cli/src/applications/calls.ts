/** Calls from one application to the Services of another, which take effect if it allows them. */
import { endpointText, type ValidatedManifest } from '@witan/manifest';
import { CliError } from '../errors.ts';

/** A call that a workload asks for, and that the mesh does not allow. */
interface BlockedCall {
  readonly call: string;
  readonly workload: string;
  readonly reason: string;
  /** Whether the Service exists, so that the order of installation is not the cause. */
  readonly isRefused: boolean;
}

function blockedCalls(manifest: ValidatedManifest | undefined): readonly BlockedCall[] {
  const mesh = manifest?.mesh;
  return [...(mesh?.workloads.values() ?? [])].flatMap(({ name, calls, externalCalls = [] }) => {
    const allowed = new Set(calls.map(endpointText));
    const application = manifest?.workloads.get(name)?.application ?? '*';
    return externalCalls
      .filter((call) => !allowed.has(endpointText(call)))
      .map((call) => {
        const service = mesh?.services.get(call.name);
        const hasPort = service?.ports.some(({ port }) => port === call.port) === true;
        const reason = hasPort
          ? `the annotation witan.dev/callers of that Service does not list ${application}`
          : `the mesh has no such ${service === undefined ? 'Service' : 'port'}`;
        return { call: endpointText(call), workload: name, reason, isRefused: hasPort };
      });
  });
}

/** @throws CliError CLI_CALL_NOT_ALLOWED for a new call to a Service that does not allow it */
export function refuseForbiddenCalls(active: ValidatedManifest, next: ValidatedManifest): void {
  for (const { call, workload, reason, isRefused } of blockedCalls(next)) {
    const before = active.mesh?.workloads.get(workload)?.externalCalls ?? [];
    if (!isRefused || before.some((one) => endpointText(one) === call)) continue;
    throw new CliError('CLI_CALL_NOT_ALLOWED', { fields: { workload, call, reason } });
  }
}

/** For signers: the calls that an update leaves without effect. */
export function adviceOnCalls(
  active: ValidatedManifest | undefined,
  next: ValidatedManifest,
): readonly string[] {
  const textOf = ({ call, workload, reason }: BlockedCall): string =>
    `Warning: workload ${workload} cannot call ${call}, because ${reason}.`;
  const known = new Set(blockedCalls(active).map(textOf));
  return blockedCalls(next)
    .map(textOf)
    .filter((line) => !known.has(line));
}
