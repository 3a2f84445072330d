/** The decisions that a revision records, as JSON. Every owner can read them. */
import {
  CodedError,
  fromUtf8,
  inKeyOrder,
  JsonField,
  sha256Hex,
  utf8,
  type Sha256Hex,
} from '@witan/core';
import type { Fields, Part } from '../applications/parts.ts';
import { CliError } from '../errors.ts';

const ORIGINS = ['generated', 'supplied', 'default', 'adopted', 'stored'] as const;

/** Among the options of a revision that may have had more than it lists. */
export const UNKNOWN_OPTIONS = '(unknown)';

/** Where a held value came from. */
export interface HeldSource {
  readonly origin: (typeof ORIGINS)[number];
  /** The paths of the chart's values that it was made from. */
  readonly inputs: readonly string[];
  /** Counts the values of this name. Pods measure it; 0 if the revision has no value of its own. */
  readonly serial: number;
  /** Set if the value equals this version of the imported secret, which was not stored again. */
  readonly importedVersion?: number | undefined;
}

/** The Helm release of a revision. */
export interface HelmRelease {
  readonly release: string;
  readonly namespace: string;
  /** Helm's number for it. Later upgrades that change nothing have the same record. */
  readonly revision: number;
  /** For a rollback without a number, the revision that it returns to. */
  readonly target?: number | undefined;
  /** The user's values, with strings that may be secret left out. Undefined if they are unknown. */
  readonly shownValues: Fields | undefined;
}

export interface Details {
  /** Random, so that the digest in the manifest confirms no guess of the contents. */
  readonly salt: string;
  /** The revision that was current before this one. */
  readonly base: Sha256Hex | undefined;
  readonly namespaces: readonly string[];
  /** The options that later revisions inherit, as written on the command line. */
  readonly options: readonly string[];
  /** The digest of each image tag. */
  readonly tags: ReadonlyMap<string, string>;
  readonly encryptedClaims: readonly string[];
  /** The Kubernetes object of each workload, such as `Deployment shop/web`. */
  readonly objects: ReadonlyMap<string, string>;
  /** The objects with plain pods, and the Secret keys that are not held. Undefined if unknown. */
  readonly unprotected?: readonly string[] | undefined;
  /** The application's entries in the manifest, without those of earlier pods. */
  readonly part: Part;
  readonly held: ReadonlyMap<string, HeldSource>;
  readonly helm: HelmRelease | undefined;
  /** The chunks of each file. */
  readonly files: ReadonlyMap<string, readonly Sha256Hex[]>;
}

const FORMAT = 1;
const ANY = Number.MAX_SAFE_INTEGER;

/** @param pieces the chunks, to which files refer by position */
export function detailsJson(details: Details, pieces: readonly Sha256Hex[]): Fields {
  const { salt, base, namespaces, options, encryptedClaims, helm, part } = details;
  const positions = new Map(pieces.map((digest, at) => [digest, at]));
  const files = [...details.files].map(
    ([name, digests]) => [name, digests.map((one) => positions.get(one))] as const,
  );
  return {
    format: FORMAT,
    salt,
    base,
    namespaces,
    options,
    encryptedClaims,
    helm,
    unprotected: details.unprotected,
    tags: Object.fromEntries(details.tags),
    objects: Object.fromEntries(details.objects),
    held: Object.fromEntries(details.held),
    files: Object.fromEntries(files),
    workloads: Object.fromEntries(part.workloads),
    meshWorkloads: Object.fromEntries(part.meshWorkloads),
    services: Object.fromEntries(part.services),
  };
}

/** @throws CliError CLI_REVISION_UNREADABLE */
export function parseDetails(bytes: Uint8Array, pieces: readonly Sha256Hex[]): Details {
  return readJson(bytes, (field) => {
    const top = field.object();
    top.field('format').integer(FORMAT, FORMAT);
    const [base, helm, plain] = ['base', 'helm', 'unprotected'].map((name) => top.optional(name));
    const map = <Value>(name: string, read: (one: JsonField) => Value): Map<string, Value> =>
      new Map(
        top
          .field(name)
          .object()
          .entries(ANY)
          .map(([key, one]) => [key, read(one)]),
      );
    const addressed = (one: JsonField) => ({
      ...one.object().value,
      address: one.object().field('address').integer(0, ANY),
    });
    return {
      salt: top.field('salt').string(),
      base: base && sha256Hex(base.string()),
      namespaces: textsIn(top.field('namespaces')),
      options: textsIn(top.field('options')),
      encryptedClaims: textsIn(top.field('encryptedClaims')),
      tags: map('tags', (one) => one.string()),
      objects: map('objects', (one) => one.string()),
      unprotected: plain && textsIn(plain),
      held: map('held', parseSource),
      helm: helm && parseRelease(helm),
      files: map('files', (one) =>
        one.list(0, ANY).flatMap((at) => pieces[at.integer(0, pieces.length - 1)] ?? []),
      ),
      // The manifest's parser validates these entries when they are merged.
      part: {
        workloads: map('workloads', (one) => ({
          ...one.object().value,
          referenceValues: one
            .object()
            .field('referenceValues')
            .list(1, ANY)
            .map(({ value }) => value),
        })),
        meshWorkloads: map('meshWorkloads', addressed),
        services: map('services', addressed),
      },
    };
  });
}

/** A JSON file of a revision. Equal values give equal bytes. */
export function jsonOf(value: object): Uint8Array {
  return utf8(JSON.stringify(value, inKeyOrder, 1));
}

/** Reads a JSON file of a revision. @throws CliError CLI_REVISION_UNREADABLE, without its text */
export function readJson<Value>(bytes: Uint8Array, read: (top: JsonField) => Value): Value {
  const fields = { expected: `format ${FORMAT}`, found: 'another content' };
  const unreadable = (): CliError => new CliError('CLI_REVISION_UNREADABLE', { fields });
  try {
    return read(new JsonField(JSON.parse(fromUtf8(bytes)), '', unreadable));
  } catch (error) {
    throw error instanceof CodedError || error instanceof SyntaxError ? unreadable() : error;
  }
}

function parseSource(field: JsonField): HeldSource {
  const source = field.object();
  return {
    origin: ORIGINS.find((one) => one === source.field('origin').value) ?? 'stored',
    inputs: textsIn(source.field('inputs')),
    serial: source.field('serial').integer(0, ANY),
    importedVersion: source.optional('importedVersion')?.integer(0, ANY),
  };
}

function parseRelease(field: JsonField): HelmRelease {
  const helm = field.object();
  return {
    release: helm.field('release').string(),
    namespace: helm.field('namespace').string(),
    revision: helm.field('revision').integer(0, ANY),
    target: helm.optional('target')?.integer(0, ANY),
    shownValues: helm.optional('shownValues')?.object().value,
  };
}

function textsIn(list: JsonField): readonly string[] {
  return list.list(0, ANY).map((one) => one.string());
}
