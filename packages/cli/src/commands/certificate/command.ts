/** Defines `witan certificate`. */
import { CHANGE_CODES } from '../../exit-codes.ts';
import { command, group, repeatable, required, type Definition } from '../define.ts';
import { APPROVAL, CLUSTER } from '../flags.ts';

const REQUEST_NOTES = `
  CERTIFICATE is NAMESPACE/NAME. Without --tls-key, the new key is written to no file. Keep the
  request for renewals. A stored key is never replaced; as --tls-key, it signs another request.

  To approve separately, each owner runs the same command with --propose and the same --tls-key.`;

const SET_NOTES = `
  Checks the chain's order, dates and names, and that it belongs to the key. Running pods present it
  within seconds. To approve separately, each owner runs the same command with --propose.`;

export const CERTIFICATE_COMMANDS: readonly Definition[] = [
  group('certificate', 'serve HTTPS with a certificate from a public or company CA'),
  command('certificate request <certificate>', {
    description: 'import a new key, and write its certificate signing request',
    flags: {
      '--name <domain>': required(repeatable('DNS name of the certificate')),
      '--out <file>': required('file for the request, in PEM'),
      '--tls-key <file>': 'private key to import instead of a new one',
      ...APPROVAL,
      ...CLUSTER,
    },
    notes: REQUEST_NOTES,
    example: 'witan certificate request shop/tls --name shop.example.com --out shop.csr',
    exitCodes: CHANGE_CODES,
    run: async (...args) => (await import('./certificate.ts')).certificateRequest(...args),
  }),
  command('certificate set <certificate>', {
    description: 'import or renew a certificate chain',
    flags: {
      '--chain <file>': required('the certificate, followed by its issuers, in PEM'),
      '--tls-key <file>': 'private key to import in the same change',
      '--replace-key': 'discard a stored key that differs from --tls-key',
      '--drop-name <domain>': repeatable('name of the current certificate that may be missing'),
      '--allow-older': 'accept a certificate that was issued before the current one',
      ...APPROVAL,
      ...CLUSTER,
    },
    notes: SET_NOTES,
    example: 'witan certificate set shop/tls --chain shop.example.com.crt',
    exitCodes: CHANGE_CODES,
    run: async (...args) => (await import('./certificate.ts')).certificateSet(...args),
  }),
];
