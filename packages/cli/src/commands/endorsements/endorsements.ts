/**
 * `witan endorsements export`, `import` and `list`: bundles the hardware vendors' certificates,
 * CRLs and collateral in one file for air-gapped sites.
 */
import {
  gpuOcspChains,
  parseGpuEvidence,
  signerOcspChains,
  SNP_PRODUCTS,
  type GpuDevice,
  type SnpProduct,
} from '@witan/attestation';
import { describeError, type Clock } from '@witan/core';
import {
  BUNDLE_BYTES_MAX,
  exportCommand,
  hardwareEvidence,
  importCommand,
  listCommand,
  parseKey,
  type EndorsementRequest,
  type GatheredPart,
} from '@witan/evidence';
import { systemClock } from '@witan/keys';
import type { CommandContext } from '../../context.ts';
import { CliError, wrongOption } from '../../errors.ts';
import { decodeContent } from '../../evidence/encoding.ts';
import { evidenceFileOf, readEvidenceBytes } from '../../evidence/evidence-file.ts';
import { nvidiaDocumentOf } from '../../evidence/nvidia-documents.ts';
import { readGpuValues } from '../../reference-values/gpu-values-file.ts';
import { refuseExisting } from '../../files.ts';
import { withInputFile, withOutputFile } from '../../temporary-file.ts';
import { table, type Output } from '../../output/printer.ts';
import { storeOptions, type CacheOptions } from '../../evidence/endorsement-cache.ts';

/** Options of `export`. */
export interface ExportOptions extends CacheOptions {
  readonly out: string;
  readonly for?: readonly string[];
  readonly gpuValues?: string;
  readonly product?: readonly string[];
  readonly chipId?: string;
  readonly tcb?: string;
  readonly fmspc?: readonly string[];
}

/**
 * Writes a bundle of the whole cache or of the requested endorsements.
 * @throws CliError CLI_ENDORSEMENTS_INCOMPLETE after writing a bundle that lacks unavailable items;
 *   CLI_USAGE, CLI_FILE_EXISTS, CLI_FILE_UNREADABLE; EndorsementsError
 */
export async function endorsementsExport(
  context: CommandContext,
  options: ExportOptions,
  clock: Clock = systemClock,
): Promise<void> {
  const requests = requestsOf(options);
  await refuseExisting([options.out]);
  const evidence: ReturnType<typeof hardwareEvidence>[] = [];
  const devices: GpuDevice[] = [];
  for (const path of options.for ?? []) {
    const content = await readEvidenceBytes(path);
    const nvidia = nvidiaDocumentOf(decodeContent(content));
    if (nvidia?.kind === 'evidence') devices.push(...parseGpuEvidence(nvidia.bytes).devices);
    else evidence.push(hardwareEvidence(evidenceFileOf(path, content).evidence));
  }
  const gpus = options.gpuValues === undefined ? undefined : await readGpuValues(options.gpuValues);
  const signers = signerOcspChains(gpus ? [...gpus.drivers, ...gpus.vbios] : []);
  const ocspChains = [...gpuOcspChains(devices), ...signers];
  const store = await storeOptions(context, options, clock);
  const done = await withOutputFile(options.out, (path) =>
    exportCommand({ store, file: path, requests, evidence, ocspChains }),
  );
  const missing = done.gathered.filter(({ source }) => source === 'missing');
  const { file, bytes, sha256, manifest } = { ...done, file: options.out };
  const rows = manifest.map((entry) => [entry.key, isoOf(entry.validUntil), entry.sha256]);
  context.printer.result<'EndorsementsExport'>(
    {
      ok: missing.length === 0,
      file,
      bytes,
      sha256,
      manifest: manifest.map((entry) => ({ ...entry })),
      missing: missing.map(describeMissing),
    },
    `${table([['ENDORSEMENT', 'VALID UNTIL', 'SHA-256'], ...rows])}${describeAll(missing)}` +
      `Bundle written: ${file} (${bytes} bytes)\n  SHA-256 ${sha256}\n`,
  );
  if (missing.length === 0) return;
  const fields = { file, missing: missing.map(({ key }) => key).slice(0, 16) };
  throw new CliError('CLI_ENDORSEMENTS_INCOMPLETE', { fields });
}

