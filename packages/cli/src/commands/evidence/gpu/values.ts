/** `witan evidence gpu-values`: turns NVIDIA's signed RIMs into plain reference values. */
import {
  AttestationError,
  checkGpuReferenceValues,
  checkGpusGenuine,
  checkNvidiaRevocation,
  mismatchedIndexes,
  parseGpuReferenceValues,
  parseOcspResponse,
  toPem,
  type Check,
  type GpuDevice,
  type GpuFirmware,
  type GpuReferenceValues,
} from '@witan/attestation';
import type { Clock, UnixMillis } from '@witan/core';
import { createEndorsementStore, type EndorsementStoreOptions } from '@witan/evidence';
import { nodeCrypto as crypto, systemClock } from '@witan/keys';
import { storeOptions, type CacheOptions } from '../../../evidence/endorsement-cache.ts';
import type { CommandContext } from '../../../context.ts';
import { CliError, missingOption, wrongOption } from '../../../errors.ts';
import { refuseExisting, writeOutput } from '../../../files.ts';
import { table } from '../../../output/printer.ts';
import { gatherEndorsements } from '../../../evidence/endorsement-paths.ts';
import { readableTimes } from '../../../evidence/text.ts';
import { timeOf } from '../../../evidence/verification.ts';
import { checkRim, rimOcspChains } from './rim.ts';
import { findRims, readDevices, type FoundRim, type RimOptions } from './sources.ts';

/** Options as commander gives them. */
export interface GpuValuesOptions extends CacheOptions, RimOptions {
  readonly evidence?: readonly string[];
  readonly ocsp?: readonly string[];
  readonly ocspMaxAge?: string;
  readonly at?: string;
  readonly out: string;
}

const VBIOS_VERSION = /^(?:[0-9A-F]{2}\.){4}[0-9A-F]{2}$/i;

/** @throws CliError, EndorsementsError, AttestationError; nothing is written then */
export async function gpuValues(
  context: CommandContext,
  options: GpuValuesOptions,
  clock: Clock = systemClock,
): Promise<void> {
  const { out } = options;
  await refuseExisting([out]);
  const age = maxAgeOf(options);
  const now = timeOf(options, clock);
  const store = await storeOptions(context, options, clock);
  const developmentRoots = store.roots?.snp?.development ?? [];
  const samples = await Promise.all(
    (options.evidence ?? []).map(async (path) => ({ path, devices: await readDevices(path) })),
  );
  for (const { path, devices } of samples) {
    requireAll(
      path,
      checkGpusGenuine(devices, { nonce: undefined, now, crypto, developmentRoots }),
    );
  }
  const devices = samples.flatMap((one) => one.devices);
  const rims = await findRims(options, devices, store);
  for (const { source, rim } of rims) requireAll(source, checkRim(rim, now, developmentRoots));
  await requireUnrevoked(rims, options, store, now);
  const values = parseGpuReferenceValues({ ...releasesOf(rims, devices), ...age }, 'gpus');
  for (const one of samples) requireAll(one.path, checkGpuReferenceValues(one.devices, values));
  await writeOutput({ path: out, content: `${JSON.stringify(values, null, 2)}\n` });
  const named = (list: readonly GpuFirmware[]) =>
    list.map(({ model, version }) => ({ model, version }));
  const rows = [
    ...values.drivers.map(({ model, version }) => ['Driver', model, version]),
    ...values.vbios.map(({ model, version }) => ['VBIOS', model, version]),
  ];
  context.printer.result<'EvidenceGpuValues'>(
    { ok: true, out, drivers: named(values.drivers), vbios: named(values.vbios) },
    `${table(rows)}GPU reference values written: ${out}\n` +
      `Pass them to witan generate with --gpu-values.\n`,
  );
}

function maxAgeOf({ ocspMaxAge }: GpuValuesOptions): Pick<GpuReferenceValues, 'ocspMaxAgeSeconds'> {
  if (ocspMaxAge === undefined) return {};
  const hours = /^\d{1,3}$/.test(ocspMaxAge) ? Number(ocspMaxAge) : 0;
  if (hours >= 2 && hours <= 720) return { ocspMaxAgeSeconds: hours * 3600 };
  throw wrongOption({ option: '--ocsp-max-age', expected: '2 to 720 hours', found: ocspMaxAge });
}

/** Responses are fetched only for certificates that the files of `--ocsp` do not cover. */
async function requireUnrevoked(
  rims: readonly FoundRim[],
  { ocsp = [] }: GpuValuesOptions,
  options: EndorsementStoreOptions,
  now: UnixMillis,
): Promise<void> {
  const given = (await gatherEndorsements(ocsp)).material.ocspResponses ?? [];
  const store = createEndorsementStore(options);
  try {
    for (const { source, rim } of rims) {
      const chains = rimOcspChains(rim);
      const uncovered = chains.filter((chain) =>
        checkNvidiaRevocation([chain], given, { now, crypto }).some(({ passed }) => !passed),
      );
      const { endorsements } = await store.ocspResponsesFor(uncovered);
      const responses = [...given, ...endorsements.map(parseOcspResponse)];
      requireAll(source, checkNvidiaRevocation(chains, responses, { now, crypto }));
    }
  } finally {
    store.close();
  }
}

/** A RIM may name a family of chips, so the model comes from the devices that match it, if any. */
function releasesOf(
  rims: readonly FoundRim[],
  devices: readonly GpuDevice[],
): Pick<GpuReferenceValues, 'drivers' | 'vbios'> {
  const all = rims.flatMap(({ rim }) => {
    const signerChain = rim.chain.map(({ der }) => toPem('CERTIFICATE', der)).join('');
    const firmware = { ...rim.firmware, signerChain };
    const models = devices
      .filter(({ report }) => [report.driver, report.vbios].includes(firmware.version))
      .filter(({ report }) => mismatchedIndexes(report, firmware).length === 0)
      .map(({ model }) => model);
    return (models.length > 0 ? models : [firmware.model]).map((model) => ({ ...firmware, model }));
  });
  const distinct = [...new Map(all.map((one) => [JSON.stringify(one), one])).values()];
  const vbios = distinct.filter(({ version }) => VBIOS_VERSION.test(version));
  const drivers = distinct.filter((one) => !vbios.includes(one));
  const alone = distinct.find((one) =>
    [drivers, vbios].some((list) => !list.some(({ model }) => model === one.model)),
  );
  if (alone !== undefined || distinct.length === 0) {
    const expected = '--evidence, or the RIMs of a driver and of a VBIOS for each model';
    const found = alone ? `only one kind for ${alone.model}` : 'nothing';
    throw missingOption({ option: '--rim', expected, found });
  }
  for (const driver of drivers) {
    for (const other of vbios.filter(({ model }) => model === driver.model)) {
      const index = Object.keys(driver.measurements).find((one) => one in other.measurements);
      if (index === undefined) continue;
      const found = `index ${index} in ${driver.version} and in ${other.version}`;
      throw wrongOption({ option: '--rim', expected: 'RIMs with distinct indexes', found });
    }
  }
  return { drivers, vbios };
}

function requireAll(path: string, checks: readonly Check[]): void {
  const failed = checks.find(({ passed }) => !passed);
  if (failed === undefined) return;
  const { code, expected = '', found = '' } = failed;
  const fields = { path, code, expected: readableTimes(expected), found: readableTimes(found) };
  throw new CliError('CLI_VERIFICATION_FAILED', new AttestationError(code).message, { fields });
}
