/**
 * The measured configuration: a document whose SHA-256 is the guest's HOST_DATA, so that evidence
 * covers it and the host cannot change it. It lists the cluster's slots. A host that could choose
 * them could bootstrap a single-replica cluster and pass it off as replicated.
 *
 * The file holds either the settings alone, as JSON, or a pod's whole initdata: the document itself
 * or the pod annotation from the downward API.
 */
import { readFile, stat } from 'node:fs/promises';
import { gunzipSync } from 'node:zlib';
import {
  AttestationError,
  CONFIG_FIELDS,
  configDigestFor,
  kindNamed,
  parseReferenceValues,
  type ReferenceValues,
} from '@witan/attestation';
import {
  BytesError,
  IdError,
  JsonField,
  fromUtf8,
  sha256Hex,
  slotName,
  toHex,
  type JsonFields,
  type JsonProblem,
  type Sha256Hex,
  type SlotName,
} from '@witan/core';
import {
  FloorKeeperError,
  parseFloorKeeperSettings,
  type FloorKeeperSettings,
} from '@witan/floor-keeper';
import { nodeCrypto, parseSealingSettings, type SealingSettings } from '@witan/keys';
import {
  INITDATA_BYTES_MAX,
  ManifestError,
  measuredBytesOf,
  readFirstOwners,
  readInitdata as readDocument,
  REFERENCE_VALUES_MAX,
  SETTINGS_ENTRY,
  unpackInitdata,
  type FirstOwners,
} from '@witan/manifest';
import type { CoordinatorConfig } from './config.ts';
import { CoordinatorError } from './errors.ts';

const SLOTS_MAX = 7;
const ROOTS_MAX = 8;
/** During a swap, a slot has two members. */
const INCARNATIONS_MAX = 2 * SLOTS_MAX;
const API_VERSION = 'witan.dev/v1';
const FIELDS = [
  'apiVersion',
  'kind',
  'slots',
  'developmentRoots',
  'peers',
  'sealing',
  'floorKeeper',
  'firstOwners',
] as const;

/** An entry of `peers`. With `incarnations`, it accepts only the processes with these IDs. */
export type ListedPeer = ReferenceValues & { readonly incarnations?: readonly string[] };

/** The measured configuration, checked. */
export interface CoordinatorInitdata {
  /** The exact bytes that were measured. */
  readonly bytes: Uint8Array;
  /** 1, 3, 5 or 7 slot names. */
  readonly slots: readonly SlotName[];
  /**
   * SHA-256 of simulated hardware's root certificates that this replica accepts before the first
   * manifest; afterwards the manifest decides (I11).
   */
  readonly developmentRoots: readonly Sha256Hex[];
  /**
   * Other Coordinators whose cluster this one may join before it knows the active manifest, such as
   * other hardware or the build that it replaces. They never bootstrap a cluster with it. An entry
   * without host data or MRCONFIGID refers to this configuration, and sets its minimum firmware.
   */
  readonly peers: readonly ListedPeer[];
  /** The provider that wraps the seed for auto-unseal, if any. */
  readonly sealing?: SealingSettings;
  /** The store for the cluster's rollback-protection checkpoint, if any. */
  readonly floorKeeper?: FloorKeeperSettings;
  /** Who must approve the first manifest; absent: anyone may set it (I12). */
  readonly firstOwners?: FirstOwners;
}

/**
 * The bytes to compare with the hardware's measurement. Until then the file can be anything that
 * the host puts there, such as an unsealed secret, so no error tells anything about its content.
 *
 * @throws CoordinatorError COORDINATOR_INITDATA_UNREADABLE
 */
export async function readUnmeasured(file: string): Promise<Uint8Array> {
  try {
    if ((await stat(file)).size > INITDATA_BYTES_MAX) return new Uint8Array();
    return measuredBytesOf(await readFile(file), gunzip);
  } catch (cause) {
    throw new CoordinatorError('COORDINATOR_INITDATA_UNREADABLE', {
      fields: { file },
      cause,
    });
  }
}

function gunzip(packed: Uint8Array, maxOutputLength: number): Uint8Array {
  return gunzipSync(packed, { maxOutputLength });
}

/**
 * @param given confirmed by the hardware, because errors quote it
 * @throws CoordinatorError COORDINATOR_INITDATA_INVALID with path, expected and found
 */
export function parseInitdata(given: Uint8Array): CoordinatorInitdata {
  const { bytes, settings } = opened(given);
  const document = new JsonField(parseJson(settings), '', refuse).object(FIELDS);
  expectText(document, 'apiVersion', API_VERSION);
  expectText(document, 'kind', 'Coordinator');
  const slots = idsOf(document.field('slots'), SLOTS_MAX, slotName);
  const isOdd = slots.length % 2 === 1;
  if (!isOdd || new Set(slots).size !== slots.length) {
    throw invalid('slots', '1, 3, 5 or 7 different names', slots.join());
  }
  const developmentRoots = idsOf(document.field('developmentRoots', []), ROOTS_MAX, sha256Hex);
  const peers = readPeers(document.field('peers', []), bytes);
  const sealing = readSealing(document.field('sealing').value);
  const floorKeeper = readFloorKeeper(document.field('floorKeeper').value);
  const firstOwners = document.optional('firstOwners');
  return {
    bytes,
    slots,
    developmentRoots,
    peers,
    ...(sealing === undefined ? {} : { sealing }),
    ...(floorKeeper === undefined ? {} : { floorKeeper }),
    ...(firstOwners && { firstOwners: readFirstOwners(firstOwners, nodeCrypto) }),
  };
}

