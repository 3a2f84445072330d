/** The probe of `witan check` prints evidence, but none that could pass for a workload's (I1). */
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { writeInitdata } from '@witan/manifest';
import { inProcessEvidenceProvider } from '@witan/tee-sim';
import { commonVendor } from '@witan/tee-sim/testing';
import { standaloneReportData } from '@witan/transport';
import { expect, it } from 'vitest';
import { run } from '../src/index.ts';

const PROBE = writeInitdata({ 'policy.rego': 'package agent_policy\n' });
const WORKLOAD = writeInitdata({ 'policy.rego': 'package agent_policy\n', 'witan.json': '{}\n' });

async function probe(mounted: Uint8Array, measured: Uint8Array, name = 'guest'): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'witan-probe-'));
  const env = { WITAN_INITDATA: join(directory, 'initdata') };
  writeFileSync(env.WITAN_INITDATA, mounted);
  const guest = {
    measurement: new Uint8Array(48),
    hostData: createHash('sha256').update(measured).digest(),
  };
  let output = '';
  const print = (text: string): void => void (output += text);
  const code = await run({
    argv: ['probe', name, 'nonce'],
    env,
    profile: 'development',
    stdout: print,
    stderr: print,
    evidenceProvider: inProcessEvidenceProvider(commonVendor('Genoa'), guest),
    signal: AbortSignal.abort(),
  });
  rmSync(directory, { recursive: true });
  return `${output}exit ${code}`;
}

it('prints evidence with report data under its own label', async () => {
  const [, evidence = ''] = /"evidence":"([^"]+)".*\nexit 0$/.exec(await probe(PROBE, PROBE)) ?? [];
  const reportData = standaloneReportData('witan/v1/probe', Buffer.from('nonce'));
  expect(Buffer.from(evidence, 'base64').includes(Buffer.from(reportData))).toBe(true);
});

it.each([
  ['INITIALIZER_INITDATA_NOT_MEASURED', PROBE],
  ['the initdata of a probe', WORKLOAD],
])('prints no evidence in the guest of a workload: %s', async (error, mounted) => {
  const output = await probe(mounted, WORKLOAD);
  expect(output).toContain(error);
  expect(output).not.toContain('witan-probe evidence');
});

it('refuses an unknown probe', async () => {
  expect(await probe(PROBE, PROBE, 'other')).toMatch(/INITIALIZER_USAGE.*\nexit 2$/);
});
