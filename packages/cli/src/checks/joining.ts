/** Tells owners where a restarting replica's rules differ from their manifest (I13). */
import type { ReplicaStatus } from '@witan/client';
import type { CommandContext } from '../context.ts';

type Reported = Partial<Pick<ReplicaStatus, 'retiredPeers' | 'measuredMinimum' | 'simulated'>>;

export const FORGET_PEERS: string =
  'run witan upgrade --forget-peers before the next seed rotation; see docs/security/joining.md';

const FIRMWARE: ReadonlyMap<string | undefined, string> = new Map([
  ['none', 'trusts its own build on any firmware'],
  ['lower', 'still trusts its own build on firmware that the manifest refuses'],
  ['higher', 'cannot join a leader on some firmware that the manifest accepts'],
]);

/** One sentence for each difference that any replica reports. */
export function joiningProblems(replicas: readonly Reported[]): readonly string[] {
  const found = replicas.flatMap(({ retiredPeers = [], measuredMinimum, simulated }) => {
    const builds = retiredPeers.map((one) => `still trusts the retired Coordinators on ${one}`);
    // A local development cluster has no `peers`, and cannot be upgraded.
    const isLocal = simulated === true && measuredMinimum === 'none';
    const firmware = isLocal ? undefined : FIRMWARE.get(measuredMinimum);
    return firmware === undefined ? builds : [...builds, firmware];
  });
  return [...new Set(found)].map((text) => `a restarting replica ${text}`);
}

/** Prints the differences, if there are any, and the command that ends them. */
export function noteJoining({ printer }: CommandContext, replicas: readonly Reported[]): void {
  const lines = joiningProblems(replicas).map((text) => `Warning: ${text}.\n`);
  if (lines.length > 0) printer.note(`${lines.join('')}To end this, ${FORGET_PEERS}.\n`);
}
