/**
 * The exit codes in the help of each command. test/repository/exit-codes.test.ts compares these
 * lists with the errors that each command can reach.
 */
import {
  EXIT_CONFLICT,
  EXIT_FAILED,
  EXIT_NOT_KEPT,
  EXIT_OK,
  EXIT_REFUSED,
  EXIT_UNSAFE,
  EXIT_USAGE,
  EXIT_WAITING,
} from '../exit-codes.ts';

/** Commands that verify nothing, and so refuse nothing. */
const UNVERIFYING: readonly string[] = [
  'completion',
  'context list',
  'context remove',
  'context set',
  'context use',
  'dev down',
  'dev evidence collect',
  'dev kill',
  'dev slots',
  'dev start',
  'dev stop',
  'endorsements list',
  'evidence collect',
  'evidence show',
  'owner create',
  'policy show',
  'share open',
  'version',
];

/** Commands that change the manifest, which may have to wait for other owners. */
const UPDATING: readonly string[] = [
  'application remove',
  'application retire',
  'calls open',
  'calls tighten',
  'deploy',
  'helm install',
  'helm rollback',
  'helm uninstall',
  'helm upgrade',
  'install',
  'rollback',
  'scale',
  'set',
  'upgrade',
];

/** Commands that submit any change of the cluster's state. */
const CHANGING: readonly string[] = [
  ...UPDATING,
  'approve',
  'cluster confirm',
  'cluster remove',
  'cluster scale',
  'rotate mesh-ca',
  'rotate root',
  'rotate sealing',
  'rotate secret',
  'rotate seed',
  'secret delete',
  'secret set',
  'volume accept',
  'volume erase',
  'volume reset',
];

const RECOVERING: readonly string[] = ['backup restore', 'recover'];
const CONFLICTING: readonly string[] = [...CHANGING, ...RECOVERING];
const WAITING: readonly string[] = [...UPDATING, ...RECOVERING];

/** Each code, its meaning, and whether a command can return it. */
const EXIT_CODES: readonly (readonly [number, string, (command: string) => boolean])[] = [
  [EXIT_OK, 'success', () => true],
  [EXIT_FAILED, 'failed, for example because of a timeout or an unexpected error', () => true],
  [EXIT_USAGE, 'invalid option or file', () => true],
  [
    EXIT_REFUSED,
    'refused: attestation, verification or an approval failed',
    (command) => !UNVERIFYING.includes(command),
  ],
  [
    EXIT_CONFLICT,
    'conflict: the change is based on an outdated state, or another one is in progress',
    (command) => CONFLICTING.includes(command),
  ],
  [
    EXIT_UNSAFE,
    'unsafe: the replica must not stop now',
    (command) => command === 'cluster can-stop',
  ],
  [
    EXIT_WAITING,
    'waiting: more approvals or shares, or a manual step, are needed',
    (command) => WAITING.includes(command),
  ],
  [
    EXIT_NOT_KEPT,
    'the change is active, but the floor keeper has not confirmed it',
    (command) => CHANGING.includes(command),
  ],
];

/** @param command such as `cluster can-stop`; without it, the codes of all commands are listed */
export function exitCodesHelp(command?: string): string {
  const rows = EXIT_CODES.filter(([, , isOf]) => command === undefined || isOf(command));
  return `\nExit codes:\n${rows.map(([code, meaning]) => `  ${code}  ${meaning}`).join('\n')}`;
}
