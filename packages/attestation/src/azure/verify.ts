/**
 * Verifies evidence of Azure confidential VMs. The hardware report is verified as usual. The chain
 * of trust then continues: the report data binds the paravisor's runtime data, which contains the
 * vTPM's key, which signs a quote over the PCRs and the nonce.
 *
 * The chain depends on the paravisor, because any guest could put its own key into such runtime
 * data. It is trustworthy only because the report is from VMPL 0 and its launch digest or signer
 * matches the reference values.
 */
import { bytesEqual, toHex, type Crypto, type UnixMillis } from '@witan/core';
import { CheckList } from '../check-list.ts';
import type { Verdict } from '../claims.ts';
import type { SnpClaims } from '../snp/claims.ts';
import { verifySnpGenuine, type GenuineSnp } from '../snp/genuine.ts';
import type { SnpGenuineOptions } from '../snp/options.ts';
import { appraiseSnp } from '../snp/policy.ts';
import type { TdxClaims } from '../tdx/claims.ts';
import { verifyTdxGenuine, type GenuineTdx } from '../tdx/genuine.ts';
import type { TdxGenuineOptions } from '../tdx/options.ts';
import { appraiseTdx } from '../tdx/policy.ts';
import { establish, verdictOf, type NotGenuine } from '../verdict.ts';
import type { AzureClaims } from '../azure-claims.ts';
import type { AzSnpEvidence, AzTdxEvidence, AzureEvidence } from './evidence.ts';
import { parseHclReport, type HclReport } from './hcl-report.ts';
import { appraiseAzure, type AzureExpectation } from './policy.ts';
import type { AzSnpReferenceValues, AzTdxReferenceValues } from './reference-values.ts';
import { parseRuntimeData, runtimeReportData, type RuntimeData } from './runtime-data.ts';
import { checkTdReport } from './td-report.ts';
import { bareTpmSignature, joinedPcrs, parseTpmAttest, selectedPcrs } from './tpm-quote.ts';
import type { TpmAttest } from './tpm-quote.ts';

/** The parsed, unverified parts of the evidence. */
interface Parts {
  readonly hcl: HclReport;
  readonly runtime: RuntimeData;
  readonly runtimeDigest: Uint8Array;
  readonly attest: TpmAttest;
  readonly pcrs: ReadonlyMap<number, Uint8Array>;
}

/** Genuine evidence together with the checks that show it. */
export interface EstablishedAzSnp {
  readonly kind: 'genuine';
  readonly tee: 'az-snp';
  readonly genuine: GenuineSnp;
  readonly checks: CheckList;
}

/** Genuine evidence together with the checks that show it. */
export interface EstablishedAzTdx {
  readonly kind: 'genuine';
  readonly tee: 'az-tdx';
  readonly genuine: GenuineTdx;
  readonly checks: CheckList;
  readonly now: UnixMillis;
}

/** Decides whether evidence is genuine, without regard to reference values. Never throws. */
export function establishSnpAzure(
  evidence: AzSnpEvidence,
  options: SnpGenuineOptions,
): EstablishedAzSnp | NotGenuine {
  return establish((checks) => {
    const parts = readParts(evidence, 'snp', options.crypto, checks);
    const { hardwareReport } = parts.hcl;
    const genuine = verifySnpGenuine(hardwareReport, evidence.endorsements, options, checks);
    const { vmpl } = genuine.claims;
    checks.demand('AZURE_VMPL', vmpl === 0, 'the paravisor, VMPL 0', vmpl);
    const azure = checkBindings(evidence, parts, genuine.report.reportData, options, checks);
    const claims = withAzure(genuine.claims, azure, parts.pcrs);
    return { kind: 'genuine', tee: 'az-snp', genuine: { ...genuine, claims }, checks };
  });
}

/** TDX version, which also checks the HCL report's TDREPORT against the quote. Never throws. */
export function establishTdxAzure(
  evidence: AzTdxEvidence,
  options: TdxGenuineOptions,
): EstablishedAzTdx | NotGenuine {
  return establish((checks) => {
    const parts = readParts(evidence, 'tdx', options.crypto, checks);
    const genuine = verifyTdxGenuine(evidence.quote, evidence.endorsements, options, checks);
    checkTdReport(parts.hcl.hardwareReport, genuine.quote.body, checks);
    const azure = checkBindings(evidence, parts, genuine.quote.body.reportData, options, checks);
    const claims = withAzure(genuine.claims, azure, parts.pcrs);
    const { now } = options;
    return { kind: 'genuine', tee: 'az-tdx', genuine: { ...genuine, claims }, checks, now };
  });
}

