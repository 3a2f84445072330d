/**
 * The items that follow from a guest's kernel command line. A manifest has only measurements, so
 * each is recomputed from a launch record, and nothing is taken on the proposer's word (I13).
 */
import type { HardwareValues, ReferenceValues } from '@witan/attestation';
import { CodedError } from '@witan/core';
import { checkGuest, type Closure } from '../kata/closed-guest.ts';
import { LAUNCH_RECORD, measurementsOf, parseRecord } from '../kata/launch-record.ts';
import { recordDigest, type LaunchRecord } from '../kata/launch-record.ts';
import type { Documents, Initdata } from './documents.ts';
import { when, type Items, type Statement } from './items.ts';
import { subjectsOf, type Guests } from './subjects.ts';

/** A record of a closed guest, with what follows from it. */
interface Launch {
  readonly document: Initdata;
  readonly record: LaunchRecord;
  readonly closure: Closure;
  readonly measurements: ReadonlySet<string>;
}

/** The closed guests that one entry of reference values accepts. */
export interface Launches {
  readonly tee: ReferenceValues['tee'];
  readonly closed: readonly Launch[];
  /** Whether it accepts no other guest. */
  readonly isComplete: boolean;
}

const NOT_CLOSED: string =
  'no launch record shows that the guest is closed: the host can withhold the initdata ' +
  'and run any program with valid evidence';
const NEEDS_AGENT: string =
  'the host can apply any initdata unless the root image contains the attestation agent; ' +
  'to confirm that it does, measure your own copy of Kata and compare the launch record';
const ACPI_CODE: string =
  'unless the guest kernel confines ACPI code (Kata’s own does not), ' +
  'the host can read and change guest memory through unmeasured ACPI tables';

/** For reference values of real hardware. */
export const LAUNCH_ITEMS: Items<Launches> = {
  'default-policy': ({ closed, isComplete }) => {
    if (!isComplete) return [['missing', NOT_CLOSED]];
    const isKnown = closed.every(({ closure }) => closure.unknown.length === 0);
    return isKnown ? closed.map(({ record }) => closedBy(record)) : [];
  },
  'kernel-parameters': ({ closed }) =>
    closed.flatMap(({ closure: { unknown } }) => {
      const text = `unknown kernel parameters may let the host in: ${unknown.join(' ')}`;
      return when(unknown.length > 0, 'missing', text);
    }),
  'attestation-agent': ({ closed }) =>
    closed.flatMap(({ closure, record }) => {
      const text = `${NEEDS_AGENT} sha256:${recordDigest(record)}`;
      return when(!closure.hasCocoExtension, 'host', text);
    }),
  acpi: ({ tee, closed, isComplete }) =>
    isComplete && closed.every(({ closure }) => !closure.runsAcpiCode)
      ? [['ok', 'measured kernel parameters disable ACPI code (untested on hardware)']]
      : when(tee === 'snp', 'host', ACPI_CODE),
};

function closedBy(record: LaunchRecord): Statement {
  const text = 'measured kernel parameters close the guest to a host that withholds the initdata';
  return ['ok', `${text}, launch record sha256:${recordDigest(record)}`];
}

/** Finds a record for each measurement that the values accept. */
export function launchesOf(values: ReferenceValues, documents: Documents): Launches {
  if ('hardware' in values) return { tee: values.tee, closed: [], isComplete: false };
  const accepted = values.tee === 'snp' ? values.measurement : values.rtmr2;
  const candidates = launchesIn(documents).filter(({ record }) => hasBootFiles(values, record));
  const found = (accepted === 'any' ? [] : accepted).map((digest) =>
    candidates.find(({ measurements }) => measurements.has(digest)),
  );
  return {
    tee: values.tee,
    closed: [...new Set(found.filter((one) => one !== undefined))],
    isComplete: found.length > 0 && !found.includes(undefined),
  };
}

/** The records that signers of a manifest need. */
export function recordsFor(manifest: Guests, documents: Documents): readonly Initdata[] {
  const entries = [...subjectsOf(manifest).values()].flat();
  const launches = entries.flatMap((values) => launchesOf(values, documents).closed);
  return [...new Set(launches.map(({ document }) => document))];
}

/** On TDX, another firmware or kernel could put any value into RTMR2. */
function hasBootFiles(values: HardwareValues, record: LaunchRecord): boolean {
  if (values.tee === 'snp' || record.tee === 'snp') return values.tee === record.tee;
  return (
    values.mrTd.every((mrTd) => record.mrTd.includes(mrTd)) &&
    values.rtmr1 !== 'any' &&
    values.rtmr1.every((rtmr1) => rtmr1 === record.rtmr1)
  );
}

const recomputed = new WeakMap<Documents, readonly Launch[]>();

function launchesIn(documents: Documents): readonly Launch[] {
  const launches =
    recomputed.get(documents) ?? [...documents.values()].flatMap((one) => launchIn(one));
  recomputed.set(documents, launches);
  return launches;
}

/** A record that is malformed, or whose guest is not closed, shows nothing. */
function launchIn(document: Initdata): readonly Launch[] {
  if (document.settings['kind'] !== LAUNCH_RECORD) return [];
  try {
    const record = parseRecord(document.settings, '');
    const closure = checkGuest(record.commandLine, record.tee, record.initrd !== undefined);
    if (!closure.isClosed) return [];
    return [{ document, record, closure, measurements: new Set(measurementsOf(record)) }];
  } catch (error) {
    if (error instanceof CodedError) return [];
    throw error;
  }
}
