/** `witan evidence verify` for GPU evidence and RIMs. */
import type { Check } from '@witan/attestation';
import { fromHex, printable, toHex, type UnixMillis } from '@witan/core';
import type { CommandContext } from '../../../context.ts';
import { CliError, wrongOption } from '../../../errors.ts';
import { table, type Output } from '../../../output/printer.ts';
import { gatherEndorsements } from '../../../evidence/endorsement-paths.ts';
import { isoTime } from '../../../evidence/text.ts';
import { readTrustRoots, warnOfRoots } from '../../../evidence/trust-roots.ts';
import { checkToJson } from './verdict-json.ts';
import { checkTable } from './verdict-text.ts';
import type { VerifyEvidenceOptions } from '../../../evidence/verification.ts';
import { judgeNvidia, type NvidiaVerdict } from '../gpu/judge.ts';
import type { NvidiaDocument } from '../../../evidence/nvidia-documents.ts';
import { readGpuValues } from '../../../reference-values/gpu-values-file.ts';

type Option = keyof VerifyEvidenceOptions;

const FOR_CPUS: readonly Option[] = ['collateral', 'quoteNonce', 'eventLog', 'allowDebug', 'token'];
const FOR_DEVICES: readonly Option[] = ['referenceValues', 'nonce', 'reportData'];
const UNKNOWN_REVOCATION =
  'a certificate may be revoked; pass its OCSP response with --endorsements, or pass ' +
  '--allow-unknown-revocation';

/** @throws CliError CLI_VERIFICATION_FAILED after the report was printed; CLI_USAGE */
export async function verifyNvidia(
  { printer }: CommandContext,
  document: NvidiaDocument & { readonly path: string },
  options: VerifyEvidenceOptions,
  now: UnixMillis,
): Promise<void> {
  const { path, kind, format, encoding } = document;
  refuseOptions(options, kind === 'rim' ? [...FOR_CPUS, ...FOR_DEVICES] : FOR_CPUS, format);
  const nonce = nonceOf(options);
  const roots = await readTrustRoots(options.trustRoot ?? []);
  const { material, ignored } = await gatherEndorsements(options.endorsements ?? []);
  const { referenceValues } = options;
  const values = referenceValues === undefined ? undefined : await readGpuValues(referenceValues);
  const addedRoots = roots.map(({ fingerprint }) => fingerprint);
  const responses = material.ocspResponses ?? [];
  const judged = judgeNvidia(document, { now, nonce, addedRoots, responses, values });
  const missing = options.allowUnknownRevocation === true ? [] : judged.unrated;
  const verdict = { ...judged, genuine: [...judged.genuine, ...missing] };
  const { genuine, compared, claims } = verdict;
  const code = [...genuine, ...compared].find(({ passed }) => !passed)?.code;
  const findings = findingsOf(verdict, kind === 'evidence' && nonce === undefined);
  const fits = compared.every(({ passed }) => passed);
  const entry = { name: 'reference values', accepted: fits, checks: compared.map(checkToJson) };
  printer.result<'EvidenceVerify'>(
    {
      ok: code === undefined,
      verdict: code === undefined ? 'accepted' : 'refused',
      appraisal: values === undefined ? 'genuine-only' : 'reference-values',
      code: code ?? null,
      genuine: genuine.every(({ passed }) => passed),
      simulated: genuine.some(({ found = '' }) => addedRoots.includes(found)),
      evidence: {
        path,
        tee: kind === 'rim' ? 'nvidia-rim' : 'nvidia',
        format,
        encoding,
        notes: [],
      },
      judgedAt: isoTime(now),
      validUntil: null,
      freshnessCompared: nonce !== undefined,
      eventLogEvents: null,
      reportDataCompared: nonce === undefined ? null : toHex(nonce),
      endorsements: {},
      ignored,
      addedRoots: roots.map((one) => ({
        name: one.name,
        path: one.path,
        fingerprint: one.fingerprint,
      })),
      checks: genuine.map(checkToJson),
      entries: compared.length === 0 ? [] : [entry],
      findings,
      claims: kind === 'rim' ? (claims[0] ?? null) : { devices: claims },
    },
    warnOfRoots(roots) +
      table([
        ['Evidence', path],
        ['Form', format],
        ['Judged at', isoTime(now)],
      ]) +
      describe(verdict, code, kind) +
      findings.map(({ detail }) => `${detail}.\n`).join(''),
  );
  if (code === undefined) return;
  const message = code === 'GPU_OCSP_MISSING' ? UNKNOWN_REVOCATION : 'the evidence is refused';
  throw new CliError('CLI_VERIFICATION_FAILED', message, { fields: { code, path } });
}

