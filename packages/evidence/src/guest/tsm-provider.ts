/**
 * Collects evidence through configfs-tsm (Linux Documentation/ABI/testing/configfs-tsm-report).
 *
 * Each request uses its own directory, so that requests cannot overwrite each other's report data.
 * The kernel discards the result of committing `inblob`, so `generation` is read to confirm the
 * write, and again to detect a concurrent writer. Finally, the report data in the report itself is
 * compared.
 */
import { randomBytes } from 'node:crypto';
import { toHex, utf8 } from '@witan/core';
import { errnoOf } from '@witan/downloads';
import { AttesterError } from './errors.ts';
import type { TsmFileSystem } from './file-system.ts';
import { KnownKind } from './known-kind.ts';
import type { AnyEvidence, EvidenceOf, EvidenceProvider } from './provider.ts';
import { snpReportOver, tdxQuoteOver } from './report-data.ts';
import { queued } from './report-queue.ts';
import {
  retrying,
  retryPolicy,
  throwIfAborted,
  type RetryOptions,
  type Transient,
} from './retry.ts';
import { readLocalConfigId } from './td-measurements.ts';
import { isTransient, snpRequestError, tsmError, type TsmStep } from './tsm-errors.ts';

/** Where the kernel offers reports. */
export const TSM_BASE_PATH = '/sys/kernel/config/tsm/report';

const TEXT_BYTES_MAX = 4096;
/** TSM_REPORT_OUTBLOB_MAX was 32 KiB and grew to 16 MiB; reports and quotes need far less. */
const OUTBLOB_BYTES_MAX = 64 * 1024;
/** The kernel's own buffer for the host's certificates is 16 KiB (SEV_FW_BLOB_MAX_SIZE). */
const AUXBLOB_BYTES_MAX = 64 * 1024;
const CLEANUP_ATTEMPTS_MAX = 5;

/** Evidence kinds by kernel driver name. */
const KINDS: ReadonlyMap<string, TsmKind> = new Map([
  ['sev_guest', 'snp'],
  ['tdx_guest', 'tdx'],
]);

/** Kinds of evidence that configfs-tsm gives. */
export type TsmKind = 'snp' | 'tdx';

/** Path and retry settings. */
export interface TsmProviderOptions<Kind extends TsmKind = 'snp'> {
  readonly fs: TsmFileSystem;
  /** Default `TSM_BASE_PATH`. */
  readonly basePath?: string;
  /**
   * Evidence kinds that the caller accepts; the kernel determines the actual one. Default
   * `['snp']`.
   */
  readonly accept?: readonly [Kind, ...(readonly Kind[])];
  /**
   * VMPL 0 to 3 to ask for. Default: the lowest that the guest may have, which is above 0 below an
   * SVSM. SEV-SNP only.
   */
  readonly privlevel?: number;
  readonly retry?: RetryOptions;
}

/** A provider for SEV-SNP and TDX guests. It does no I/O before the first `collect`. */
export function createTsmProvider<Kind extends TsmKind = 'snp'>(
  options: TsmProviderOptions<Kind>,
): EvidenceProvider<Kind> {
  const { fs, basePath = TSM_BASE_PATH, privlevel } = options;
  if (
    privlevel !== undefined &&
    !(Number.isInteger(privlevel) && privlevel >= 0 && privlevel <= 3)
  ) {
    throw new AttesterError('ATTESTER_PRIVLEVEL_RANGE', {
      fields: { expected: 'a whole number from 0 to 3', found: privlevel },
    });
  }
  const policy = retryPolicy(options.retry);
  // Without `accept`, Kind is its default.
  const accept = options.accept ?? (['snp'] as readonly string[] as readonly Kind[]);
  const kind = new KnownKind(accept);
  let setup: Setup<Kind> | undefined;
  const setupOf = async (read: ReadAttribute): Promise<Setup<Kind>> =>
    (setup ??= await readSetup(read, kind, privlevel));
  return {
    get kind(): Kind {
      return kind.get();
    },
    collect: queued((reportData, signal) =>
      retrying(policy, signal, () => attemptOnce({ fs, basePath, setupOf, reportData, signal })),
    ),
    ...(accept.some((accepted) => accepted === 'tdx')
      ? { localConfigId: async () => await readLocalConfigId(fs) }
      : {}),
  };
}

