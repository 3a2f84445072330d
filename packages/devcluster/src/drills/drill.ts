/** One drill as a command: in a directory of its own, with a report. */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type { CommandContext } from '@witan/cli';
import { DevClusterError } from '../errors.ts';
import { describeReport, type DrillName, type DrillReport } from './report.ts';
import { runDrill } from './run.ts';

/** Parsed command-line options. */
export interface DrillCommandOptions {
  readonly directory?: string;
}

/** @throws DevClusterError DEVCLUSTER_DRILL_FAILED after the report was printed */
export async function drillCommand(
  context: CommandContext,
  options: DrillCommandOptions,
  name: DrillName,
): Promise<void> {
  const { printer, signal } = context;
  const report = await drillIn(options.directory, name, (text) => printer.note(text), signal);
  printer.result<'DrillClone'>(report, describeReport(report));
  refuseFailed([report]);
}

/**
 * Runs a drill in its own directory, which is removed afterwards unless it was given.
 * @param directory a directory to use and keep
 */
export async function drillIn(
  directory: string | undefined,
  name: DrillName,
  write: (text: string) => void,
  signal: AbortSignal,
): Promise<DrillReport> {
  const own = directory === undefined ? await mkdtemp(join(tmpdir(), 'witan-drill-')) : '';
  const place = own === '' ? resolve(directory ?? '') : own;
  await mkdir(place, { recursive: true, mode: 0o700 });
  try {
    return await runDrill(name, { directory: place, write, signal });
  } finally {
    if (own !== '') await rm(own, { recursive: true, force: true });
  }
}

/** @throws DevClusterError DEVCLUSTER_DRILL_FAILED listing the failed checks */
export function refuseFailed(reports: readonly DrillReport[]): void {
  const failures = reports.flatMap(({ drill, failures: claims }) =>
    claims.map((claim) => `${drill}: ${claim}`),
  );
  if (failures.length === 0) return;
  const fields = { found: failures.join('; ').slice(0, 2_000) };
  throw new DevClusterError('DEVCLUSTER_DRILL_FAILED', { fields });
}
