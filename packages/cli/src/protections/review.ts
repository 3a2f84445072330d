/**
 * The one list of protections that everybody who signs or verifies a manifest sees (I13): in the
 * terminal, in JSON and in the HTML report. The items are in items.ts and platform-items.ts.
 */
import type { ReferenceValues } from '@witan/attestation';
import type { CommandContext } from '../context.ts';
import type { Output, Printer } from '../output/printer.ts';
import { isRealHardware } from '../reference-values/weak-values.ts';
import { changesOf } from './changes.ts';
import { describeReview, summarizeReview } from './describe.ts';
import { configurationOf, type Documents, type Initdata } from './documents.ts';
import { formerOwnersOf } from './former-owners.ts';
import { GPU_ITEMS } from './gpu-items.ts';
import { COORDINATOR_ITEMS, WORKLOAD_ITEMS, type Items, type Level } from './items.ts';
import { kindOf } from './kinds.ts';
import { LAUNCH_ITEMS, launchesOf } from './launches.ts';
import type { Protection, Review } from './list.ts';
import { LOG_ITEMS } from './log-items.ts';
import { callsOf, changedCalls, exceptionsOf, membershipOf } from './mesh.ts';
import { PEER_POD_ITEMS } from './peer-pod-items.ts';
import { PLATFORM_ITEMS } from './platform-items.ts';
import { PULL_ITEMS } from './pull-items.ts';
import { adviceOn } from './retired.ts';
import { SECRET_ITEMS, TOKEN_ITEMS } from './secret-items.ts';
import { COORDINATORS, labelOf, subjectsOf, type Guests } from './subjects.ts';
import { adviceOnVolumes, VOLUME_ITEMS, volumeUseOf } from './volume-items.ts';

export { describeReview, type Protection, type Review };

type Finding = Pick<Protection, 'id' | 'level' | 'text'>;

const LEVELS: readonly Level[] = ['missing', 'host', 'ok'];

const UNKNOWN_INITDATA: Finding = {
  id: 'initdata',
  level: 'missing',
  text: 'initdata not found, policy unknown; give --initdata DIR',
};

const ALWAYS: Protection = {
  id: 'infrastructure',
  level: 'host',
  text: 'the host controls network, DNS, clock, and whether pods run',
  subjects: ['all pods'],
  isNew: false,
};

/** The list for a manifest as it stands. */
export function reviewOf(manifest: Guests, documents: Documents): Review {
  const items = itemsOf(manifest, documents, undefined);
  return { items, changes: [], calls: callsOf(manifest.mesh), advice: [] };
}

/** The list for a proposed manifest. @param before the active one; undefined for the first */
export function reviewOfUpdate(
  before: Guests | undefined,
  after: Guests,
  documents: Documents,
): Review {
  return {
    items: itemsOf(after, documents, before),
    changes: changesOf(before, after, documents),
    calls: changedCalls(before?.mesh, after.mesh),
    advice: [...adviceOn(before, after, documents), ...adviceOnVolumes(before, after)],
    proposal: before === undefined ? 'first' : 'update',
  };
}

function itemsOf(
  manifest: Guests,
  documents: Documents,
  before: Guests | undefined,
): readonly Protection[] {
  const formers = subjectsOf(before);
  const keyOf = ({ id, level, text }: Finding): string => `${id} ${level} ${text}`;
  const found = [...subjectsOf(manifest)].flatMap(([subject, entries]) => {
    const findings = (values: ReferenceValues, of: Guests = manifest) => [
      ...findingsOf(subject, values, documents),
      ...meshFindings(subject, of, documents.get(configurationOf(values))),
      ...formerOwnersOf(documents.get(configurationOf(values))?.binding, of),
      ...volumeFindingsOf(subject, of, documents.get(configurationOf(values))),
      ...secretFindingsOf(subject, of),
      ...apply(LOG_ITEMS, { document: documents.get(configurationOf(values)), owners: of.owners }),
    ];
    const known = new Set(
      (formers.get(subject) ?? []).flatMap((values) => findings(values, before)).map(keyOf),
    );
    const all = entries.flatMap((values) =>
      findings(values).map((finding) => ({ finding, label: labelOf(subject, values) })),
    );
    const count = new Set(entries.map(configurationOf)).size;
    return [...Map.groupBy(all, ({ finding }) => keyOf(finding))].flatMap(([key, same]) => {
      const labels = [...new Set(same.map(({ label }) => label))];
      const subjects = labels.length === count ? [subject] : labels;
      const isNew = before !== undefined && !known.has(key);
      return same.slice(0, 1).map(({ finding }) => ({ ...finding, subjects, isNew }));
    });
  });
  const merged = [...Map.groupBy(found, (one) => `${keyOf(one)} ${one.isNew}`).values()].flatMap(
    (same) =>
      same.slice(0, 1).map((one) => ({ ...one, subjects: same.flatMap((each) => each.subjects) })),
  );
  return inOrder([...merged, ALWAYS]);
}

