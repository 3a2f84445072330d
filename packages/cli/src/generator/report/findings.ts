/** Warnings about the input files, with their positions. */
import { inspectDeployment } from '@witan/kubernetes';
import type { DeployedWorkload, Locate, Report, Source } from '@witan/kubernetes';
import { missingOption } from '../../errors.ts';
import { describePosition } from '../../problems.ts';

/** Options that decide what is worth a warning. */
export interface FindingOptions {
  /** Namespace of objects that name none. Default: `default`. */
  readonly namespace?: string;
  readonly isPostRenderer?: boolean;
  /** For `witan helm`, which runs the hooks, and installs exactly this rendering. */
  readonly isForHelm?: boolean;
}

/** Helm hides a post-renderer's warnings, so there a missing namespace is an error. */
export function findingsOf(
  sources: readonly Source[],
  workloads: readonly DeployedWorkload[],
  { namespace, isPostRenderer = false, isForHelm = false }: FindingOptions,
  { locate, report }: { readonly locate: Locate; readonly report: Report },
): { readonly lines: readonly string[]; readonly needsNamespace: boolean } {
  const findings = inspectDeployment(sources, namespace ?? 'default', workloads, isForHelm);
  const open = namespace === undefined ? findings.withoutNamespace : [];
  const [first] = open;
  if (isPostRenderer && first !== undefined) {
    const expected = "the release's namespace, which neither Helm nor the chart passes on";
    report(missingOption({ option: '--namespace', expected, found: 'nothing' }), first.path);
  }
  const unnamed = open.filter(({ isFromHelm }) => isFromHelm && !isPostRenderer);
  const lines = [...findings.warnings, ...unnamed].map(({ path, text }) => {
    const position = locate(path);
    return position === undefined ? text : `${describePosition(position)}: ${text}`;
  });
  return { lines, needsNamespace: findings.withoutNamespace.length > 0 };
}
