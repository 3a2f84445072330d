/** Defines `witan verify`. */
import { VERIFY_CODES } from '../../exit-codes.ts';
import { command, repeatable, type Definition } from '../define.ts';
import { ALLOW_SHARED, CLUSTER, INITDATA, PODS } from '../flags.ts';

export const VERIFY_COMMANDS: readonly Definition[] = [
  command('verify', {
    description: 'attest the replicas and check the manifest, the history and the audit log',
    flags: {
      '--manifest <file>': repeatable(
        'the expected active manifest, or application file (without --exact, the last counts)',
      ),
      '--exact': 'fail if the application has a pod, a rule or a shared secret that no file has',
      ...ALLOW_SHARED,
      ...INITDATA,
      '--strict': 'exit with code 3 if a protection is missing',
      '--verbose': 'list every protection, and the audit log entries since the last verification',
      '--report <file>': 'also write an HTML report',
      ...PODS,
      ...CLUSTER,
    },
    example: 'witan verify --manifest manifest.json --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./verify.ts')).verifyCommand(...args),
  }),
];
