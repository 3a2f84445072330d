/** What a revision records of a Helm release: its values and its rendering. */
import { gunzipSync, gzipSync } from 'node:zlib';
import { fieldsOf, isObject } from '@witan/core';
import type { DeploymentFile } from '@witan/kubernetes';
import { valuesName } from '@witan/manifest';
import { CliError } from '../../errors.ts';
import { jsonOf, readJson } from '../../revisions/details.ts';
import type { Recorded } from '../../revisions/held-values.ts';
import { packRendering, reviewedIn, type RecordedRendering } from '../../revisions/rendering.ts';
import type { Revision } from '../../revisions/revision.ts';
import { RENDERING_FILE, type NewRevision } from '../../revisions/store.ts';
import type { ValueRef } from '../../approvals/read-values.ts';
import { documentsIn, filesOf } from './render/documents.ts';
import type { ChartValues } from './values.ts';

/** The input of a rendering. It can reveal held values. */
export interface Inputs {
  /** The values that the user supplied. */
  readonly config: ChartValues;
  /** The chart's own values. */
  readonly defaults: ChartValues;
  /** A digest of the chart. */
  readonly chart?: string;
}

/** Names the application in Helm's storage. The application's record has to confirm it. */
export const APPLICATION_ANNOTATION = 'witan.dev/application';
const VALUES_FILE = 'values';
const HIDDEN = '<hidden>';
const VALUES_BYTES_MAX = 32 * 1024 * 1024;

/** The values of a revision, if only a threshold of owners may read them. */
export function valuesRef(revision: Revision | undefined): readonly ValueRef[] {
  const { application = '', values: digest } = revision ?? {};
  return digest === undefined ? [] : [{ name: valuesName(application), digest }];
}

/** Whether a revision has values that its approvers could not see. */
export function hasHiddenValues({ helm }: Revision): boolean {
  return JSON.stringify(helm?.shownValues ?? {}).includes(JSON.stringify(HIDDEN));
}

/** @returns undefined if the revision has none, or if they were not read */
export async function inputsOf(
  { revisions, stored }: Recorded,
  revision: Revision,
): Promise<Inputs | undefined> {
  const [ref] = valuesRef(revision);
  const packed = ref && stored.peek(ref);
  const bytes = packed
    ? gunzipSync(packed, { maxOutputLength: VALUES_BYTES_MAX })
    : (await revisions.files(revision, VALUES_FILE)).get(VALUES_FILE);
  if (bytes === undefined) return undefined;
  const { config, defaults } = readJson(bytes, (top) => top.object().value);
  if (isShownAs(config, revision.helm?.shownValues))
    return { config: fieldsOf(config), defaults: fieldsOf(defaults) };
  const message = 'the recorded values are not those that its signers saw; pass --reset-values';
  throw new CliError('CLI_REVISION_UNREADABLE', message, { fields: { path: revision.digest } });
}

/** The first of these revisions that was made from the same chart and values. */
export async function madeFrom(
  { revisions, stored }: Recorded,
  inputs: Inputs,
  earlier: readonly (Revision | undefined)[],
): Promise<Revision | undefined> {
  const candidates = earlier.filter((one) => one !== undefined && revisions.isReusable(one));
  const value = packInputs(inputs);
  await stored.compare(candidates.flatMap(valuesRef).map((ref) => ({ ...ref, value })));
  const plain = revisions.addFiles(new Map([[VALUES_FILE, jsonOf(inputs)]])).get(VALUES_FILE);
  return candidates.find(
    (one) =>
      stored.is(valuesRef(one)[0], value) || one?.files.get(VALUES_FILE)?.join() === plain?.join(),
  );
}

/**
 * Adds a release to a draft. If it holds a Secret, its values are as confidential as that.
 *
 * @param secrets the held values, none of whose parts is shown to signers
 */
export async function withHelmRelease(
  recorded: Recorded,
  draft: NewRevision,
  release: { readonly release: string; readonly namespace: string; readonly revision: number },
  {
    inputs,
    rendering,
    secrets = [],
    releasesHeld = false,
  }: {
    readonly inputs: Inputs | undefined;
    readonly rendering?: RecordedRendering;
    readonly secrets?: readonly Uint8Array[];
    readonly releasesHeld?: boolean;
  },
): Promise<NewRevision> {
  const { revisions } = recorded;
  const { application, current, unfinished, proposed } = revisions;
  // Reused values can have the password of a Secret that is no longer rendered.
  const wereHeld = current?.values !== undefined && !releasesHeld;
  const isHeld = wereHeld || draft.secrets.size > 0 || draft.options.includes('--hold-secrets');
  const files = new Map<string, Uint8Array>();
  if (rendering !== undefined) files.set(RENDERING_FILE, packRendering(rendering));
  if (inputs !== undefined && !isHeld) files.set(VALUES_FILE, jsonOf(inputs));
  const plain = {
    ...draft,
    files: new Map([...draft.files, ...revisions.addFiles(files)]),
    helm: { ...release, shownValues: inputs?.config },
  };
  if (inputs === undefined || !isHeld) return plain;
  const same = await madeFrom(recorded, inputs, [proposed, unfinished, current]);
  if (same?.values !== undefined)
    return {
      ...plain,
      values: same.values,
      helm: { ...release, shownValues: same.helm?.shownValues },
    };
  const visible = rendering?.files.map(({ text }) => text).join('\n') ?? '';
  const hidden = Buffer.concat(secrets).toString();
  const paths = new Set([...draft.held.values()].flatMap((one) => one.inputs));
  const isPublic = (text: string, path: string): boolean =>
    !paths.has(path) && visible.includes(text) && !hidden.includes(text);
  const helm = { ...release, shownValues: fieldsOf(redact(inputs.config, [], isPublic)) };
  return {
    ...plain,
    helm,
    values: revisions.addValue(valuesName(application), packInputs(inputs)),
  };
}

/** The documents of a recorded rendering that have only the objects of `reviewedIn`. */
export function reviewedPart(
  rendering: RecordedRendering,
  namespace: string,
): readonly DeploymentFile[] {
  const seen = new Set(reviewedIn(rendering, namespace).map((one) => JSON.stringify(one)));
  return filesOf(
    documentsIn([...rendering.files, ...rendering.kept], namespace).filter(({ objects }) =>
      objects.every((one) => seen.has(JSON.stringify(one))),
    ),
  );
}

function packInputs(inputs: Inputs): Uint8Array {
  return gzipSync(jsonOf(inputs));
}

function redact(
  value: unknown,
  path: readonly string[],
  isPublic: (text: string, path: string) => boolean,
): unknown {
  if (Array.isArray(value))
    return value.map((one, at) => redact(one, [...path, `${at}`], isPublic));
  if (isObject(value))
    return Object.fromEntries(
      Object.entries(value).map(([key, one]) => [key, redact(one, [...path, key], isPublic)]),
    );
  if (typeof value !== 'string' && typeof value !== 'number') return value;
  return isPublic(String(value), path.join('.')) ? value : HIDDEN;
}

function isShownAs(value: unknown, shown: unknown): boolean {
  if (!isObject(value) && !Array.isArray(value)) return shown === HIDDEN || shown === value;
  const entries = new Map(isObject(shown) || Array.isArray(shown) ? Object.entries(shown) : []);
  const own = Object.entries(value);
  return own.length === entries.size && own.every(([key, one]) => isShownAs(one, entries.get(key)));
}
