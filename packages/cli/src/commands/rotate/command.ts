/** Defines `witan rotate`, `witan revocations`, `witan root-ca` and `witan cluster confirm`. */
import { CHANGE_CODES, VERIFY_CODES } from '../../exit-codes.ts';
import { command, group, type Definition } from '../define.ts';
import { APPROVAL, CLUSTER, MANIFEST } from '../flags.ts';

const APPROVAL_NOTES = `
  With --propose or --attach the step waits in the cluster until enough owners have approved it.
  They use the same command, or witan approve --proposal ID.`;

export const ROTATE_COMMANDS: readonly Definition[] = [
  group('rotate', 'rotate secrets, sealing keys, CAs or the seed'),
  command('rotate secret <name>', {
    description: 'rotate a secret for every workload that uses it',
    flags: { ...MANIFEST, ...APPROVAL, ...CLUSTER },
    notes: APPROVAL_NOTES,
    example: 'witan rotate secret db --owner-key alice.key.pem --endpoint witan-0:7070',
    exitCodes: CHANGE_CODES,
    run: async (context, name, options) =>
      (await import('./rotate.ts')).rotate(context, `secret ${name}`, options),
  }),
  command('rotate sealing', {
    description: 'rotate the keys that encrypt the replicas’ disks',
    flags: { ...MANIFEST, ...APPROVAL, ...CLUSTER },
    notes: APPROVAL_NOTES,
    example: 'witan rotate sealing --owner-key alice.key.pem --endpoint witan-0:7070',
    exitCodes: CHANGE_CODES,
    run: async (context, options) =>
      (await import('./rotate.ts')).rotate(context, 'sealing', options),
  }),
  command('rotate root <step>', {
    description:
      'rotate the CA; STEP is prepare, activate, then retire (the old one works until then)',
    flags: {
      '--force': 'proceed even if some workloads still use certificates of the old CA',
      ...MANIFEST,
      ...APPROVAL,
      ...CLUSTER,
    },
    notes: APPROVAL_NOTES,
    example: 'witan rotate root prepare --owner-key alice.pem --endpoint witan-0:7070',
    exitCodes: CHANGE_CODES,
    run: async (context, step, options) =>
      (await import('./rotate.ts')).rotate(context, `root ${step}`, options),
  }),
  command('rotate mesh-ca <step>', {
    description:
      'rotate the CA; STEP is prepare, activate, then retire (the old one works until then)',
    flags: {
      '--force': 'proceed even if some workloads still use certificates of the old CA',
      ...MANIFEST,
      ...APPROVAL,
      ...CLUSTER,
    },
    notes: APPROVAL_NOTES,
    example: 'witan rotate mesh-ca prepare --owner-key alice.pem --endpoint witan-0:7070',
    exitCodes: CHANGE_CODES,
    run: async (context, step, options) =>
      (await import('./rotate.ts')).rotate(context, `mesh-ca ${step}`, options),
  }),
  command('rotate mesh-ca-policy <policy>', {
    description: 'keep the mesh CA across updates (stable), or replace it each time (per-update)',
    flags: { ...MANIFEST, ...APPROVAL, ...CLUSTER },
    notes: APPROVAL_NOTES,
    example: 'witan rotate mesh-ca-policy stable --owner-key alice.pem --endpoint witan-0:7070',
    exitCodes: CHANGE_CODES,
    run: async (context, policy, options) =>
      (await import('./rotate.ts')).rotate(context, `mesh-ca-policy ${policy}`, options),
  }),
  command('rotate seed <step>', {
    description: 'rotate the seed and all derived keys; STEP is prepare, activate, then retire',
    flags: {
      '--commitment <hex>': 'with activate: fail unless the next seed has this commitment',
      '--strand-old-pods': 'proceed even if pods of an earlier version would stop renewing',
      ...MANIFEST,
      ...APPROVAL,
      ...CLUSTER,
    },
    notes: APPROVAL_NOTES,
    example: 'witan rotate seed prepare --owner-key alice.pem --endpoint witan-0:7070',
    exitCodes: CHANGE_CODES,
    run: async (context, step, options) =>
      (await import('./rotate.ts')).rotate(context, `seed ${step}`, options),
  }),
  command('rotate status', {
    description: 'show past rotations, who approved them, and what the next step waits for',
    flags: { ...MANIFEST, ...CLUSTER },
    example: 'witan rotate status --endpoint witan-0:7070 --json',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./rotate.ts')).rotations(...args),
  }),
  command('revocations', {
    description: 'list revoked certificates and write the CRLs',
    flags: { ...MANIFEST, '--out <file>': 'write the CRLs to this PEM file', ...CLUSTER },
    example: 'witan revocations --out crl.pem --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./rotate.ts')).revocations(...args),
  }),
  command('root-ca', {
    description: 'print the root CA of a verified cluster, for clients outside it',
    flags: { ...MANIFEST, '--out <file>': 'write the PEM file instead of printing it', ...CLUSTER },
    example: 'witan root-ca --out ca.pem --endpoint witan-0:7070',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./root-ca.ts')).rootCa(...args),
  }),
  command('cluster confirm', {
    description: 'confirm the manifest after an automatic recovery, so other builds can join',
    flags: { ...MANIFEST, ...APPROVAL, ...CLUSTER },
    example: 'witan cluster confirm --owner-key alice.key.pem --endpoint witan-0:7070',
    exitCodes: CHANGE_CODES,
    run: async (context, options) =>
      (await import('./rotate.ts')).rotate(context, 'confirm', options),
  }),
];
