/** Defines `witan floor`. */
import { VERIFY_CODES } from '../../exit-codes.ts';
import { command, group, repeatable, type Definition, type Flags } from '../define.ts';
import { CLUSTER, MANIFEST } from '../flags.ts';

const KEEPER: Flags = {
  '--keeper <url>': repeatable('query this etcd member, https://HOST:PORT, instead of a replica'),
  '--keeper-ca <file>': 'CA certificates of the etcd members, PEM',
  '--keeper-cert <file>': 'client certificate that etcd accepts, PEM',
  '--keeper-key <file>': 'private key of that certificate, PEM',
  ...MANIFEST,
  ...CLUSTER,
};

export const FLOOR_COMMANDS: readonly Definition[] = [
  group('floor', 'inspect the rollback-protection checkpoint stored in etcd'),
  command('floor get', {
    description: 'show the checkpoint and verify its signature',
    flags: KEEPER,
    example: 'witan floor get --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./floor.ts')).floorGet(...args),
  }),
  command('floor watch', {
    description: 'show the checkpoint each time it advances',
    flags: KEEPER,
    example:
      'witan floor watch --keeper https://etcd-0:2379 --keeper-ca etcd-ca.pem ' +
      '--keeper-cert auditor.pem --keeper-key auditor.key',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./floor.ts')).floorWatch(...args),
  }),
  command('floor identity', {
    description: 'print the CA certificates that etcd needs to authenticate the replicas',
    flags: {
      '--reference-values <file>': 'ignored: the cluster must have been verified',
      ...MANIFEST,
      ...CLUSTER,
    },
    example: 'witan floor identity --endpoint witan-0:7070 > witan-clients.pem',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./floor.ts')).floorIdentity(...args),
  }),
];
