/** Defines `witan doctor`. */
import { VERIFY_CODES } from '../../exit-codes.ts';
import { command, type Definition } from '../define.ts';
import {
  CLUSTER,
  DENIED_CALLS,
  FIRST_REFERENCE_VALUES,
  INITDATA,
  MANIFEST,
  PODS,
} from '../flags.ts';

export const DOCTOR_COMMANDS: readonly Definition[] = [
  command('doctor', {
    description: 'diagnose the cluster, and explain refused and unprotected pods',
    flags: {
      ...MANIFEST,
      ...INITDATA,
      ...PODS,
      ...DENIED_CALLS,
      ...FIRST_REFERENCE_VALUES,
      ...CLUSTER,
    },
    example: 'witan doctor --endpoint witan-0:7070,witan-1:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./doctor.ts')).doctor(...args),
  }),
];