/** Imports a bundle into the cache. @throws EndorsementsError, CliError CLI_FILE_UNREADABLE */
export async function endorsementsImport(
  context: CommandContext,
  file: string,
  options: CacheOptions,
  clock: Clock = systemClock,
): Promise<void> {
  const store = await storeOptions(context, options, clock);
  const source = { path: file, what: 'bundle', bytesMax: BUNDLE_BYTES_MAX };
  const { imported, keptNewer, expired } = await withInputFile(source, (path) =>
    importCommand({ store, file: path }),
  );
  const rows = [
    ...imported.map((key) => ['imported', key]),
    ...keptNewer.map((key) => ['not needed', key]),
    ...expired.map((key) => ['not valid now', key]),
  ];
  const { directory } = store;
  const counts = `${imported.length} imported, ${keptNewer.length} not needed`;
  context.printer.result<'EndorsementsImport'>(
    { ok: true, file, directory, imported, keptNewer, expired },
    `${table(rows)}${counts}, ${expired.length} not valid now, in ${directory}\n`,
  );
}

/** Shows what the cache holds. @throws EndorsementsError, CliError CLI_FILE_UNREADABLE */
export async function endorsementsList(
  context: CommandContext,
  options: CacheOptions,
  clock: Clock = systemClock,
): Promise<void> {
  const store = await storeOptions(context, options, clock);
  const { directory, items } = await listCommand({ store });
  const rows = items.map(({ key, state, fetchedAt, validUntil }) => [
    key,
    state,
    fetchedAt,
    validUntil,
  ]);
  const listed = items.map((item) => ({ ...item }));
  context.printer.result<'EndorsementsList'>(
    { ok: true, directory, items: listed },
    items.length === 0
      ? `Nothing in ${directory}\n`
      : table([['ENDORSEMENT', 'STATE', 'FETCHED', 'VALID UNTIL'], ...rows]),
  );
}

/** @throws CliError CLI_USAGE */
function requestsOf(options: ExportOptions): readonly EndorsementRequest[] {
  const { product: products = [], chipId, tcb, fmspc: families = [] } = options;
  const requests: EndorsementRequest[] = [];
  for (const product of products.map(readProduct)) {
    for (const signer of ['VCEK', 'VLEK'] as const) {
      requests.push({ kind: 'amd-chain', product, signer }, { kind: 'amd-crl', product, signer });
    }
  }
  if (chipId !== undefined || tcb !== undefined) {
    const [name, ...others] = products;
    if (name === undefined || others.length > 0) throw usage('--product', 'one for --chip-id', '');
    const vcek = parseKey(
      `amd-vcek/${readProduct(name)}/${(chipId ?? '').toLowerCase()}/${tcb ?? ''}`,
    );
    if (vcek === undefined) {
      const expected =
        '--chip-id with 128 hex digits (Turin: 16), and --tcb with BL.TEE.SNP.UCODE ' +
        '(Turin: FMC.BL.TEE.SNP.UCODE)';
      throw usage('--chip-id', expected, `${chipId ?? ''} ${tcb ?? ''}`);
    }
    requests.push(vcek);
  }
  for (const family of families) {
    const tcbInfo = parseKey(`intel-tcb-info/${family.toLowerCase()}`);
    if (tcbInfo === undefined) throw usage('--fmspc', '12 hex digits', family);
    requests.push(tcbInfo);
  }
  if (families.length > 0) {
    requests.push(
      { kind: 'intel-qe-identity' },
      { kind: 'intel-root-crl' },
      { kind: 'intel-pck-crl', authority: 'platform' },
      { kind: 'intel-pck-crl', authority: 'processor' },
    );
  }
  return requests;
}

function readProduct(name: string): SnpProduct {
  const product = SNP_PRODUCTS.find((known) => known.toLowerCase() === name.toLowerCase());
  if (product === undefined) throw usage('--product', SNP_PRODUCTS.join(', '), name);
  return product;
}

function usage(option: string, expected: string, found: string): CliError {
  const fields = { option, expected, found: found.slice(0, 160) };
  return wrongOption(fields);
}

function describeMissing({
  key,
  problem,
}: GatheredPart): Output['EndorsementsExport']['missing'][number] {
  const description = problem === undefined ? '' : describeError(problem);
  return { key, code: problem?.code ?? '', description };
}

function describeAll(missing: readonly GatheredPart[]): string {
  return missing
    .map(
      ({ key, problem }) =>
        `MISSING ${key}: ${problem === undefined ? '' : describeError(problem)}\n`,
    )
    .join('');
}

function isoOf(millis: number): string {
  const date = new Date(millis);
  return Number.isNaN(date.getTime()) ? `${millis} ms` : date.toISOString();
}