/** Appraises genuine evidence against one set of reference values. */
export function concludeSnpAzure(
  { genuine, checks }: EstablishedAzSnp,
  referenceValues: AzSnpReferenceValues,
  expected: AzureExpectation,
  crypto: Crypto,
): Verdict<SnpClaims> {
  const all = new CheckList(checks);
  appraiseSnp(genuine, referenceValues.hardware, genuine.report.reportData, all);
  appraiseAzure(genuine.claims, referenceValues, expected, crypto, all);
  return verdictOf(all, genuine.claims, genuine.validUntil);
}

/** Appraises genuine evidence against one set of reference values. */
export function concludeTdxAzure(
  { genuine, checks, now }: EstablishedAzTdx,
  referenceValues: AzTdxReferenceValues,
  expected: AzureExpectation,
  crypto: Crypto,
): Verdict<TdxClaims> {
  const all = new CheckList(checks);
  appraiseTdx(genuine, referenceValues.hardware, genuine.quote.body.reportData, now, all);
  appraiseAzure(genuine.claims, referenceValues, expected, crypto, all);
  return verdictOf(all, genuine.claims, genuine.validUntil);
}

/** Parses everything first, which is cheap and needs no key. */
function readParts(
  { hclReport, tpmQuote }: AzureEvidence,
  tee: HclReport['tee'],
  crypto: Crypto,
  checks: CheckList,
): Parts {
  const hcl = parseHclReport(hclReport);
  checks.judge('AZURE_HCL_MALFORMED', true, 'an HCL report', `version ${hcl.headerVersion}`);
  checks.demand('AZURE_HCL_TYPE', hcl.tee === tee, tee, hcl.tee);
  const runtime = parseRuntimeData(hcl.runtimeData);
  const bits = 8 * runtime.attestationKey.modulus.byteLength;
  checks.judge('AZURE_ATTESTATION_KEY', true, 'an RSA key', `RSA, ${bits} bits`);
  const attest = parseTpmAttest(tpmQuote.message);
  checks.judge('AZURE_QUOTE_TYPE', true, 'a quote of a TPM', 'a quote of a TPM');
  const pcrs = selectedPcrs(attest, tpmQuote.pcrs);
  checks.judge('AZURE_PCR_SELECTION', true, 'SHA-256 registers', [...pcrs.keys()].join(' '));
  return { hcl, runtime, runtimeDigest: crypto.hash('sha256', hcl.runtimeData), attest, pcrs };
}

/** Checks each binding from the hardware's report data to the quote's nonce. */
function checkBindings(
  { tpmQuote }: AzureEvidence,
  { runtime, runtimeDigest, attest, pcrs }: Parts,
  reportData: Uint8Array,
  { crypto }: { readonly crypto: Crypto },
  checks: CheckList,
): AzureClaims {
  const bound = runtimeReportData(runtimeDigest);
  const isBound = bytesEqual(reportData, bound);
  checks.demand('AZURE_RUNTIME_DATA', isBound, toHex(bound), toHex(reportData));
  const { spki, modulus } = runtime.attestationKey;
  const signed = crypto.verify({
    algorithm: 'rsa-pkcs1-sha256',
    publicKey: spki,
    data: tpmQuote.message,
    signature: bareTpmSignature(tpmQuote.signature, modulus.byteLength),
  });
  checks.demand('AZURE_QUOTE_SIGNATURE', signed);
  const digest = crypto.hash('sha256', joinedPcrs(pcrs));
  const isDigest = bytesEqual(digest, attest.pcrDigest);
  checks.demand('AZURE_PCR_DIGEST', isDigest, toHex(attest.pcrDigest), toHex(digest));
  checks.note('paravisor', 'vTPM and registers are worth what the measured paravisor is worth');
  return {
    runtimeDataDigest: toHex(runtimeDigest),
    userData: runtime.userData,
    vmConfiguration: runtime.vmConfiguration,
    attestationKey: toHex(crypto.hash('sha256', spki)),
    nonce: toHex(attest.extraData),
    pcrSelection: attest.pcrSelection,
    resetCount: attest.clock.resetCount,
    restartCount: attest.clock.restartCount,
  };
}

function withAzure<OfTee extends SnpClaims | TdxClaims>(
  claims: OfTee,
  azure: AzureClaims,
  pcrs: Parts['pcrs'],
): OfTee {
  const registers = [...pcrs].map(([pcr, value]) => ({ name: `pcr${pcr}`, value: toHex(value) }));
  return { ...claims, measurements: [...claims.measurements, ...registers], azure };
}