/** The kind of TEE and the privilege level to write. Both are fixed until the guest reboots. */
type Setup<Kind> = readonly [kind: Kind, privlevel: number | undefined];

interface TsmRequest<Kind extends TsmKind> {
  readonly fs: TsmFileSystem;
  readonly basePath: string;
  readonly setupOf: (read: ReadAttribute) => Promise<Setup<Kind>>;
  readonly reportData: Uint8Array;
  readonly signal: AbortSignal | undefined;
}

type Attempt<Kind extends TsmKind> =
  { readonly kind: 'done'; readonly result: EvidenceOf<Kind> } | Transient;

async function attemptOnce<Kind extends TsmKind>(
  request: TsmRequest<Kind>,
): Promise<Attempt<Kind>> {
  const path = `${request.basePath}/witan-${toHex(randomBytes(16))}`;
  try {
    await request.fs.mkdir(path);
  } catch (error) {
    return transientOrThrow('mkdir', path, error);
  }
  let outcome: Attempt<Kind>;
  try {
    outcome = await collectIn(path, request);
  } catch (error) {
    // The first failure is the one to report; a failed clean-up after it adds nothing.
    await removeItem(path, request.fs).catch(() => undefined);
    throw error;
  }
  await removeItem(path, request.fs);
  return outcome;
}

function transientOrThrow(step: TsmStep, path: string, error: unknown): Transient {
  const typed = tsmError(step, path, error);
  // The name collided, possibly with an item left by a crash: retry with another name.
  if (isTransient(error) || errnoOf(error) === 'EEXIST') return { kind: 'transient', error: typed };
  throw typed;
}

type ReadAttribute = (name: TsmStep, bytesMax: number) => Promise<Uint8Array>;

/** Steps 2 to 8 of the sequence, inside an item that exists. */
async function collectIn<Kind extends TsmKind>(
  path: string,
  request: TsmRequest<Kind>,
): Promise<Attempt<Kind>> {
  const { fs, reportData, signal } = request;
  const read: ReadAttribute = async (name, bytesMax) => {
    throwIfAborted(signal);
    return await withStepError(name, () => fs.readFile(`${path}/${name}`, bytesMax));
  };
  const write = async (name: TsmStep, data: Uint8Array): Promise<void> => {
    throwIfAborted(signal);
    await withStepError(name, () => fs.writeFile(`${path}/${name}`, data));
  };
  let kind: Kind | undefined;
  let privlevel: number | undefined;
  try {
    [kind, privlevel] = await request.setupOf(read);
    if (privlevel !== undefined) await write('privlevel', utf8(String(privlevel)));
    await write('inblob', reportData);
    const writes = privlevel === undefined ? '1' : '2';
    const before = asciiLine(await read('generation', TEXT_BYTES_MAX));
    if (before !== writes) return generationDiffers(path, writes, before);
    const outblob = await read('outblob', OUTBLOB_BYTES_MAX);
    const auxblob = await readAuxblob(read);
    const after = asciiLine(await read('generation', TEXT_BYTES_MAX));
    if (after !== writes) return generationDiffers(path, writes, after);
    return { kind: 'done', result: evidenceOf(kind, path, outblob, auxblob, reportData) };
  } catch (error) {
    if (!(error instanceof StepError)) throw error;
    const { step, cause } = error;
    const final = kind === 'snp' ? snpRequestError(step, path, cause) : undefined;
    if (final !== undefined) throw final;
    return transientOrThrow(step, path, cause);
  }
}

async function readSetup<Kind extends TsmKind>(
  read: ReadAttribute,
  known: KnownKind<Kind>,
  wanted: number | undefined,
): Promise<Setup<Kind>> {
  const provider = asciiLine(await read('provider', TEXT_BYTES_MAX));
  const kind = known.learn(KINDS.get(provider), provider);
  // Privilege levels exist inside SEV-SNP guests alone; a TDX guest has no such attribute.
  return [kind, kind === 'snp' ? (wanted ?? (await readFloor(read))) : undefined];
}

