/** Compares renderings, and tells the effect of another scenario from chance and time. */
import { withoutHeld } from '@witan/kubernetes';
import { documentOf, ofKind, type Document, type Field } from './documents.ts';
import {
  fill,
  isDoubtful,
  isReordered,
  patternOf,
  randomPartsOf,
  widestPattern,
  type Pattern,
} from './patterns.ts';
import type { Rendering } from './renderer.ts';
import type { Run } from './run.ts';

/** A field that differs. If only the other rendering has it, it is that rendering's. */
export interface Difference extends Field {
  readonly before: string | undefined;
  readonly after: string | undefined;
}

/** A field that the chart generates, wholly or in part. */
export interface Generated extends Field, Pattern {
  /** Its text in the second rendering. */
  readonly again: string;
}

/** A random number can repeat, and a clock can tick between two renderings. */
const CONFIRMATIONS = 2;

/** Whatever their cause. */
export function differences(one: Rendering, other: Rendering): readonly Difference[] {
  const fieldsOnlyIn = (own: Rendering, { documents }: Rendering): ReadonlyMap<string, Field> => {
    const texts = new Map(documents.map(({ id, text }) => [id, text]));
    const changed = own.documents.filter(({ id, text }) => texts.get(id) !== text);
    return new Map(changed.flatMap(({ fields }) => fields).map((field) => [field.id, field]));
  };
  const [left, right] = [fieldsOnlyIn(one, other), fieldsOnlyIn(other, one)];
  return [...new Map([...right, ...left])].flatMap(([id, field]) => {
    const [before, after] = [left.get(id)?.text, right.get(id)?.text];
    return before === after ? [] : { ...field, before, after };
  });
}

/** Renders a second time, unless that was done before, and more often if the result is unclear. */
export async function generatedIn(run: Run, rendering: Rendering): Promise<readonly Generated[]> {
  const generated = differences(rendering, await run.renderer.repeat(rendering)).flatMap(
    (field) => {
      if (field.before === undefined || field.after === undefined) return [];
      const pattern = patternOf(field.text, field.after);
      return pattern.random.length === 0 ? [] : { ...field, ...pattern, again: field.after };
    },
  );
  const fitsStored = (field: Generated): boolean => {
    const value = run.stored.get(field.name);
    return value !== undefined && fill(field, randomPartsOf(field, value).map(String)) === value;
  };
  if (!generated.some((one) => one.name !== '' && isDoubtful(one) && !fitsStored(one)))
    return generated;
  const more: Difference[] = [];
  for (let round = 0; round < CONFIRMATIONS; round += 1)
    more.push(...differences(rendering, await run.renderer.render(rendering.scenario)));
  const samples = Map.groupBy(more, ({ id }) => id);
  return generated.map((field) => {
    const others = (samples.get(field.id) ?? []).flatMap(({ after }) => after ?? []);
    return { ...field, ...widestPattern(field.text, [field.again, ...others]) };
  });
}

/**
 * The fields that differ because the scenarios do. Renders again only if there might be any.
 *
 * @param select the fields of interest
 */
export async function effectsOf(
  { renderer }: Run,
  [base, other]: readonly [Rendering, Rendering],
  select: (fields: readonly Field[]) => readonly Field[],
): Promise<readonly Field[]> {
  const texts = new Map(other.documents.map(({ id, text }) => [id, text]));
  const reordered = base.documents.filter(
    ({ id, text }) => text !== texts.get(id) && isReordered(text, texts.get(id) ?? ''),
  );
  const ignored = new Set(reordered.map(({ id }) => id));
  const all = differences(base, other).filter(
    ({ id, before, after }) =>
      !ignored.has(documentOf(id)) && !(before && after && isReordered(before, after)),
  );
  const selected = new Set(select(all));
  let open = all.filter((one) => selected.has(one));
  for (let round = 0; round <= CONFIRMATIONS && open.length > 0; round += 1) {
    const again = round === 0 ? renderer.repeat(base) : renderer.render(base.scenario);
    const noise = differences(base, renderer.require(await again));
    const byId = new Map(noise.map((one) => [one.id, one]));
    const added = noise.filter(({ before }) => before === undefined);
    const withRandomKeys = new Set(added.map(({ id }) => documentOf(id)));
    open = open.filter((one) =>
      one.before === undefined
        ? !withRandomKeys.has(documentOf(one.id))
        : !isNoise(one, byId.get(one.id)),
    );
  }
  return open;
}

/** A file can have a timestamp in one line, and an effect in another. */
function isNoise({ text, after }: Difference, noise: Difference | undefined): boolean {
  if (noise === undefined) return false;
  if (after === undefined || noise.after === undefined) return after === noise.after;
  const [again, changed] = [new Set(noise.after.split('\n')), new Set(after.split('\n'))];
  return text.split('\n').every((line) => changed.has(line) || !again.has(line));
}

/** Whether the field is an annotation of an object or of a pod template. */
export function isAnnotation({ path }: Field): boolean {
  return path.at(-2) === 'annotations';
}

/** The fields that the host will see: no held keys, and no checksums that `generate` removes. */
export function visibleOf<Found extends Field>(
  { job }: Run,
  documents: readonly Document[],
  held: ReadonlySet<string>,
  fields: readonly Found[],
): readonly Found[] {
  const others = fields.filter(({ name }) => !held.has(name));
  const annotated = new Set(others.filter(isAnnotation).map(({ id }) => documentOf(id)));
  if (annotated.size === 0) return others;
  const involved = [
    ...new Set([
      ...documents.filter(({ id }) => annotated.has(id)),
      ...ofKind(documents, 'Secret'),
    ]),
  ];
  const files = involved.map(({ id, text }) => ({ name: id, text }));
  const cleaned = withoutHeld(files, job.helm.namespace, held);
  const removed = new Set(
    involved.flatMap((one, at) => {
      if (!annotated.has(one.id)) return [];
      const left = new Set(one.withText(cleaned[at]?.text ?? one.text).fields.map(({ id }) => id));
      return one.fields.map(({ id }) => id).filter((id) => !left.has(id));
    }),
  );
  return others.filter(({ id }) => !removed.has(id));
}
