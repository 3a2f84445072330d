/** Tells owners which running replicas a manifest excludes. The leader makes the binding check. */
import type { Client, SettledDeployment } from '@witan/client';
import type { ValidatedManifest } from '@witan/manifest';
import { isDeepStrictEqual } from 'node:util';
import { CliError } from '../errors.ts';
import { appraiseMembers } from '../reference-values/member-appraisal.ts';

/** The effect of a manifest on the members. */
export interface QuorumPreview {
  /** Lines for the signer; empty if every member stays. */
  readonly note: string;
  /** Present if the leader would refuse the manifest. */
  readonly refusal?: CliError;
}

/** @throws ClientError */
export async function previewQuorum(
  client: Pick<Client, 'getMembers'>,
  { manifest: active, mark }: Pick<SettledDeployment, 'manifest' | 'mark'>,
  next: ValidatedManifest,
): Promise<QuorumPreview> {
  const isKept = active.coordinators.every((entry) =>
    next.coordinators.some((other) => isDeepStrictEqual(entry, other)),
  );
  if (isKept) return { note: '' };
  const members = await appraiseMembers(client, active, next);
  const note = members
    .map(({ slot, reachable, firmware }) => {
      if (!reachable || firmware?.isAccepted === true) return '';
      return firmware === undefined
        ? `Cannot tell whether this manifest accepts ${slot}: its evidence is not available.\n`
        : `This manifest excludes the running replica ${slot} (${firmware.required}).\n`;
    })
    .join('');
  const voters = members.filter(({ role }) => role !== 'learner');
  const lost = voters.filter(
    ({ reachable, firmware }) => !reachable || firmware?.isAccepted === false,
  );
  const needed = Math.floor(voters.length / 2) + 1;
  const isWaived = next.allowQuorumLossAtGeneration === mark.generation + 1;
  if (voters.length - lost.length >= needed || isWaived) return { note };
  const fields = {
    expected: `a quorum of ${needed} running voters`,
    found: `excluded or down: ${lost.map(({ slot }) => slot).join(', ')}`,
  };
  return { note, refusal: new CliError('CLI_QUORUM_WOULD_BE_LOST', { fields }) };
}
