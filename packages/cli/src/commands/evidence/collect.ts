/**
 * `witan evidence collect`: fresh evidence about this machine, in Witan's encoding, with the
 * endorsements that the host hands out.
 */
import { randomBytes } from 'node:crypto';
import { encodeAzureEvidence, encodeEvidence } from '@witan/attestation';
import type { AnyEvidence } from '@witan/evidence';
import { fromUtf8, toBase64, toHex } from '@witan/core';
import type { CommandContext } from '../../context.ts';
import { CliError, wrongOption } from '../../errors.ts';
import { refuseExisting, writeOutput } from '../../files.ts';
import { machineProvider } from './providers.ts';
import { nonceReportData, parseReportData } from '../../evidence/report-data.ts';
import type { EvidenceSource, ProviderOf } from '../../evidence/collector.ts';

/** Options of the command, as commander gives them. */
export interface CollectEvidenceOptions {
  readonly reportData?: string;
  readonly nonce?: string;
  readonly source?: string;
  readonly out?: string;
}

const SOURCES: readonly EvidenceSource[] = ['auto', 'configfs', 'guest-components', 'azure'];

const NONCE_BYTES = 32;

/** @throws AttesterError; CliError CLI_USAGE, CLI_FILE_EXISTS, CLI_FILE_NOT_WRITTEN */
export async function collectEvidence(
  { printer, signal }: CommandContext,
  options: CollectEvidenceOptions,
  providerOf: ProviderOf = machineProvider,
): Promise<void> {
  const { reportData, nonce } = chosenData(options);
  const provider = providerOf(sourceOf(options));
  const { out } = options;
  if (out !== undefined) await refuseExisting([out]);
  const evidence = await provider.collect(reportData, { signal });
  const { encoded, text } = encodedForms(evidence);
  if (out !== undefined) await writeOutput({ path: out, content: encoded });
  const checkWith =
    nonce === undefined ? `--report-data ${toHex(reportData)}` : `--nonce ${shellQuoted(nonce)}`;
  const value = {
    ok: true,
    tee: evidence.kind,
    nonce: nonce ?? null,
    reportData: toHex(reportData),
    ...(out === undefined ? { evidence: text.trimEnd() } : { out }),
  };
  if (out === undefined) {
    printer.note(`Verify it with ${checkWith}\n`);
    printer.result<'EvidenceCollect'>(value, text);
    return;
  }
  printer.result<'EvidenceCollect'>(
    value,
    `Evidence written: ${out} (${encoded.byteLength} bytes)\n` +
      `Verify it with    witan evidence verify ${out} ${checkWith}\n`,
  );
}

/** Witan's encoding; for Azure the JSON that verifiers of Confidential Containers read as well. */
function encodedForms(evidence: AnyEvidence): {
  readonly encoded: Uint8Array;
  readonly text: string;
} {
  if (evidence.kind === 'az-snp' || evidence.kind === 'az-tdx') {
    const encoded = encodeAzureEvidence(evidence);
    return { encoded, text: fromUtf8(encoded) };
  }
  const encoded = encodeEvidence(evidence);
  return { encoded, text: `${toBase64(encoded)}\n` };
}

function sourceOf({ source = 'auto' }: CollectEvidenceOptions): EvidenceSource {
  const known = SOURCES.find((each) => each === source);
  if (known !== undefined) return known;
  const fields = { option: '--source', expected: SOURCES.join(', '), found: source.slice(0, 80) };
  throw wrongOption(fields);
}

/** Defaults to a fresh nonce, so that evidence is always bound to some data. */
function chosenData({ reportData, nonce }: CollectEvidenceOptions): {
  readonly reportData: Uint8Array;
  readonly nonce: string | undefined;
} {
  if (reportData === undefined) {
    const chosen = nonce ?? toHex(randomBytes(NONCE_BYTES));
    return { reportData: nonceReportData(chosen), nonce: chosen };
  }
  if (nonce === undefined) return { reportData: parseReportData(reportData), nonce };
  const fields = { expected: '--report-data or --nonce', found: 'both' };
  throw new CliError('CLI_USAGE', 'two options are mutually exclusive', { fields });
}

/** Quotes a word for pasting into a shell. */
function shellQuoted(text: string): string {
  return /^[\w.:@/-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
