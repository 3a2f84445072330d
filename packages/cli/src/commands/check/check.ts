/** `witan check`: tests a cluster without Coordinators, and stops at the first failing step. */
import { join } from 'node:path';
import { CodedError, describeError, type Clock } from '@witan/core';
import { MEMORY } from '@witan/kubernetes/settings';
import { systemClock } from '@witan/keys';
import { timeoutMsOf } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { writeOutput } from '../../files.ts';
import { Steps } from '../../kubernetes/steps.ts';
import { shellWord } from '../../output/shell-word.ts';
import { flagOf } from '../../reference-values/network.ts';
import { VERSION } from '../../version.ts';
import type { RunContext } from '../define.ts';
import { planOf, type CheckOptions, type Plan } from './plan.ts';
import { Probes } from './probes.ts';
import { Failure, Report } from './report.ts';
import { checkClosedGuest } from './steps/closed-guest.ts';
import { checkNodes, checkStorage } from './steps/cluster.ts';
import { checkEvidence } from './steps/evidence.ts';
import { guestPods } from './steps/guest.ts';
import { checkKernel } from './steps/kernel.ts';
import { checkMachine } from './steps/machine.ts';
import { checkPaths } from './steps/paths.ts';
import { checkBoot, checkPull } from './steps/start.ts';
import { checkVendor } from './steps/vendor.ts';

/** The options that `evidence reference-values` must get too. */
const SHARED = [
  'runtimeClass',
  'config',
  'dropIn',
  'kataVersion',
  'commandLine',
  'disableAcpiCode',
  'serveEvidence',
  'vcpuType',
  'guestFeatures',
  'minimumTcb',
  'endorsements',
  'trustRoot',
] as const;

const TRUST = {
  snp: 'Without --minimum-tcb, the oldest firmware of these nodes becomes the minimum.',
  tdx:
    'By using this evidence, you trust these hosts and the cluster’s administrators as of now: ' +
    'RTMR0 covers the hosts’ ACPI tables, whose code runs in every guest. Without --minimum-tcb, ' +
    'they also chose the edition of Intel’s ratings (docs/install/tdx-quotes.md).',
};

/** @throws CliError CLI_CHECK_FAILED after the report was written */
export async function check(
  context: RunContext,
  directory: string,
  options: CheckOptions,
): Promise<void> {
  const steps = new Steps(context, timeoutMsOf({ timeout: options.timeout }));
  const plan = await planOf(context, directory, options);
  const report = new Report(context.printer);
  const probes = new Probes(steps, plan, report);
  const { findings } = report;
  const { tee, version: kata } = plan.guest;
  const about = {
    version: VERSION,
    time: new Date().toISOString(),
    runtimeClass: options.runtimeClass,
    tee,
    kata,
    findings,
  };
  const path = join(options.out, 'report.json');
  const save = (ok: boolean): Promise<void> => {
    const document = { apiVersion: 'witan.dev/v1', kind: 'SelfTest', ok, ...about };
    return writeOutput({ path, content: `${JSON.stringify(document, null, 2)}\n` });
  };
  // A run that is killed must not leave the report of an earlier success.
  await save(false);
  let evidence: readonly string[] = [];
  try {
    evidence = await runSteps(probes, context.ports.clock ?? systemClock);
  } catch (error) {
    report.add(failureOf(error, context.signal).finding);
  } finally {
    await probes.close();
  }
  const failed = findings.find(({ status }) => status === 'failed');
  await save(failed === undefined);
  if (failed !== undefined) {
    const { step, node, text, fix } = failed;
    const where = node === undefined ? '' : ` on ${node}`;
    const lines = `The step ${step} failed${where}.\nCause: ${text}\nFix: ${fix}\n`;
    context.printer.result<'SelfTest'>({ ok: false, ...about, report: path }, lines);
    throw new CliError('CLI_CHECK_FAILED', { fields: { step, report: path } });
  }
  const next = nextCommand(context, directory, plan, evidence);
  const { length } = findings.filter(({ status }) => status === 'warning');
  const warnings = length === 0 ? '' : `, with ${length} warning${length === 1 ? '' : 's'}`;
  context.printer.result<'SelfTest'>(
    { ok: true, ...about, report: path, evidence, trust: TRUST[tee], next },
    `All steps passed${warnings}. Wrote ${path}\n${TRUST[tee]}\nNext: ${next}\n`,
  );
}

/** @returns the files with verified evidence */
async function runSteps(probes: Probes, clock: Clock): Promise<readonly string[]> {
  const { plan, report } = probes;
  const [first, ...otherSizes] = plan.sizes;
  report.begin('cluster');
  for (const warning of plan.warnings) report.warn(undefined, warning);
  const nodes = await checkNodes(probes);
  const storageClass = await checkStorage(probes);
  await probes.open();
  const guests = guestPods(probes, nodes, first);
  await probes.create(
    guests.slice(0, 1).map(({ object }) => object),
    '--dry-run=server',
  );
  report.pass(undefined, `the namespace ${probes.namespace} admits Witan’s pods`);
  report.begin('boot');
  await checkBoot(probes, guests);
  report.begin('pull');
  await checkPull(probes, guests);
  report.begin('machine');
  await checkMachine(probes, guests);
  report.begin('evidence');
  const collected = [...(await checkEvidence(probes, guests))];
  for (const size of otherSizes) {
    const pods = guestPods(probes, nodes, size);
    for (const step of [checkBoot, checkPull, checkMachine]) await step(probes, pods);
    collected.push(...(await checkEvidence(probes, pods)));
    await probes.delete(pods);
  }
  report.begin('vendor');
  await checkVendor(probes, collected, clock);
  report.begin('closed-guest');
  await checkClosedGuest(probes, guests);
  report.begin('kernel');
  await checkKernel(probes, nodes, storageClass);
  report.begin('paths');
  await checkPaths(probes, guests);
  return collected.map(({ path }) => path);
}

function failureOf(error: unknown, signal: AbortSignal): Failure {
  if (signal.aborted) return new Failure(undefined, 'interrupted', 'run the check again');
  if (error instanceof Failure) return error;
  if (error instanceof CliError && error.code === 'CLI_KUBECTL_MISSING')
    return new Failure(undefined, describeError(error), 'install kubectl and put it on PATH');
  const next = error instanceof CodedError ? error.nextStep : undefined;
  return new Failure(undefined, describeError(error), next ?? 'see docs/install/check.md');
}

function nextCommand(
  { parsed }: RunContext,
  directory: string,
  { options, guest }: Plan,
  evidence: readonly string[],
): string {
  const given = SHARED.filter((key) => parsed.getOptionValueSource(key) === 'cli').flatMap((key) =>
    [options[key]]
      .flat()
      .flatMap((value) => (typeof value === 'string' ? [flagOf(key), value] : [flagOf(key)])),
  );
  const words = [directory, ...given, ...evidence.flatMap((path) => ['--evidence', path])];
  if (guest.tee === 'tdx') words.push('--coordinator-memory', MEMORY);
  return `witan evidence reference-values ${words.map(shellWord).join(' ')}`;
}
