/**
 * Appraises verified Azure evidence against reference values and the expected nonce. Every check
 * runs, so that all mismatches are reported at once.
 */
import { fromHex, toHex, type Crypto } from '@witan/core';
import type { CheckList } from '../check-list.ts';
import type { AzureClaims } from '../azure-claims.ts';
import { DRIVERS_PCR, INIT_DATA_PCR, pcrOf, withDriversPcr } from './pod-rules.ts';
import type { AzureDemands } from './reference-values.ts';
import type { CommonClaims } from '../claims.ts';

/** Values that prove the freshness of evidence. */
export interface AzureExpectation {
  /** Qualifying data of the quote, at most as long as the vTPM takes. */
  readonly nonce: Uint8Array;
  /** The 64 bytes in the paravisor's document. Default: not compared. */
  readonly userData?: Uint8Array;
}

/**
 * Maps 64 bytes of report data to Azure evidence. A vTPM nonce cannot be 64 bytes long, so the
 * quote is over their SHA-256, and the full value is in the paravisor's runtime data.
 */
export function azureExpectationOf(reportData: Uint8Array, crypto: Crypto): AzureExpectation {
  return { nonce: crypto.hash('sha256', reportData), userData: reportData };
}

/** Checks only the nonce and user data, which needs no reference values. */
export function appraiseAzureFreshness(
  { nonce, userData }: Pick<AzureClaims, 'nonce' | 'userData'>,
  expected: AzureExpectation,
  checks: CheckList,
): void {
  const expectedNonce = toHex(expected.nonce);
  checks.judge('AZURE_NONCE', nonce === expectedNonce, expectedNonce, nonce);
  if (expected.userData === undefined) return;
  const wanted = toHex(expected.userData);
  checks.judge('AZURE_USER_DATA', userData === wanted, wanted, userData ?? 'none');
}

/** Runs every paravisor and vTPM check of the reference values. */
export function appraiseAzure(
  claims: CommonClaims,
  demands: AzureDemands,
  expected: AzureExpectation,
  crypto: Crypto,
  checks: CheckList,
): void {
  const { azure } = claims;
  if (azure === undefined) return;
  appraiseAzureFreshness(azure, expected, checks);
  const values = new Map(claims.measurements.map(({ name, value }) => [name, value]));
  if (demands.pcrs === 'any') {
    checks.note('register-unchecked', 'no register of the vTPM was compared');
  } else {
    const pcrs = withDriversPcr(demands.pcrs);
    if (!(DRIVERS_PCR in pcrs)) {
      checks.note('register-unchecked', 'PCR 2: a UEFI driver may have run before the image');
    }
    for (const [pcr, allowed] of Object.entries(pcrs)) {
      const found = values.get(`pcr${pcr}`);
      const passed = found !== undefined && allowed.includes(found);
      const wanted = `PCR ${pcr} ${allowed.join(' or ')}`;
      checks.judge('AZURE_PCR', passed, wanted, `PCR ${pcr} ${found ?? 'not quoted'}`);
    }
  }
  if (demands.initData !== undefined) {
    const found = values.get(`pcr${INIT_DATA_PCR}`);
    const wanted = pcrOf([fromHex(demands.initData)], crypto);
    checks.judge('AZURE_INIT_DATA', found === wanted, wanted, found ?? 'not quoted');
  }
  appraiseConfiguration(azure, demands, checks);
}

/** A setting that the paravisor does not report counts as disabled. */
function appraiseConfiguration(
  { vmConfiguration }: AzureClaims,
  demands: AzureDemands,
  checks: CheckList,
): void {
  if (!demands.secureBoot) return;
  const found = vmConfiguration['secure-boot'];
  checks.judge('AZURE_SECURE_BOOT', found === true, true, found ?? 'nothing');
}
