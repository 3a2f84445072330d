/** The commands `witan receipt …` and `witan audit …` and their options, for commander. */
import type { Command } from 'commander';
import {
  CONFIG_DIR,
  finish,
  type JsonOption,
  MANIFEST,
  type RunCommand,
  withCluster,
} from '../../options.ts';
import type { AuditApprovalsOptions, AuditOptions } from './audit.ts';
import type { ReceiptGetOptions, ReceiptVerifyOptions } from './receipt.ts';

const TO = ['--to <leaf>', 'end before the entry with this number'] as const;

/** Options that name a part of the log. */
function withRange(command: Command): Command {
  return command
    .option('--from <leaf>', 'start at the entry with this number, counted from 0')
    .option('--since-verified', 'start where the last witan verify ended')
    .option('--limit <n>', 'read at most this many entries, the newest ones');
}

/** Adds the groups `receipt` and `audit`. */
export function addAudit(program: Command, run: RunCommand): void {
  addReceipt(program, run);
  const group = program.command('audit').description('query the signed, append-only audit log');
  const approvals = withCluster(
    withRange(
      group
        .command('approvals')
        .description('show who approved each change')
        .option('--generation <n>', 'only for this manifest generation'),
    )
      .option(...TO)
      .option(...MANIFEST),
  );
  finish(approvals, 'witan audit approvals --generation 7 --endpoint witan-0:7070').action(
    (options: AuditApprovalsOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./audit.ts')).auditApprovals(context, options),
      ),
  );
  const measurements = withCluster(
    // Revocations are logged after the issuance, so the range cannot have an end.
    withRange(
      group
        .command('measurements')
        .description('show which workloads and measurements hold valid certificates'),
    ).option(...MANIFEST),
  );
  finish(measurements, 'witan audit measurements --since-verified --endpoint witan-0:7070').action(
    (options: AuditOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./audit.ts')).auditMeasurements(context, options),
      ),
  );
  const secret = withCluster(
    withRange(
      group.command('secret <name>').description('show every release of a secret to a workload'),
    )
      .option(...TO)
      .option(...MANIFEST),
  );
  finish(secret, 'witan audit secret db-password --endpoint witan-0:7070 --json').action(
    (name: string, options: AuditOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./audit.ts')).auditSecret(context, name, options),
      ),
  );
  const recoveries = withCluster(
    withRange(
      group
        .command('recoveries')
        .description('show every full recovery, who authorised it and which replicas took part'),
    )
      .option(...TO)
      .option(...MANIFEST),
  );
  finish(recoveries, 'witan audit recoveries --endpoint witan-0:7070').action(
    (options: AuditOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./audit.ts')).auditRecoveries(context, options),
      ),
  );
}

function addReceipt(program: Command, run: RunCommand): void {
  const group = program
    .command('receipt')
    .description('fetch and check proofs that an entry is in the audit log');
  const get = withCluster(
    group
      .command('get [serial]')
      .description('fetch the receipt of a certificate by its serial number, or of another entry')
      .option('--generation <n>', 'receipt of the update to this manifest generation')
      .option('--recovery <epoch>', 'receipt of the recovery that started this epoch')
      .option('--index <n>', 'receipt of the entry with this number, counted from 0')
      .option('--out <file>', 'file for the receipt (default: standard output)')
      .option(...MANIFEST),
  );
  finish(get, 'witan receipt get --generation 7 --out receipt.json --endpoint witan-0:7070').action(
    (serial: string | undefined, options: ReceiptGetOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./receipt.ts')).receiptGet(context, serial, options),
      ),
  );
  const verify = group
    .command('verify <file>')
    .description('check a receipt offline against a cluster that was verified before')
    .option(
      '--trust <file>',
      'trusted cluster record: clusters/ID.json in a configuration directory',
    )
    .option(...CONFIG_DIR);
  finish(verify, 'witan receipt verify receipt.json').action(
    (file: string, options: ReceiptVerifyOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./receipt.ts')).receiptVerify(context, file, options),
      ),
  );
}