/**
 * A new item requests VMPL 0 even if the guest may not use it. The kernel checks `privlevel_floor`
 * only against written values, so the firmware would reject the request.
 *
 * @returns the level to write, or undefined if 0 is correct
 */
async function readFloor(read: ReadAttribute): Promise<number | undefined> {
  let found: string;
  try {
    found = asciiLine(await read('privlevel_floor', TEXT_BYTES_MAX));
  } catch (error) {
    if (error instanceof StepError && errnoOf(error.cause) === 'ENOENT') return undefined;
    throw error;
  }
  if (/^[0-3]$/.test(found)) return found === '0' ? undefined : Number(found);
  throw new AttesterError('ATTESTER_IO', 'the lowest privilege level is invalid', {
    fields: { step: 'privlevel_floor', expected: '0 to 3', found: found.slice(0, 64) },
  });
}

/** Wraps a file system error with its step; internal to this module. */
class StepError extends Error {
  readonly step: TsmStep;

  constructor(step: TsmStep, cause: unknown) {
    super('step failed', { cause });
    this.step = step;
  }
}

async function withStepError<Result>(step: TsmStep, run: () => Promise<Result>): Promise<Result> {
  try {
    return await run();
  } catch (error) {
    throw new StepError(step, error);
  }
}

/** Kernels and TEEs without auxiliary data have no such attribute, or an empty one. */
async function readAuxblob(read: ReadAttribute): Promise<Uint8Array | undefined> {
  try {
    const blob = await read('auxblob', AUXBLOB_BYTES_MAX);
    return blob.byteLength === 0 ? undefined : blob;
  } catch (error) {
    if (error instanceof StepError && errnoOf(error.cause) === 'ENOENT') return undefined;
    throw error;
  }
}

function asciiLine(bytes: Uint8Array): string {
  return String.fromCharCode(...bytes.subarray(0, TEXT_BYTES_MAX)).trim();
}

/** Fewer writes than made: a commit failed unseen. More: another process wrote to this item. */
function generationDiffers(path: string, expected: string, found: string): Transient {
  const lost = /^\d+$/.test(found) && Number(found) < Number(expected);
  const fields = { step: 'generation', path, expected, found: found.slice(0, 64) };
  const error = lost
    ? new AttesterError('ATTESTER_BUSY', 'the TEE stayed busy through all attempts', { fields })
    : new AttesterError('ATTESTER_CONTENDED', 'another process wrote to the report item', {
        fields,
      });
  return { kind: 'transient', error };
}

function evidenceOf<Kind extends TsmKind>(
  kind: Kind,
  path: string,
  outblob: Uint8Array,
  auxblob: Uint8Array | undefined,
  reportData: Uint8Array,
): EvidenceOf<Kind> {
  const evidence: AnyEvidence =
    kind === 'snp'
      ? {
          kind: 'snp',
          report: snpReportOver(path, outblob, reportData),
          endorsements: auxblob === undefined ? {} : { certificateTable: auxblob },
        }
      : // Nothing is defined for `auxblob` of TDX; the kernel has none.
        { kind: 'tdx', quote: tdxQuoteOver(path, outblob, reportData), endorsements: {} };
  // The branch above is the one of `kind`, which the compiler cannot follow.
  return evidence as EvidenceOf<Kind>;
}

/** A leftover item leaks kernel memory permanently, so a failure to remove it is reported. */
async function removeItem(path: string, fs: TsmFileSystem): Promise<void> {
  for (let attempts = 1; ; attempts += 1) {
    try {
      await fs.rmdir(path);
      return;
    } catch (error) {
      if (errnoOf(error) === 'ENOENT') return;
      if (isTransient(error) && attempts < CLEANUP_ATTEMPTS_MAX) continue;
      throw new AttesterError('ATTESTER_CLEANUP_FAILED', {
        fields: { path, errno: errnoOf(error) ?? 'unknown' },
        cause: error,
      });
    }
  }
}
