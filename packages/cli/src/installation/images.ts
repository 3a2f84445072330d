/** Selects the Coordinator image and reads the guest's measurements. */
import { coordinatorDemand, RUNTIME_CLASSES, type InstallTee } from '@witan/kubernetes';
import type { CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { guestOf, parseGuests, valuesFor, type MeasuredGuest } from '../reference-values/guests.ts';
import { readImages } from '../images-file.ts';
import {
  invalidValues,
  isObject,
  readValuesObject,
} from '../reference-values/reference-values-file.ts';
import type { MeasuredImages, Values, WorkloadImages } from './reference-values.ts';

const COORDINATORS = 'Coordinators';

/**
 * The Coordinator image of this build, pinned by digest.
 *
 * @throws CliError CLI_IMAGE_UNKNOWN and those of the list of images
 */
export async function coordinatorImage(
  { env }: CommandContext,
  tee: InstallTee,
  registry: string | undefined,
): Promise<string> {
  const name = tee === 'simulated' ? 'simulated-coordinator' : 'coordinator';
  const images = await readImages(env, registry);
  const reference = images?.get(name)?.reference;
  if (reference !== undefined) return reference;
  const found = images === undefined ? 'no images.json' : [...images.keys()].join(', ');
  const fields = { expected: name, found };
  throw new CliError('CLI_IMAGE_UNKNOWN', { fields });
}

/**
 * Reads the measurements of the guest image: the file of `witan evidence reference-values`, one
 * entry as `witan evidence measure` writes it, or entries under `coordinators` and, if they differ,
 * `workload`. None of them has the digest of the initdata yet.
 *
 * @param runtimeClass the requested or current runtime class
 * @throws CliError CLI_FILE_UNREADABLE, CLI_REFERENCE_VALUES_INVALID, CLI_GUEST_NOT_MEASURED
 */
export async function readMeasuredImages(
  path: string,
  tee: 'snp' | 'tdx',
  runtimeClass?: string,
): Promise<MeasuredImages> {
  const document = await readValuesObject(path);
  if (document['guests'] !== undefined) {
    return ofGuests(parseGuests(document['guests']), tee, runtimeClass);
  }
  const { coordinators = 'tee' in document ? document : undefined, workload = coordinators } =
    document;
  const coordinatorValues = listOf(coordinators, 'coordinators');
  const other = coordinatorValues.findIndex((values) => values['tee'] !== tee);
  if (other !== -1) {
    throw invalidValues(
      `coordinators[${other}].tee`,
      tee,
      String(coordinatorValues[other]?.['tee']),
    );
  }
  return { coordinatorValues, workloadValues: listOf(workload, 'workload'), runtimeClass };
}

/** As `readMeasuredImages`, where only workloads run on these guests. */
export async function readWorkloadImages(path: string): Promise<WorkloadImages> {
  const document = await readValuesObject(path);
  const { guests, workload = 'tee' in document ? document : document['coordinators'] } = document;
  return guests === undefined
    ? { workloadValues: listOf(workload, 'workload') }
    : { workloadValues: [], guests: parseGuests(guests) };
}

/** Unless a class is requested, Coordinators use the default class, else the file's first. */
function ofGuests(
  guests: readonly MeasuredGuest[],
  tee: 'snp' | 'tdx',
  wanted: string | undefined,
): MeasuredImages {
  const ofTee = guests.filter(({ values }) => values['tee'] === tee);
  const classes = ofTee.map(({ runtimeClass }) => runtimeClass);
  const [first] = classes;
  if (first === undefined) throw invalidValues('guests', `an entry for ${tee}`, 'none');
  const runtimeClass = wanted ?? classes.find((name) => name === RUNTIME_CLASSES[tee]) ?? first;
  const guest = guestOf(ofTee, runtimeClass, COORDINATORS);
  const coordinatorValues = [valuesFor(guest, coordinatorDemand(), COORDINATORS)];
  return { coordinatorValues, workloadValues: [], guests, runtimeClass };
}

/** Accepts an object or a list. Entries are validated once they are complete. */
function listOf(value: unknown, path: string): readonly Values[] {
  const list: readonly unknown[] = Array.isArray(value) ? value : [value];
  if (list.length > 0 && list.every(isObject)) return list;
  throw invalidValues(path, 'an object, or a list of them', typeof value);
}
