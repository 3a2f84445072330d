/** The step `vendor`: verifies the evidence, and appraises the platform as a Coordinator would. */
import { refusalStep, type Claims, type ReferenceValues } from '@witan/attestation';
import { fromHex, toHex, utf8, type Clock } from '@witan/core';
import { standaloneReportData } from '@witan/transport';
import { initdataOf } from '../../../kubernetes/objects.ts';
import { shellWord } from '../../../output/shell-word.ts';
import { checked, configurationFields } from '../../../reference-values/values-template.ts';
import { evaluationNumber, snpMinimums } from '../../../evidence/platform-values.ts';
import { judge, type Appraisal } from '../../../evidence/judge.ts';
import { verificationOf } from '../../../evidence/verification.ts';
import type { Plan } from '../plan.ts';
import type { Probes } from '../probes.ts';
import { Failure } from '../report.ts';
import type { Collected } from './evidence.ts';

/** As in the probe. */
const LABEL = 'witan/v1/probe';
const COMPARE = 'compare their QEMU and Kata settings before you trust both';
const REACH =
  'let pods reach the vendor’s service, or pass --proxy or --endorsements-mirror; for an ' +
  'air-gapped cluster, pass --endorsements-offline';

export async function checkVendor(
  { plan, report }: Probes,
  collected: readonly Collected[],
  clock: Clock,
): Promise<void> {
  const { endorsements = [], trustRoot = [], minimumTcb = [] } = plan.options;
  const reportData = standaloneReportData(LABEL, utf8(plan.nonce));
  const options = { endorsements, trustRoot, reportData: toHex(reportData) };
  const firstOfSize = new Map<string, { readonly node: string; readonly claims: Claims }>();
  for (const one of collected) {
    const { node, size } = one.pod;
    if (one.missing.length > 0 && plan.network.endorsementsOffline !== true)
      throw new Failure(node.name, `the guest cannot get an endorsement: ${one.missing[0]}`, REACH);
    const { evidence, now, judgement } = await verificationOf(one.path, options, clock);
    const claims = accepted(judgement, one, collected);
    const expected = [{ name: 'probe', values: valuesFor(plan, one, claims) }];
    accepted(
      judge({ evidence, now, expected, reportData, addedRoots: plan.roots }),
      one,
      collected,
    );
    report.pass(
      node.name,
      `${size.name}: ${claims.simulated ? 'SIMULATED' : 'genuine'} ${describe(claims)}`,
    );
    const first = firstOfSize.get(size.name) ?? { node: node.name, claims };
    firstOfSize.set(size.name, first);
    if (rtmr0Of(claims) !== rtmr0Of(first.claims))
      report.warn(node.name, `${size.name}: rtmr0 differs from that on ${first.node}; ${COMPARE}`);
    if (size !== plan.sizes[0]) continue;
    for (const { kind, detail } of judgement.findings) report.warn(node.name, `${kind}: ${detail}`);
    if (
      claims.tee === 'snp' &&
      !minimumTcb.some((levels) => levels.startsWith(`${claims.product}:`))
    )
      report.warn(
        node.name,
        `no --minimum-tcb for ${claims.product}: compare the levels with AMD’s security bulletins`,
      );
  }
}

/** The previous step has compared the measurements that can be computed. */
function valuesFor({ options }: Plan, { pod }: Collected, claims: Claims): ReferenceValues {
  const { tee, measurements } = claims;
  const initdata = configurationFields(tee, fromHex(initdataOf(pod.object)?.digest ?? ''));
  const found = (name: string): readonly string[] =>
    measurements.filter((one) => one.name === name).map(({ value }) => value);
  const values =
    claims.tee === 'snp'
      ? { ...snpMinimums([claims], options), measurement: found('launchDigest') }
      : {
          ...Object.fromEntries(
            ['mrTd', 'rtmr0', 'rtmr1', 'rtmr2'].map((name) => [name, found(name)]),
          ),
          rtmr3: ['00'.repeat(48)],
          minimumTcbEvaluationDataNumber: evaluationNumber(options, [claims]),
        };
  return checked({ tee, ...values, ...initdata }, 'probe');
}

function accepted(
  appraisal: Appraisal,
  { pod, path }: Collected,
  all: readonly Collected[],
): Claims {
  const { code, claims, checks, entries } = appraisal;
  if (appraisal.accepted && claims !== undefined) return claims;
  const failed = [...checks, ...entries.flatMap((entry) => entry.checks)].find(
    ({ passed }) => !passed,
  );
  const values =
    failed && code !== 'SNP_CHIP_ID' ? `: expected ${failed.expected}, found ${failed.found}` : '';
  const files = all.map((one) => shellWord(one.path)).join(' ');
  const fixes: readonly (readonly [RegExp, string])[] = [
    [
      /_MISSING$/,
      `run witan endorsements export --for ${files} --endorsements cache --out bundle.json ` +
        'with network access, and pass --endorsements bundle.json',
    ],
    [
      /TCB_(?:BELOW|STATUS|NOT_SUPPORTED|REVOKED)/,
      'update the node’s firmware and microcode (docs/operate/firmware-updates.md)',
    ],
    [
      /REPORT_DATA|HOST_DATA|CONFIG_ID/,
      'the node returned the evidence of another guest: do not trust it',
    ],
  ];
  const fix =
    fixes.find(([pattern]) => pattern.test(code ?? ''))?.[1] ?? (code && refusalStep(code));
  throw new Failure(
    pod.node.name,
    `the evidence is refused with ${code}${values}`,
    fix ?? `run witan evidence verify ${shellWord(path)}`,
  );
}

function rtmr0Of({ measurements }: Claims): string | undefined {
  return measurements.find(({ name }) => name === 'rtmr0')?.value;
}

function describe(claims: Claims): string {
  if (claims.tee === 'tdx') {
    const rtmr0 = rtmr0Of(claims);
    return `TDX, TCB evaluation data number ${claims.tcbEvaluationDataNumber}, rtmr0 ${rtmr0}`;
  }
  const levels = Object.entries(claims.reportedTcb).map((pair) => pair.join('='));
  return `SEV-SNP, ${claims.product}:${levels.join(',')}`;
}
