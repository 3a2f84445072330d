/** Checks reference values that too few owners have signed against the active manifest. */
import { isDeepStrictEqual } from 'node:util';
import { CONFIG_FIELDS, type ReferenceValues } from '@witan/attestation';
import { developmentRootsOf } from '@witan/evidence';
import { changesPulls, keyBrokerEndpointOf } from '@witan/kubernetes';
import type { ValidatedManifest } from '@witan/manifest';
import { measurementsOf } from '../kata/launch-record.ts';
import { hasSmallRun, valuesOfAnySize, type MeasuredGuest } from '../reference-values/guests.ts';
import type { ReferenceValuesFile } from '../reference-values/reference-values-file.ts';
import { checkedTemplate } from '../reference-values/values-template.ts';
import type { Named } from './published.ts';

/**
 * The first field that would make new pods trust more than the manifest does. Endpoints and the
 * registry carry no trust. The Coordinators' own settings are not checked.
 */
export function unapprovedField(
  values: ReferenceValuesFile,
  { coordinators, workloads }: ValidatedManifest,
  installed: Named,
): string | undefined {
  const entries = [
    ...coordinators,
    ...[...workloads.values()].flatMap((one) => one.referenceValues),
  ];
  const guests = new Set(entries.flatMap(guestsOf));
  const broker = keyBrokerEndpointOf({ ...installed, keyBroker: true });
  const checks = {
    coordinators: values.coordinatorValues.every((one) =>
      coordinators.some((listed) => isDeepStrictEqual(one, listed)),
    ),
    'guest images': values.workloads.every(({ fields }) =>
      guestsOf(checkedTemplate(fields, 'workload')).every((guest) => guests.has(guest)),
    ),
    'command lines': (values.guests ?? []).every(hasTrueCommandLine),
    simulated: values.simulated === undefined || developmentRootsOf(coordinators).length > 0,
    keyBrokerEndpoint: (values.keyBrokerEndpoint ?? broker) === broker,
    // These can intercept every pod's pulls, and override its kernel command line.
    network: !changesPulls(values.network),
  };
  return Object.entries(checks).find(([, isApproved]) => !isApproved)?.[0];
}

/** `generate` copies the line's key broker and image settings into `cdh.toml`. */
function hasTrueCommandLine(guest: MeasuredGuest): boolean {
  const { commandLine, launchRecord } = guest;
  if (launchRecord === undefined)
    return !hasSmallRun(guest.runtimeClass, guest) && !/agent\.(?:aa_kbc|image_)/.test(commandLine);
  const { measurement, rtmr2 } = valuesOfAnySize(guest);
  const recomputed = new Set<unknown>(measurementsOf(launchRecord));
  return (
    commandLine === launchRecord.commandLine &&
    [measurement ?? rtmr2].flat().every((digest) => recomputed.has(digest))
  );
}

/** One text for each size of machine that an entry accepts, without what is specific to a pod. */
function guestsOf(values: ReferenceValues): readonly string[] {
  const rules = { ...values, [CONFIG_FIELDS[values.tee]]: undefined, gpus: undefined };
  if ('hardware' in values) return [JSON.stringify(rules)];
  const [name, digests] =
    values.tee === 'snp' ? ['measurement', values.measurement] : ['rtmr2', values.rtmr2];
  return [digests].flat().map((digest) => JSON.stringify({ ...rules, [name]: digest }));
}