function findingsOf(
  subject: string,
  values: ReferenceValues,
  documents: Documents,
): readonly Finding[] {
  const document = documents.get(configurationOf(values));
  const items = subject === COORDINATORS ? COORDINATOR_ITEMS : WORKLOAD_ITEMS;
  const own = document === undefined ? [UNKNOWN_INITDATA] : apply(items, document);
  const isBareMetal = isRealHardware(values) && !('hardware' in values);
  return [
    ...supported([...own, ...apply(GPU_ITEMS, { gpus: values.gpus, document })]),
    ...apply(PLATFORM_ITEMS, values),
    ...apply(PEER_POD_ITEMS, { values, document }),
    ...(isBareMetal && document && subject !== COORDINATORS ? apply(PULL_ITEMS, document) : []),
    ...(isBareMetal ? apply(LAUNCH_ITEMS, launchesOf(values, documents)) : []),
  ];
}

/** Witan's programs enforce the settings, so these promise nothing if other programs run. */
function supported(findings: readonly Finding[]): readonly Finding[] {
  const isChanged = findings.some(
    ({ id, level }) => id === 'own-containers' && level === 'missing',
  );
  return isChanged ? findings.filter(({ level }) => level !== 'ok') : findings;
}

function meshFindings(
  subject: string,
  { mesh }: Guests,
  document: Initdata | undefined,
): readonly Finding[] {
  if (subject === COORDINATORS) return [];
  const listed = mesh?.workloads.get(subject);
  const items: Items<undefined> = {
    mesh: () => (document === undefined ? [] : membershipOf(listed !== undefined, document)),
    'mesh-exception': () => exceptionsOf(listed),
  };
  return apply(items, undefined);
}

function volumeFindingsOf(
  subject: string,
  manifest: Guests,
  document: Initdata | undefined,
): readonly Finding[] {
  const use = volumeUseOf(manifest, subject);
  return use === undefined ? [] : apply(VOLUME_ITEMS, { ...use, document });
}

function secretFindingsOf(subject: string, manifest: Guests): readonly Finding[] {
  const workload = manifest.workloads.get(subject);
  if (workload === undefined) return apply(TOKEN_ITEMS, manifest);
  const { keyBroker } = manifest;
  return apply(SECRET_ITEMS, { ...workload, ...(keyBroker && { keyBroker }) });
}

function apply<Input>(items: Items<Input>, input: Input): readonly Finding[] {
  return Object.entries(items).flatMap(([id, item]) =>
    item(input).map(([level, text]) => ({ id, level, text })),
  );
}

/** Missing protections first. */
export function inOrder(items: readonly Protection[]): readonly Protection[] {
  return LEVELS.flatMap((level) => items.filter((one) => one.level === level));
}

/** The items that fail `verify --strict`. */
export function missingIn({ items }: Review): readonly Protection[] {
  return items.filter(({ level }) => level === 'missing');
}

/** The words behind a success, such as `, with 2 protections missing`; empty where none is. */
export function qualificationOf(review: Review): string {
  const { length } = missingIn(review);
  return length === 0 ? '' : `, with ${length} protection${length === 1 ? '' : 's'} missing`;
}

/** The member `protections` of a command's JSON. */
export function reviewToJson(review: Review): Output['Protections'] {
  return {
    missing: missingIn(review).length,
    items: review.items.map((item) => {
      const { severity, remedy } = kindOf(item);
      return { ...item, severity, remedy };
    }),
    changes: review.changes.flatMap(({ subjects, changes }) =>
      changes.map((change) => ({ subjects, ...change })),
    ),
    ...(review.calls.length > 0 && { calls: review.calls.map((call) => ({ ...call })) }),
    advice: review.advice,
  };
}

/** The short form, unless the user asked for everything. */
export function reviewText({ isVerbose }: Printer, review: Review): string {
  return isVerbose ? describeReview(review) : summarizeReview(review);
}

/**
 * Prints the list on standard error, before anything is signed.
 *
 * @returns a context whose result has the list, followed by a warning if anything is missing
 */
export function showReview(context: CommandContext, review: Review): CommandContext {
  context.printer.note(reviewText(context.printer, review));
  return withReview(context, review);
}

/** The warning that follows a result. Empty if no protection is missing. */
export function missingNote(review: Review): string {
  const { length } = missingIn(review);
  return length === 0 ? '' : `Missing protections: ${length}; see the list above.\n`;
}

/** As `showReview`, without printing. */
export function withReview(context: CommandContext, review: Review): CommandContext {
  const { printer } = context;
  const result: typeof printer.result = <Kind extends keyof Output>(
    value: Output[Kind],
    text: string,
  ) => {
    printer.result<Kind>({ ...value, protections: reviewToJson(review) }, text);
    if (printer.format !== 'json') printer.note(missingNote(review));
  };
  return { ...context, printer: { ...printer, result } };
}
