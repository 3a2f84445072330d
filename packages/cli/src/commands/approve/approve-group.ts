/** The commands `witan approve` and `witan approvals` and their options, for commander. */
import type { Command } from 'commander';
import {
  finish,
  INITDATA,
  type JsonOption,
  type RunCommand,
  VERBOSE,
  withCluster,
} from '../../options.ts';
import type { ApprovalsOptions } from './approvals.ts';
import type { ApproveOptions } from './approve.ts';
import { withValues } from '../secret/secret-group.ts';

/** Unlike in other commands, `--owner-key` is given once. */
type GivenOptions = Omit<ApproveOptions, 'key'> & JsonOption & { readonly ownerKey?: string };

const ELSEWHERE = `
To sign with another program, such as OpenSSL or a hardware module:
  witan approve --manifest next.json --owner carol --prepare to-sign
  openssl pkeyutl -sign -inkey carol.pem -rawin -digest sha256 -in to-sign -out to-sign.sig
  witan approve --manifest next.json --prepare to-sign --attach to-sign.sig

To approve the first manifest of a cluster one by one:
  witan approve --manifest first.json --owner-key alice.key.pem --out alice.jws
  witan set --manifest first.json --approval alice.jws --approval bob.jws`;

/** Adds both commands. */
export function addApprovals(program: Command, run: RunCommand): void {
  const approving = withCluster(
    withValues(
      program
        .command('approve')
        .description('approve a change as one owner; it takes effect once enough owners approve')
        .option('--manifest <file>', 'new manifest or application file to approve')
        .option('-y, --yes', 'do not ask on a terminal before removing workloads')
        .option('--proposal <id>', 'pending change to approve, by its id in witan approvals')
        .option('--owner-key <file>', 'private key of the owner, as PEM or JWK')
        .option('--owner <name>', 'owner who signs with another program; use with --prepare')
        .option(
          '--prepare <file>',
          'write the bytes to sign to this file, and a summary to FILE.txt',
        )
        .option('--attach <file>', 'signature of the prepared bytes, as DER, r || s or base64')
        .option('--expires-in <time>', 'lifetime of the approval, such as 90m or 12h (default: 7d)')
        .option('--revoke', 'withdraw an approval given earlier')
        .option(
          '--out <file>',
          'write the approval to this file as a detached JWS instead of sending it',
        )
        .option(...INITDATA)
        .option(...VERBOSE)
        .option('--previous <hash>', 'fail unless the latest transition has this hash')
        .option('--allow-no-updates', 'approve a manifest that can never be updated'),
    ),
  ).addHelpText('after', ELSEWHERE);
  const example =
    'witan approve --manifest next.json --owner-key bob.key.pem --endpoint witan-1:7070';
  finish(approving, example).action((given: GivenOptions) => {
    const { ownerKey: key, ...rest } = given;
    const options = { ...rest, ...(key !== undefined && { key }) };
    return run(given, async (context) => (await import('./approve.ts')).approve(context, options));
  });
  const listing = withCluster(
    program
      .command('approvals')
      .description('list pending changes, who approved them, and whose approval is missing')
      .option('--manifest <file>', 'the expected active manifest')
      .option('--fetch <id>', 'write the manifest of the pending change with this id to --out')
      .option('--out <file>', 'output file for --fetch'),
  );
  finish(listing, 'witan approvals --endpoint witan-0:7070').action(
    (options: ApprovalsOptions & JsonOption) =>
      run(options, async (context) => (await import('./approvals.ts')).approvals(context, options)),
  );
}
