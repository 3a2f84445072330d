/** Reads GPU evidence from files, and RIMs from files or NVIDIA's service. */
import { AttestationError, parseGpuEvidence, type GpuDevice } from '@witan/attestation';
import { normalizeTextFile } from '@witan/core';
import { createHttpFetch, EndorsementsError, type EndorsementStoreOptions } from '@witan/evidence';
import { wrongOption } from '../../../errors.ts';
import { decodeContent } from '../../../evidence/encoding.ts';
import { readEvidenceBytes } from '../../../evidence/evidence-file.ts';
import { readBounded, unusable, type Source } from '../../../bounded-input.ts';
import { rimIdsOf } from './devices.ts';
import { nvidiaDocumentOf } from '../../../evidence/nvidia-documents.ts';
import { parseRim, RIM_BYTES_MAX, type Rim } from './rim.ts';

/** Where RIMs come from. */
export interface RimOptions {
  readonly rim?: readonly string[];
  readonly rimId?: readonly string[];
  readonly rimUrl: string;
}

/** A RIM that is not yet verified, with its path or ID. */
export interface FoundRim {
  readonly source: string;
  readonly rim: Rim;
}

type Network = Pick<EndorsementStoreOptions, 'offline' | 'proxy'>;

/** @throws CliError CLI_FILE_UNREADABLE */
export async function readDevices(path: string): Promise<readonly GpuDevice[]> {
  const file = await readEvidenceBytes(path);
  const bytes = nvidiaDocumentOf(decodeContent(file))?.bytes ?? normalizeTextFile(file);
  return parsed({ path, what: 'GPU evidence' }, () => parseGpuEvidence(bytes).devices);
}

/**
 * The RIMs that the options name, and those of the devices that no file provides.
 *
 * @throws CliError CLI_FILE_UNREADABLE, CLI_USAGE; EndorsementsError
 */
export async function findRims(
  { rim: paths = [], rimId: named = [], rimUrl }: RimOptions,
  devices: readonly GpuDevice[],
  network: Network,
): Promise<readonly FoundRim[]> {
  const rims: FoundRim[] = [];
  for (const path of paths) {
    const source = { path, what: 'RIM' };
    const bytes = await readBounded(source, RIM_BYTES_MAX);
    rims.push({ source: path, rim: parsed(source, () => parseRim(bytes)) });
  }
  const versions = new Set(rims.map(({ rim }) => rim.firmware.version));
  const needed = devices.flatMap((device) =>
    (['driver', 'vbios'] as const)
      .filter((part) => !versions.has(device.report[part]))
      .map((part) => rimIdsOf(device)[part]),
  );
  for (const id of new Set([...named, ...needed])) {
    rims.push({ source: id, rim: await download(id, rimUrl, network) });
  }
  return rims;
}

async function download(id: string, base: string, { offline, proxy }: Network): Promise<Rim> {
  if (!/^\w[\w.-]{0,127}$/.test(id)) {
    const expected = 'an ID such as NV_GPU_DRIVER_GH100_595.58.03';
    throw wrongOption({ option: '--rim-id', expected, found: id.slice(0, 80) });
  }
  if (!/^https?:\/\//.test(base) || !URL.canParse(base)) {
    throw wrongOption({ option: '--rim-url', expected: 'an http or https URL', found: base });
  }
  if (offline === true) throw new EndorsementsError('ENDORSEMENTS_OFFLINE', { fields: { id } });
  const url = `${base.replace(/\/+$/, '')}/v1/rim/${id}`;
  const fetch = createHttpFetch(proxy === undefined ? {} : { proxy });
  const { status, body } = await fetch({ url, bytesMax: RIM_BYTES_MAX, timeoutMs: 30_000 });
  if (status !== 200) {
    const code = status === 404 ? 'ENDORSEMENTS_NOT_FOUND' : 'ENDORSEMENTS_HTTP_STATUS';
    throw new EndorsementsError(code, { fields: { id, status } });
  }
  const source = { path: id, what: 'RIM' };
  const rim = parsed(source, () => parseRim(body));
  // The ID is not signed, so the service could answer with the RIM of an older release.
  const { version } = rim.firmware;
  if (id.replaceAll('.', '').endsWith(`_${version.replaceAll('.', '')}`)) return rim;
  throw unusable(source, 'the version in its ID', version);
}

function parsed<Value>(source: Source, parse: () => Value): Value {
  try {
    return parse();
  } catch (error) {
    if (!(error instanceof AttestationError)) throw error;
    throw unusable(source, `NVIDIA’s ${source.what}`, error.code, error);
  }
}