function refuseOptions(
  given: VerifyEvidenceOptions,
  unfit: readonly Option[],
  found: string,
): void {
  const name = unfit.find((one) => given[one] !== undefined);
  if (name === undefined) return;
  const option = `--${name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
  const fields = { option, expected: 'other evidence', found };
  throw new CliError('CLI_USAGE', 'an option does not apply to this evidence', { fields });
}

/** The guest components pass the first 32 bytes of the runtime data to a GPU. */
function nonceOf({ nonce, reportData }: VerifyEvidenceOptions): Uint8Array | undefined {
  const text = nonce ?? reportData;
  if (text === undefined) return undefined;
  const [, digits] = /^(?:0x)?([0-9a-f]{64})(?:[0-9a-f]{64})?$/i.exec(text) ?? [];
  if (digits !== undefined && (nonce === undefined || reportData === undefined)) {
    return fromHex(digits);
  }
  const expected = '32 bytes in hex, in one of --nonce and --report-data';
  throw wrongOption({ option: '--nonce', expected, found: `${text.length} characters` });
}

function findingsOf(
  { unrated }: NvidiaVerdict,
  lacksNonce: boolean,
): Output['EvidenceVerify']['findings'] {
  const names = unrated.map(({ expected }) => expected);
  const revocation = `Revocation was not checked: no OCSP response for ${names.join(', ')}`;
  const freshness = 'The nonce was not compared: this may be old evidence';
  return [
    ...(unrated.length > 0 ? [{ kind: 'revocation-unknown', detail: printable(revocation) }] : []),
    ...(lacksNonce ? [{ kind: 'nonce-unchecked', detail: freshness }] : []),
  ];
}

function describe(
  { genuine, compared, claims }: NvidiaVerdict,
  code: string | undefined,
  kind: NvidiaDocument['kind'],
): string {
  const shown = ['model', 'device', 'driver', 'vbios', 'version', 'activeIndexes'];
  const columns = shown.filter((name) => claims.some((one) => name in one));
  const rows = claims.map((one) => columns.map((name) => printable(String(one[name] ?? '-'))));
  const accepted =
    compared.length > 0
      ? 'ACCEPTED: genuine, and it matches the reference values.'
      : `GENUINE${kind === 'rim' ? '.' : ', and nothing more: no reference values were given.'}`;
  return [
    `\nChecks: is it genuine?\n${checkTable(summarized(genuine))}`,
    compared.length === 0
      ? ''
      : `\nChecks against reference values\n${checkTable(summarized(compared))}`,
    rows.length === 0 ? '' : `\n${table([columns.map((name) => name.toUpperCase()), ...rows])}`,
    `\n${code === undefined ? accepted : `REFUSED: ${code}`}\n`,
  ].join('');
}

/** Every failure, and one line for each check that all devices pass. */
function summarized(checks: readonly Check[]): readonly Check[] {
  return [...Map.groupBy(checks, ({ code }) => code)].flatMap(([code, same]) => {
    const failed = same.filter(({ passed }) => !passed);
    return failed.length > 0 ? failed : [{ code, passed: true }];
  });
}
