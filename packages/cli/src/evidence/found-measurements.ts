/** The measurements that a user wants explained: one digest, or those in a file of evidence. */
import { parseSnpReport, parseTdxQuote, type Measurement } from '@witan/attestation';
import { toHex } from '@witan/core';
import { wrongOption } from '../errors.ts';
import { readEvidenceFile } from './evidence-file.ts';

/**
 * The evidence is not verified: an explanation grants nothing.
 *
 * @throws CliError CLI_USAGE, CLI_FILE_UNREADABLE
 */
export async function measurementsIn(
  digestOrPath: string,
  tee: 'snp' | 'tdx',
): Promise<readonly Measurement[]> {
  if (/^[\da-f]{96}$/i.test(digestOrPath)) {
    return [{ name: 'digest', value: digestOrPath.toLowerCase() }];
  }
  const { evidence } = await readEvidenceFile(digestOrPath);
  if (evidence.kind === 'snp' && tee === 'snp') {
    return [{ name: 'launchDigest', value: toHex(parseSnpReport(evidence.report).measurement) }];
  }
  if (evidence.kind === 'tdx' && tee === 'tdx') {
    const { mrTd, rtmrs } = parseTdxQuote(evidence.quote).body;
    const registers = rtmrs.map((value, index) => ({ name: `rtmr${index}`, value: toHex(value) }));
    return [{ name: 'mrTd', value: toHex(mrTd) }, ...registers.slice(1, 3)];
  }
  throw wrongOption({ option: '--explain', expected: `evidence of ${tee}`, found: evidence.kind });
}
