/**
 * The `seed-candidate` command: records the next seed's digest and the replicas that hold it. It
 * needs no approvals, because owners approve the `seed activate` step. The first candidate wins;
 * later commands may update its holders, and may replace it only if no member holds it any more.
 */
import { field } from '@witan/core';
import { seedCommitment } from '@witan/manifest';
import type { CommandType } from '../command-type.ts';
import { refused } from '../refusals.ts';
import { CANDIDATE, type SeedCandidate } from '../tables/seeds.ts';

export interface SeedCandidateCommand {
  readonly kind: 'seed-candidate';
  readonly candidate: SeedCandidate;
}

export interface CandidateRecorded {
  readonly kind: 'seed-candidate';
  readonly number: number;
}

/** A different candidate is recorded, and a member still holds it. */
export type SeedCandidateCode = 'ROTATION_SEED_CANDIDATE_KNOWN';

export const SEED_CANDIDATE: CommandType<SeedCandidateCommand, CandidateRecorded> = {
  tag: 8,
  since: () => 1,
  codec: field.variant<SeedCandidateCommand>('seed-candidate', { candidate: CANDIDATE }),
  result: { codec: field.variant<CandidateRecorded>('seed-candidate', { number: field.u64 }) },

  decide({ candidate }, { view: { clusterId, members, rotations }, crypto }) {
    const { seeds } = rotations;
    const { number, digest } = candidate;
    const path = 'seed candidate';
    if (seeds.phase !== 'prepared' || number !== seeds.number + 1) {
      const expected = `a candidate for seed ${seeds.number + 1} behind its step prepare`;
      return refused('ROTATION_STEP_REFUSED', path, expected, `${seeds.phase}, for seed ${number}`);
    }
    const commitment = seedCommitment({ ...candidate, clusterId, seedDigest: digest }, crypto);
    if (commitment !== candidate.commitment) {
      return refused('ROTATION_SEED_COMMITMENT', path, commitment, candidate.commitment);
    }
    const known = seeds.candidate;
    const isHeld = members.some(({ incarnation }) => known?.holders.includes(incarnation) === true);
    if (known !== undefined && known.digest !== digest && isHeld) {
      return refused('ROTATION_SEED_CANDIDATE_KNOWN', path, known.digest, digest);
    }
    return {
      result: { kind: 'seed-candidate', number },
      apply: ({ lifecycle }) => lifecycle.rotations.seeds.recorded(candidate),
    };
  },
};
