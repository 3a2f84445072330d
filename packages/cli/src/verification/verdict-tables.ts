/** The tables of the HTML report that state what the manifest accepts, and who can change it. */
import type { ReferenceValues } from '@witan/attestation';
import { isObject } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import { containersOf } from '../protections/changes.ts';
import { configurationOf, type Documents } from '../protections/documents.ts';

/** A title, the column names and the rows. */
export type Table = readonly [string, readonly string[], readonly (readonly string[])[]];

/** Thresholds, measurements, firmware levels and images. */
export function manifestTables(
  manifest: ValidatedManifest,
  documents: Documents,
): readonly Table[] {
  const guests = [
    ...manifest.coordinators.map((values) => ['Coordinators', values] as const),
    ...[...manifest.workloads.values()].flatMap(({ name, referenceValues }) =>
      referenceValues.map((values) => [name, values] as const),
    ),
  ];
  return [
    ['Thresholds', ['action', 'owners needed', 'owners'], thresholdRows(manifest)],
    [
      'Accepted guests',
      ['guest', 'TEE', 'measurements', 'initdata (SHA-256)', 'minimum firmware'],
      guests.map(([name, values]) => {
        return [
          name,
          values.tee,
          measurementsOf(values),
          configurationOf(values),
          firmwareOf(values),
        ];
      }),
    ],
    [
      'Images',
      ['guest', 'container', 'image'],
      guests.flatMap(([name, values]) => imagesOf(values, documents).map((row) => [name, ...row])),
    ],
  ];
}

function thresholdRows(manifest: ValidatedManifest): readonly (readonly string[])[] {
  const actions = [
    ['Update the manifest', 'update', manifest.updateThreshold],
    ['Recover the cluster', 'recovery', manifest.recoveryThreshold],
    ['Add or remove replicas', 'membership', manifest.membershipThreshold],
  ] as const;
  return actions.map(([action, role, threshold]) => {
    const names = manifest.owners
      .filter(({ roles }) => roles.includes(role))
      .map(({ name }) => name);
    const without = role === 'membership' ? 'as for updates' : 'not possible';
    const needed = threshold === 0 ? without : `${threshold} of ${names.length}`;
    return [action, needed, names.join(', ')];
  });
}

function measurementsOf(values: ReferenceValues): string {
  if ('hardware' in values) {
    const pcrs = Object.entries(values.pcrs).map(
      ([pcr, list]: [string, readonly string[]]) => `PCR ${pcr} ${list.join(' or ')}`,
    );
    return `${pcrs.join('; ')}; paravisor ${measurementsOf(values.hardware) || 'by its signer'}`;
  }
  if (values.tee === 'snp') return values.measurement.join(' or ');
  const registers = ['mrTd', 'rtmr0', 'rtmr1', 'rtmr2', 'rtmr3'] as const;
  return registers.map((name) => `${name} ${[values[name]].flat().join(' or ')}`).join('; ');
}

function firmwareOf(values: ReferenceValues): string {
  if ('hardware' in values) return firmwareOf(values.hardware);
  if (values.tee === 'snp')
    return `${levelsOf(values.minimumTcb)}; on ${values.products.join(', ')}`;
  const { tcbStatuses, minimumTcbEvaluationDataNumber: number } = values;
  return `TCB status ${tcbStatuses.join(' or ')}; TCB evaluation data number ${number}`;
}

/** The levels may be given for each product line. */
function levelsOf(levels: object): string {
  return Object.entries(levels)
    .map(([name, level]) => `${name} ${isObject(level) ? `(${levelsOf(level)})` : String(level)}`)
    .join(', ');
}

function imagesOf(values: ReferenceValues, documents: Documents): readonly (readonly string[])[] {
  const document = documents.get(configurationOf(values));
  if (document === undefined) return [['', 'unknown: the initdata was not found; pass --initdata']];
  const containers = containersOf(document);
  if (containers.length === 0) return [['', 'the initdata names no image']];
  const note = document.rules?.pod === undefined ? ' (not enforced)' : '';
  return containers.map(([name, { image }]) => [name, `${String(image)}${note}`]);
}
