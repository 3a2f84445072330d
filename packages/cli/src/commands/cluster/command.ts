/** Defines `witan cluster`. */
import { CHANGE_CODES, EXIT, VERIFY_CODES } from '../../exit-codes.ts';
import { command, group, type Definition } from '../define.ts';
import { APPROVAL, CLUSTER, MANIFEST } from '../flags.ts';

const SCALE_NOTES = `
  n: the new number of slots: 1, 3, 5 or 7
  On Kubernetes, use witan scale, which also changes the StatefulSet.`;

const REMOVE_NOTES = `
  The cluster must keep 1, 3, 5 or 7 slots, so remove two at a time.`;

export const CLUSTER_COMMANDS: readonly Definition[] = [
  group('cluster', 'list, stop, add and remove members of a cluster'),
  command('cluster members', {
    description: 'list slots and members as the leader sees them',
    flags: { ...MANIFEST, ...CLUSTER },
    example: 'witan cluster members --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./cluster.ts')).members(...args),
  }),
  command('cluster can-stop <slot>', {
    description: 'check whether a replica can stop safely; exits with code 5 if not',
    flags: {
      ...MANIFEST,
      '--wait <seconds>': { help: 'retry for up to this many seconds', default: '0' },
      '--release': 'release the stop reservation, so that other replicas can stop',
      ...CLUSTER,
    },
    example: 'witan cluster can-stop witan-1 --wait 60 --endpoint witan-0:7070',
    exitCodes: [EXIT.refused, EXIT.unsafe],
    run: async (...args) => (await import('./cluster.ts')).canStop(...args),
  }),
  command('cluster step-down', {
    description: 'transfer leadership to another replica',
    flags: {
      ...MANIFEST,
      '--if-leader <slot>': 'do nothing unless this slot is the leader',
      ...CLUSTER,
    },
    example: 'witan cluster step-down --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./cluster.ts')).stepDown(...args),
  }),
  command('cluster scale <n>', {
    description: 'change the number of slots; adds or removes the last ones',
    flags: {
      ...MANIFEST,
      ...APPROVAL,
      '--wait <seconds>': {
        help: 'wait up to this many seconds until members have joined and left',
        default: '0',
      },
      ...CLUSTER,
    },
    notes: SCALE_NOTES,
    example: 'witan cluster scale 5 --owner-key alice.key.pem --endpoint witan-0:7070',
    exitCodes: CHANGE_CODES,
    run: async (...args) => (await import('./slots.ts')).scale(...args),
  }),
  command('cluster remove <slot...>', {
    description: 'remove slots and their members from the cluster',
    flags: {
      ...MANIFEST,
      ...APPROVAL,
      '--wait <seconds>': {
        help: 'wait up to this many seconds until the members have left',
        default: '0',
      },
      ...CLUSTER,
    },
    notes: REMOVE_NOTES,
    example:
      'witan cluster remove witan-1 witan-3 --owner-key alice.key.pem --endpoint witan-0:7070',
    exitCodes: CHANGE_CODES,
    run: async (...args) => (await import('./slots.ts')).remove(...args),
  }),
];
