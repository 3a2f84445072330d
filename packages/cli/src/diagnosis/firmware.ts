/** Compares each member's firmware level with the manifest. */
import type { MemberAppraisal } from '../reference-values/member-appraisal.ts';
import type { Finding } from './findings.ts';

/** One finding for each member. */
export function firmwareFindings(members: readonly MemberAppraisal[]): readonly Finding[] {
  const check = 'firmware';
  return members.map(({ slot, firmware }): Finding => {
    if (firmware === undefined) {
      const next = 'ask another replica; Coordinators report firmware levels from version 0.3.0';
      return { check, state: 'warning', found: `${slot}: unknown`, next };
    }
    const { level, required, isAccepted } = firmware;
    if (isAccepted) {
      return { check, state: 'ok', found: `${slot}: ${level} (manifest: ${required})`, next: '' };
    }
    const found = `${slot}: ${level || 'unknown'} (refused by the manifest: ${required})`;
    const next = 'update the nodes of the refused replicas; see docs/operate/firmware-updates.md';
    return { check, state: 'failed', found, next };
  });
}
