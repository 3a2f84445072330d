/** Defines `witan share`. */
import { VERIFY_CODES } from '../../exit-codes.ts';
import { command, group, repeatable, required, type Definition } from '../define.ts';
import { CLUSTER, MANIFEST } from '../flags.ts';

export const SHARE_COMMANDS: readonly Definition[] = [
  group('share', 'list, fetch, decrypt and verify the owners’ recovery shares'),
  command('share list', {
    description: 'list who holds a share and how many are needed',
    flags: { ...MANIFEST, ...CLUSTER },
    example: 'witan share list --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./share.ts')).shareList(...args),
  }),
  command('share get', {
    description: 'fetch shares, each encrypted to its owner',
    flags: {
      '--owner <name>': repeatable('fetch the share of this owner'),
      '--all': 'fetch the shares of all owners',
      '--out <dir>': 'directory for the shares and the recovery header (default: standard output)',
      ...MANIFEST,
      ...CLUSTER,
    },
    example: 'witan share get --owner alice --out shares --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./share.ts')).shareGet(...args),
  }),
  command('share open', {
    description: 'decrypt your own share, offline',
    flags: {
      '--share <file>': required('the encrypted share'),
      '--key <file>': required('private key of the share’s owner'),
      '--out <file>': required('file for the decrypted share, which must stay secret; - prints it'),
    },
    example: 'witan share open --share alice.share.jwe --key alice.key.pem --out alice.share',
    run: async (...args) => (await import('./share.ts')).shareOpen(...args),
  }),
  command('share verify', {
    description: 'check that a decrypted share is valid, against the cluster or a file',
    flags: {
      '--share <file>': required('the decrypted share'),
      '--jwe <file>': 'check offline against this encrypted share',
      '--header <file>': 'check offline against this recovery header',
      ...MANIFEST,
      ...CLUSTER,
    },
    example: 'witan share verify --share alice.share --jwe alice.share.jwe',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./share.ts')).shareVerify(...args),
  }),
];
