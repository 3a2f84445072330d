/** What a revision records of a Helm release: its values and its rendering. */
import { gunzipSync, gzipSync } from 'node:zlib';
import { fieldsOf, inKeyOrder, isObject, utf8 } from '@witan/core';
import type { DeploymentFile } from '@witan/kubernetes';
import { valuesName } from '@witan/manifest';
import { CliError } from '../../errors.ts';
import { readJson } from '../../revisions/details.ts';
import type { Recorded } from '../../revisions/held-values.ts';
import type { Revision } from '../../revisions/revision.ts';
import { RENDERING_FILE, type NewRevision, type Revisions } from '../../revisions/store.ts';
import type { ValueRef } from '../../approvals/read-values.ts';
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

/** A rendering without its held values. */
export interface RecordedRendering {
  /** The contents of Chart.yaml. */
  readonly metadata: ChartValues;
  readonly files: readonly DeploymentFile[];
  /** Objects of earlier revisions that Helm leaves in place. */
  readonly kept: readonly DeploymentFile[];
}

/** Names the application in Helm's storage. The application's record has to confirm it. */
export const APPLICATION_ANNOTATION = 'witan.dev/application';
const VALUES_FILE = 'values';
const HIDDEN = '<hidden>';
const VALUES_BYTES_MAX = 32 * 1024 * 1024;
const ANY = Number.MAX_SAFE_INTEGER;

/** The values of a revision, if only a threshold of owners may read them. */
export function valuesRef(revision: Revision | undefined): readonly ValueRef[] {
  const { application = '', values: digest } = revision ?? {};
  return digest === undefined ? [] : [{ name: valuesName(application), digest }];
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
    : (await revisions.files([revision], VALUES_FILE)).get(VALUES_FILE);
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
  candidates: readonly (Revision | undefined)[],
): Promise<Revision | undefined> {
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

/** @returns undefined for a revision that 0.3.0 or `witan deploy` made */
export async function renderingOf(
  revisions: Revisions,
  revision: Revision | undefined,
): Promise<RecordedRendering | undefined> {
  const bytes = revision && (await revisions.files([revision], RENDERING_FILE)).get(RENDERING_FILE);
  return (
    bytes &&
    readJson(bytes, (field) => {
      const top = field.object();
      const filesIn = (name: string): readonly DeploymentFile[] =>
        top
          .field(name)
          .list(0, ANY)
          .map((file) => {
            const [first = '', ...lines] = file.list(1, ANY).map((line) => line.string());
            return { name: first, text: lines.join('\n') };
          });
      return {
        metadata: top.field('metadata').object().value,
        files: filesIn('files'),
        kept: filesIn('kept'),
      };
    })
  );
}

/** Each file is a list of its name and its lines, so that revisions share unchanged chunks. */
function packRendering({ metadata, files, kept }: RecordedRendering): Uint8Array {
  const linesOf = ({ name, text }: DeploymentFile): readonly string[] => [
    name,
    ...text.split('\n'),
  ];
  return jsonOf({ metadata, files: files.map(linesOf), kept: kept.map(linesOf) });
}

function packInputs(inputs: Inputs): Uint8Array {
  return gzipSync(jsonOf(inputs));
}

function jsonOf(value: object): Uint8Array {
  return utf8(JSON.stringify(value, inKeyOrder, 1));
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
