/** Defines `witan recover`. */
import { RECOVERY_CODES } from '../../exit-codes.ts';
import { command, repeatable, type Definition } from '../define.ts';
import { CLUSTER, INITDATA, VERBOSE } from '../flags.ts';

export const RECOVERY_COMMANDS: readonly Definition[] = [
  command('recover', {
    description: 'recover a cluster that lost the majority of its replicas',
    flags: {
      '--share <file>': repeatable('recovery share to submit, decrypted, or encrypted with --key'),
      '--key <file>': repeatable('private key that decrypts a share'),
      '--manifest <file>':
        'send the share only to Coordinators in this manifest (default: the last verified one)',
      '--owner-key <file>': repeatable('approve --manifest, so that the recovered cluster uses it'),
      '--previous <hash>': 'let --manifest change anything in the state with this transition',
      ...INITDATA,
      ...VERBOSE,
      '--no-floor': "do not send this machine's floor",
      '--accept-missing <slot...>':
        'recover without these slots, the floor-keeper, or the changes after a named state; ' +
        'what only they have is lost',
      '--wait <seconds>': 'wait up to this many seconds for the cluster to recover (default: 30)',
      '--status': "only show each replica's recovery progress",
      ...CLUSTER,
    },
    example: 'witan recover --share alice.share --endpoint witan-0:7070,witan-1:7070',
    exitCodes: RECOVERY_CODES,
    run: async (...args) => (await import('./recover.ts')).recover(...args),
  }),
];
