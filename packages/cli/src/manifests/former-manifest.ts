/**
 * Reads the active manifest for a rolling update. Its reference values are kept next to the new
 * ones, and its owners are kept unless others are given.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { bytesEqual, fromUtf8, isObject, utf8 } from '@witan/core';
import type { Mesh } from '@witan/manifest';
import { missingOption } from '../errors.ts';
import { readText } from '../files.ts';
import { parseStored } from './manifest-file.ts';

/** Parts of a manifest that `generate` copies unchanged. */
export interface FormerManifest {
  /** The whole document. Its file may be a pipe, which cannot be read twice. */
  readonly text: string;
  readonly mesh: Mesh | undefined;
  readonly tokenIssuer?: string;
  readonly renewOnUpdate?: string;
  readonly coordinators: readonly unknown[];
  /** Only those of the application that is being generated. */
  readonly workloads: Readonly<Record<string, FormerWorkload>>;
  readonly owners: readonly FormerOwner[];
  readonly updateThreshold?: number;
  readonly allowNoUpdates?: boolean;
  readonly recoveryThreshold?: number;
  readonly membershipThreshold?: number;
}

interface FormerWorkload {
  readonly application?: string;
  readonly referenceValues: readonly unknown[];
  readonly importedSecrets?: readonly string[];
}

interface FormerOwner {
  readonly name: string;
  readonly publicKey: unknown;
  readonly roles: readonly string[];
}

/** Options about the active manifest. */
export interface FormerOptions {
  /** The active manifest, whose reference values stay valid. */
  readonly keep?: string;
  /** The application that all generated workloads belong to. */
  readonly application?: string;
  /** Drops replaced reference values, because none of their pods is running. */
  readonly upgradeDone?: boolean;
  /** Permits undoing restrictions of the active manifest. */
  readonly allowDowngrade?: boolean;
}

/** @throws CliError CLI_FILE_UNREADABLE, CLI_USAGE; ManifestError, AttestationError */
export async function readFormer(options: FormerOptions): Promise<FormerManifest | undefined> {
  const { keep, application, upgradeDone = false } = options;
  if (keep === undefined) {
    if (!upgradeDone || application !== undefined) return undefined;
    const expected = '--keep with the active manifest, whose owners and thresholds stay';
    const fields = { option: '--upgrade-done', expected, found: 'nothing' };
    throw missingOption(fields);
  }
  const { bytes, mesh } = parseStored(utf8(await readText(keep, 'active manifest')));
  const text = fromUtf8(bytes);
  const document = JSON.parse(text) as Omit<FormerManifest, 'text'>;
  // An application's earlier reference values are added when it is merged.
  const values = application === undefined ? {} : { referenceValues: [] };
  const own = Object.entries(document.workloads)
    .filter(([, workload]) => workload.application === application)
    .map(([name, workload]) => [name, { ...workload, ...values }] as const);
  return { ...document, workloads: Object.fromEntries(own), text, mesh };
}

/**
 * The new values, followed by the previous ones that are not among them. An entry that differs only
 * in its GPUs is for the same pods, and is replaced: no rollout would ever retire it.
 *
 * @param isDone drops the previous values. They are still kept if the new values are newer than
 *   that manifest: those were never rolled out, so the old pods are still running
 */
export function withFormer(
  values: readonly unknown[],
  former: readonly unknown[] = [],
  isDone = false,
): readonly unknown[] {
  if (isDone && isDeepStrictEqual(former.slice(0, values.length), values)) return values;
  const pods = values.map(withoutGpus);
  const isReplaced = (entry: unknown): boolean => pods.some((one) => isDeepStrictEqual(one, entry));
  return [...values, ...former.filter((entry) => !isReplaced(withoutGpus(entry)))];
}

function withoutGpus(entry: unknown): unknown {
  return isObject(entry) ? { ...entry, gpus: undefined } : entry;
}

/** Keeps the previous initdata under its digest, so that owners can see what an update changes. */
export async function keepFormer(path: string, content: Uint8Array): Promise<void> {
  if (!existsSync(path)) return;
  const former = readFileSync(path);
  if (bytesEqual(former, content)) return;
  const digest = createHash('sha256').update(former).digest('hex').slice(0, 12);
  await rename(path, path.replace(/\.toml$/, `.${digest}.toml`));
}
