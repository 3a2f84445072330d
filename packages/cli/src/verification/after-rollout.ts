/** The last step of `witan install`, `deploy` and `helm`. */
import { resultOf, type Result } from '../rollout/results.ts';
import type { Session } from '../rollout/session.ts';
import { verify } from './verify.ts';

/** @param manifest the file whose contents must be active @throws as `witan verify` */
export function verifyCluster(
  { steps, workspace }: Pick<Session, 'steps' | 'workspace'>,
  manifest?: string,
): Promise<Result<'Verify'>> {
  const { cluster, directory } = workspace;
  const { cluster: id, ...place } = cluster;
  // A new cluster has been pinned by now.
  const trust = { ...(id === 'new' ? place : cluster), initdata: [directory] };
  return resultOf<'Verify'>(steps.context, (context) =>
    verify(context, { ...trust, ...(manifest !== undefined && { manifest }) }),
  );
}

/** The last line of a report of `verify`, or all of it with `--verbose`. */
export function verdictOf({ text }: Result<'Verify'>, isVerbose = false): string {
  if (isVerbose) return text;
  const lines = text.trimEnd().split('\n');
  return `${lines.findLast((line) => line.startsWith('Verified')) ?? lines.at(-1) ?? ''}\n`;
}
