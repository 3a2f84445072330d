/** The text that the quickstart prints before and after its steps. */
import type { QuickstartSummary } from './quickstart.ts';

/** The first line. */
export const QUICKSTART_INTRODUCTION =
  'Witan quickstart. SIMULATED TEE: this shows how Witan works and protects nothing.\n';

/** @param witan the CLI's command name, for the suggested next steps */
export function describeSummary(summary: QuickstartSummary, witan: string): string {
  const lines = summary.steps.map(({ name, outcome, durationMs }) => {
    const seconds = (durationMs / 1000).toFixed(2).padStart(6);
    // JSON keeps the released name of this step.
    const label = name === 'found' ? 'bootstrap' : name;
    return `  ${outcome === 'done' ? 'ok  ' : 'FAIL'} ${label.padEnd(12)} ${seconds} s`;
  });
  const total = (summary.durationMs / 1000).toFixed(1);
  const verdict = summary.ok ? 'All steps passed' : 'A step failed';
  const kept =
    summary.endpoints === undefined
      ? ''
      : `
The cluster is left running. Use it:
  ${witan} status --endpoint ${summary.endpoints.join(',')}
  ${witan} dev status --directory ${summary.directory}/cluster
Stop it:
  ${witan} dev down --directory ${summary.directory}/cluster
`;
  return `\nSummary (simulated TEE)\n${lines.join('\n')}\n${verdict}, in ${total} s.\n${kept}`;
}
