/** Defines `witan endorsements`. */
import { VERIFY_CODES } from '../../exit-codes.ts';
import { command, group, required, type Definition } from '../define.ts';
import { CACHE, CLUSTER, FIRST_REFERENCE_VALUES, MANIFEST } from '../flags.ts';

export const ENDORSEMENTS_COMMANDS: readonly Definition[] = [
  group(
    'endorsements',
    'manage the hardware vendors’ certificates, for example for air-gapped sites',
  ),
  command('endorsements export', {
    description: 'write the cache, or a selection, to a bundle file',
    flags: {
      '--out <file>': required('the bundle to write'),
      '--for <evidence...>': 'include what is needed to verify these evidence files',
      '--gpu-values <file>': 'include the status of the signers of this GPU firmware',
      '--product <name...>': 'include certificates and CRLs of Milan, Genoa or Turin',
      '--chip-id <hex>': 'include the VCEK of this chip; needs --tcb and one --product',
      '--tcb <parts>':
        'firmware versions BL.TEE.SNP.UCODE, such as 4.0.24.219; for Turin FMC comes first',
      '--fmspc <hex...>': 'include the collateral of TDX platforms with this FMSPC',
      ...CACHE,
    },
    example: 'witan endorsements export --for evidence.bin --out bundle.json',
    exitCodes: VERIFY_CODES,
    run: async (context, ...rest) =>
      (await import('./endorsements.ts')).endorsementsExport(context, ...rest, context.ports.clock),
  }),
  command('endorsements import <file>', {
    description: 'verify a bundle and add it to the cache',
    flags: CACHE,
    example: 'witan endorsements import bundle.json',
    exitCodes: VERIFY_CODES,
    run: async (context, ...rest) =>
      (await import('./endorsements.ts')).endorsementsImport(context, ...rest, context.ports.clock),
  }),
  command('endorsements push <file>', {
    description: 'send a bundle to Coordinators that cannot reach the vendors',
    flags: {
      '--owner-key <file>': 'key of an owner (default: the key of the context)',
      ...MANIFEST,
      ...FIRST_REFERENCE_VALUES,
      ...CLUSTER,
    },
    example: 'witan endorsements push bundle.json --endpoint kubernetes:witan',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./push.ts')).endorsementsPush(...args),
  }),
  command('endorsements list', {
    description: 'list the cache and how long each item is valid',
    flags: CACHE,
    example: 'witan endorsements list --json',
    run: async (context, ...rest) =>
      (await import('./endorsements.ts')).endorsementsList(context, ...rest, context.ports.clock),
  }),
];
