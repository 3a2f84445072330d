/** Defines `witan receipt` and `witan audit`. */
import { VERIFY_CODES } from '../../exit-codes.ts';
import { command, group, type Definition, type Flags } from '../define.ts';
import { CLUSTER, CONFIG_DIR, MANIFEST } from '../flags.ts';

const RANGE_START: Flags = {
  '--from <leaf>': 'start at the entry with this number, counted from 0',
  '--since-verified': 'start where the last witan verify ended',
  '--limit <n>': 'read at most this many entries, the newest ones',
};

const RANGE: Flags = { ...RANGE_START, '--to <leaf>': 'end before the entry with this number' };

export const AUDIT_COMMANDS: readonly Definition[] = [
  group('receipt', 'fetch and check proofs that an entry is in the audit log'),
  command('receipt get [serial]', {
    description: 'fetch the receipt of a certificate by its serial number, or of another entry',
    flags: {
      '--generation <n>': 'receipt of the update to this manifest generation',
      '--recovery <epoch>': 'receipt of the recovery that started this epoch',
      '--index <n>': 'receipt of the entry with this number, counted from 0',
      '--out <file>': 'file for the receipt (default: standard output)',
      ...MANIFEST,
      ...CLUSTER,
    },
    example: 'witan receipt get --generation 7 --out receipt.json --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./receipt.ts')).receiptGet(...args),
  }),
  command('receipt verify <file>', {
    description: 'check a receipt offline against a cluster that was verified before',
    flags: {
      '--trust <file>': 'trusted cluster record: clusters/ID.json in a configuration directory',
      ...CONFIG_DIR,
    },
    example: 'witan receipt verify receipt.json',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./receipt.ts')).receiptVerify(...args),
  }),
  group('audit', 'query the signed, append-only audit log'),
  command('audit approvals', {
    description: 'show who approved each change',
    flags: {
      '--generation <n>': 'only for this manifest generation',
      ...RANGE,
      ...MANIFEST,
      ...CLUSTER,
    },
    example: 'witan audit approvals --generation 7 --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./audit.ts')).auditApprovals(...args),
  }),
  command('audit measurements', {
    description: 'show which workloads and measurements hold valid certificates',
    // Revocations are logged after the issuance, so the range cannot have an end.
    flags: { ...RANGE_START, ...MANIFEST, ...CLUSTER },
    example: 'witan audit measurements --since-verified --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./audit.ts')).auditMeasurements(...args),
  }),
  command('audit secret <name>', {
    description: 'show every release of a secret to a workload',
    flags: { ...RANGE, ...MANIFEST, ...CLUSTER },
    example: 'witan audit secret db-password --endpoint witan-0:7070 --json',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./audit.ts')).auditSecret(...args),
  }),
  command('audit recoveries', {
    description: 'show every full recovery, who authorised it and which replicas took part',
    flags: { ...RANGE, ...MANIFEST, ...CLUSTER },
    example: 'witan audit recoveries --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./audit.ts')).auditRecoveries(...args),
  }),
];
