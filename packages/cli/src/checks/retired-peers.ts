/** Tells owners which removed Coordinators a restarting replica still joins through (I13). */
import type { CommandContext } from '../context.ts';

/** @param retired as replicas report them */
export function noteRetiredPeers({ printer }: CommandContext, retired: readonly string[]): void {
  const list = [...new Set(retired)].map((one) => `  ${one}\n`).join('');
  printer.note(
    'Until it has the manifest, a restarting replica trusts its own build on any firmware' +
      (list === ''
        ? '.\n'
        : `, and these Coordinators that the manifest no longer lists:\n${list}`) +
      'A seed rotation does not expel an attacker who controls such a peer and has the active ' +
      'seed. See docs/security/threat-model.md#a-stolen-seed.\n',
  );
}
