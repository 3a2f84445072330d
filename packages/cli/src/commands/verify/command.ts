/** Defines `witan verify`. */
import { VERIFY_CODES } from '../../exit-codes.ts';
import { command, type Definition } from '../define.ts';
import { CLUSTER, EXPECTED_MANIFEST, INITDATA, PODS } from '../flags.ts';

export const VERIFY_COMMANDS: readonly Definition[] = [
  command('verify', {
    description: 'attest the replicas and check the manifest, the history and the audit log',
    flags: {
      ...EXPECTED_MANIFEST,
      ...INITDATA,
      '--strict': 'exit with code 3 if a protection is missing',
      '--verbose': 'list every protection, and the audit log entries since the last verification',
      '--report <file>': 'also write an HTML report',
      ...PODS,
      ...CLUSTER,
    },
    example: 'witan verify --manifest manifest.json --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./verify.ts')).verify(...args),
  }),
];
