/** Defines `witan secret`. */
import { CHANGE_CODES, UPDATE_CODES, VERIFY_CODES } from '../../exit-codes.ts';
import { command, group, repeatable, type Definition } from '../define.ts';
import { APPROVAL, CLUSTER, MANIFEST, SECRET_VALUES } from '../flags.ts';

const SET_NOTES = `
  NAME is a DNS label, or NAMESPACE/SECRET/KEY for a key of a held Kubernetes Secret. Without
  --from-file, the value is read from a prompt or from standard input. It is stored byte for byte,
  up to 1 MiB, and running pods receive it within seconds.

  With --file, all keys of the held Secrets in the files are imported in one change. NAME then
  selects one Kubernetes Secret, which need not be marked.

  To approve separately, each owner runs the same command with --propose, their own copy of the
  value, and the --salt-file that the first of them created.`;

const GET_NOTES = `
  Prints the current value byte for byte, without a newline. Reading needs the update threshold, and
  is recorded in the audit log. With fewer keys, the command proposes the read. After the other
  owners have run witan approve, run it again within 8 hours.`;

const DELETE_NOTES = `
  Running pods lose the file, and new pods that need the secret do not start. Old Coordinator disks
  and backups still contain the encrypted value, so also revoke it where it was issued.`;

export const SECRET_COMMANDS: readonly Definition[] = [
  group('secret', 'set, read, list and delete imported secrets'),
  command('secret set [name]', {
    description: 'import a secret, or replace its value',
    flags: { ...SECRET_VALUES, ...APPROVAL, ...CLUSTER },
    notes: SET_NOTES,
    // Commander's own error would quote a value that was given as an argument.
    allowsExcessArguments: true,
    example: 'witan secret set api-key --from-file api-key.txt --owner-key alice.key.pem',
    exitCodes: CHANGE_CODES,
    run: async (context, _name, options) =>
      (await import('./secret.ts')).secretSet(context, context.parsed.args, options),
  }),
  command('secret get <name>', {
    description: 'print the value of an imported or held secret',
    flags: {
      '--owner-key <file>': repeatable('private key of an owner who approves the read'),
      ...CLUSTER,
    },
    notes: GET_NOTES,
    example: 'witan secret get default/db/password --owner-key alice.key.pem',
    exitCodes: UPDATE_CODES,
    run: async (...args) => (await import('./secret.ts')).secretGet(...args),
  }),
  command('secret list', {
    description: 'list imported secrets with their versions and workloads, without values',
    flags: { ...MANIFEST, ...CLUSTER },
    example: 'witan secret list',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./secret.ts')).secretList(...args),
  }),
  command('secret delete <names...>', {
    description: 'delete imported secrets',
    flags: { ...APPROVAL, ...CLUSTER },
    notes: DELETE_NOTES,
    example: 'witan secret delete api-key --owner-key alice.key.pem',
    exitCodes: CHANGE_CODES,
    run: async (...args) => (await import('./secret.ts')).secretDelete(...args),
  }),
];
