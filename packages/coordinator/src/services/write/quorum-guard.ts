/** Refuses a manifest update or a slot change that would leave no live quorum (I14). */
import type { ValidatedManifest } from '@witan/manifest';
import type { Cluster, MemberChange, PeerIdentity, QuorumLoss } from '@witan/replica';
import type { CommandResult } from '@witan/state-machine';
import type { Written } from '../../commands/operations.ts';
import type { ClusterChange } from '../../commands/prepare.ts';
import type { Rules } from '../../evidence/rules.ts';

/** Commits a change on the leader, or returns its refusal. */
export type QuorumGuard = (
  cluster: Cluster,
  change: ClusterChange,
  timeoutMs: number,
  commit: () => Promise<Written | undefined>,
) => Promise<Written | undefined>;

type JoinRules = Pick<Rules, 'unjoinableIn' | 'belowMinimumIn'>;

const LOCKOUT = { kind: 'refused', code: 'QUORUM_WOULD_BE_LOST', path: 'coordinators' } as const;

/** Refuses a manifest that accepts leaders through which a restarted replica could not join. */
export function refuseLockout(
  rules: JoinRules,
  manifest: ValidatedManifest,
): CommandResult | undefined {
  const tee = rules.unjoinableIn(manifest)?.tee;
  const platform = tee ?? rules.belowMinimumIn(manifest);
  if (platform === undefined) return undefined;
  const expected =
    tee === undefined
      ? 'the measured minimum firmware; lower it with ' +
        'witan upgrade --reference-values-from FILE --allow-downgrade'
      : 'only bare metal or only Azure, or allowQuorumLossAtGeneration for a migration';
  const found = `an entry for ${platform} whose replicas could lock out restarted ones`;
  return { ...LOCKOUT, expected, found };
}

/** Appraises each member's evidence against the proposed manifest. */
export function quorumGuard(
  rules: JoinRules & Pick<Rules, 'meetsOwn' | 'isAccepted'>,
): QuorumGuard {
  return async (cluster, change, timeoutMs, commit) => {
    const manifest = 'manifest' in change ? change.manifest : undefined;
    const lockout = manifest && refuseLockout(rules, manifest);
    if (lockout) return { index: cluster.state.machine.appliedIndex, result: lockout };
    const own = manifest && (await rules.meetsOwn(manifest));
    const verdicts = new Map<string, boolean>();
    const accepts = ({ nodeId, incarnation }: PeerIdentity): boolean => {
      if (manifest === undefined) return true;
      if (nodeId === cluster.status().nodeId) return own?.kind === 'accepted';
      const verdict = verdicts.get(incarnation) ?? rules.isAccepted(incarnation, manifest);
      verdicts.set(incarnation, verdict);
      return verdict;
    };
    const effect = (): MemberChange => ({
      slots: 'slots' in change ? change.slots : cluster.slots,
      accepts,
    });
    const outcome = await cluster.leaderQueries.keepingQuorum(effect, timeoutMs, commit);
    if ('committed' in outcome) return outcome.committed;
    const result = refusalOf(manifest === undefined ? 'slots' : 'coordinators', outcome.loss);
    return { index: cluster.state.machine.appliedIndex, result };
  };
}

function refusalOf(path: string, { needed, ready, excluded, down }: QuorumLoss): CommandResult {
  const groups = [
    ['not accepted by the manifest', excluded],
    ['down or stopping', down],
    ['remaining', ready],
  ] as const;
  const found = groups
    .filter(([, slots]) => slots.length > 0)
    .map(([label, slots]) => `${label}: ${slots.join(', ')}`)
    .join('; ');
  const expected = `a quorum of ${needed} running voters`;
  return { kind: 'refused', code: 'QUORUM_WOULD_BE_LOST', path, expected, found };
}
