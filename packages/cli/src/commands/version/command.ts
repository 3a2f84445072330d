/** Defines `witan version`. */
import { VERSION } from '../../version.ts';
import { command, type Definition } from '../define.ts';

export const VERSION_COMMANDS: readonly Definition[] = [
  command('version', {
    description: 'print the version',
    example: 'witan version',
    run: ({ printer, ports }) => {
      const commit = ports.commit?.();
      const result = { ok: true, version: VERSION, ...(commit !== undefined && { commit }) };
      printer.result<'Version'>(result, versionLine(commit));
    },
  }),
];

/** What `witan version` and `witan --version` print. */
export function versionLine(commit: string | undefined): string {
  return `witan ${VERSION}${commit === undefined ? '' : ` (commit ${commit})`}\n`;
}
