/** Defines `witan owner`. */
import { command, group, required, type Definition } from '../define.ts';

export const OWNER_COMMANDS: readonly Definition[] = [
  group('owner', 'create keys for owners, who approve changes and hold recovery shares'),
  command('owner create', {
    description: 'create a key pair; existing files are never overwritten',
    flags: {
      '--name <name>': required('name of the owner in manifests'),
      '--type <type>': {
        help: 'p256, p384, rsa3072, rsa4096, or ed25519 (cannot hold a recovery share)',
        default: 'p256',
      },
      '--cluster <id>': 'record this cluster in the key file, to accept no other at first contact',
      '--out <dir>': { help: 'directory for the private and the public key', default: '.' },
    },
    example: 'witan owner create --name alice --out keys',
    run: async (...args) => (await import('./owner.ts')).ownerCreate(...args),
  }),
];