function readFloorKeeper(value: unknown): FloorKeeperSettings | undefined {
  if (value === undefined) return undefined;
  try {
    return parseFloorKeeperSettings(value);
  } catch (error) {
    if (!(error instanceof FloorKeeperError)) throw error;
    const { field, expected, found } = error.fields;
    const path = field === '' ? 'floorKeeper' : `floorKeeper.${String(field)}`;
    throw invalid(path, String(expected), String(found));
  }
}

function readSealing(value: unknown): SealingSettings | undefined {
  if (value === undefined) return undefined;
  const settings = parseSealingSettings(value);
  if (!('field' in settings)) return settings;
  const { field, expected, found } = settings;
  const path = field === '' ? 'sealing' : `sealing.${field}`;
  throw invalid(path, expected, found);
}

function readPeers(list: JsonField, bytes: Uint8Array): readonly ListedPeer[] {
  const digest = nodeCrypto.hash('sha256', bytes);
  return list.list(0, REFERENCE_VALUES_MAX).map((item) => {
    const fields = item.object();
    const { incarnations: _ids, ...entry } = fields.value;
    const ids = fields.optional('incarnations');
    const only = ids && { incarnations: idsOf(ids, INCARNATIONS_MAX, sha256Hex) };
    const kind = kindNamed(entry['tee']);
    const own = toHex(configDigestFor(kind, digest));
    try {
      const values = parseReferenceValues({ [CONFIG_FIELDS[kind]]: own, ...entry }, fields.path);
      return { ...values, ...only };
    } catch (cause) {
      if (!(cause instanceof AttestationError)) throw cause;
      const { path: at, expected, found } = cause.fields;
      throw invalid(String(at), String(expected), String(found));
    }
  });
}

/** Extracts the measured bytes and the settings in them. */
function opened(given: Uint8Array): { readonly bytes: Uint8Array; readonly settings: string } {
  try {
    const bytes = unpackInitdata(given, gunzip);
    const text = fromUtf8(bytes);
    // An initdata document never starts with a brace.
    if (text.trimStart().startsWith('{')) return { bytes, settings: text };
    const settings = readDocument(bytes).get(SETTINGS_ENTRY);
    if (settings === undefined) throw invalid(SETTINGS_ENTRY, 'the settings as a string', 'none');
    return { bytes, settings };
  } catch (cause) {
    if (!(cause instanceof ManifestError) && !(cause instanceof BytesError)) throw cause;
    const message = 'the measured configuration is neither JSON nor initdata of a pod';
    const options = { fields: cause.fields, cause };
    throw new CoordinatorError('COORDINATOR_INITDATA_INVALID', message, options);
  }
}

function parseJson(settings: string): unknown {
  try {
    return JSON.parse(settings);
  } catch (cause) {
    const message = 'the measured configuration is not JSON';
    throw new CoordinatorError('COORDINATOR_INITDATA_INVALID', message, { cause });
  }
}

function expectText(document: JsonFields, name: string, expected: string): void {
  const field = document.field(name);
  if (field.value !== expected) throw field.invalid(expected);
}

function idsOf<Id>(list: JsonField, itemsMax: number, read: (text: string) => Id): readonly Id[] {
  return list.list(0, itemsMax).map((item) => {
    try {
      return read(item.string());
    } catch (error) {
      if (!(error instanceof IdError)) throw error;
      throw item.invalid(String(error.fields['expected']));
    }
  });
}

function refuse({ kind, path, expected, found }: JsonProblem): CoordinatorError {
  const wanted = kind === 'unknown' ? `one of ${FIELDS.join(', ')}` : expected;
  return invalid(path, wanted, kind === 'type' ? typeof found : String(found));
}

function invalid(path: string, expected: string, found: string): CoordinatorError {
  const message = 'the measured configuration is not valid';
  const fields = { path, expected, found: found.slice(0, 80) };
  return new CoordinatorError('COORDINATOR_INITDATA_INVALID', message, { fields });
}

/** The host gives addresses; the measured configuration says which slots there are. */
export function checkSlots(
  config: Pick<CoordinatorConfig, 'peers'>,
  initdata: CoordinatorInitdata,
): void {
  const expected = [...initdata.slots].toSorted().join(',');
  const found = [...config.peers.keys()].toSorted().join(',');
  if (expected !== found) {
    const message = 'the peer addresses do not match the measured slots; check --peer';
    throw new CoordinatorError('COORDINATOR_USAGE', message, { fields: { expected, found } });
  }
}
