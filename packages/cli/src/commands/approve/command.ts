/** Defines `witan approve` and `witan approvals`. */
import { CHANGE_CODES, VERIFY_CODES } from '../../exit-codes.ts';
import { command, type Definition } from '../define.ts';
import { CLUSTER, INITDATA, SECRET_VALUES, VERBOSE } from '../flags.ts';

const APPROVE_NOTES = `
To sign with another program, such as OpenSSL or a hardware module:
  witan approve --manifest next.json --owner carol --prepare to-sign
  openssl pkeyutl -sign -inkey carol.pem -rawin -digest sha256 -in to-sign -out to-sign.sig
  witan approve --manifest next.json --prepare to-sign --attach to-sign.sig

To approve the first manifest of a cluster one by one:
  witan approve --manifest first.json --owner-key alice.key.pem --out alice.jws
  witan set --manifest first.json --approval alice.jws --approval bob.jws`;

export const APPROVE_COMMANDS: readonly Definition[] = [
  command('approve', {
    description: 'approve a change as one owner; it takes effect once enough owners approve',
    flags: {
      '--manifest <file>': 'new manifest or application file to approve',
      '-y, --yes': 'do not ask on a terminal before removing workloads',
      '--proposal <id>': 'pending change to approve, by its id in witan approvals',
      '--owner-key <file>': 'private key of the owner, as PEM or JWK',
      '--owner <name>': 'owner who signs with another program; use with --prepare',
      '--prepare <file>': 'write the bytes to sign to this file, and a summary to FILE.txt',
      '--attach <file>': 'signature of the prepared bytes, as DER, r || s or base64',
      '--expires-in <time>': 'lifetime of the approval, such as 90m or 12h (default: 7d)',
      '--revoke': 'withdraw an approval given earlier',
      '--out <file>': 'write the approval to this file as a detached JWS instead of sending it',
      ...INITDATA,
      ...VERBOSE,
      '--previous <hash>': 'fail unless the latest transition has this hash',
      '--allow-no-updates': 'approve a manifest that can never be updated',
      '--strand-old-pods': 'approve a seed rotation that older pods cannot follow',
      ...SECRET_VALUES,
      ...CLUSTER,
    },
    notes: APPROVE_NOTES,
    example: 'witan approve --manifest next.json --owner-key bob.key.pem --endpoint witan-1:7070',
    exitCodes: CHANGE_CODES,
    run: async (context, { ownerKey: key, ...rest }: { ownerKey?: string }) =>
      (await import('./approve.ts')).approve(context, {
        ...rest,
        ...(key !== undefined && { key }),
      }),
  }),
  command('approvals', {
    description: 'list pending changes, who approved them, and whose approval is missing',
    flags: {
      '--manifest <file>': 'the expected active manifest',
      '--fetch <id>': 'write the manifest of the pending change with this id to --out',
      '--out <file>': 'output file for --fetch',
      ...CLUSTER,
    },
    example: 'witan approvals --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./approvals.ts')).approvals(...args),
  }),
];
