/** Defines `witan set`, `witan history` and `witan manifest`. */
import { UPDATE_CODES, VERIFY_CODES } from '../../exit-codes.ts';
import { command, repeatable, required, type Definition } from '../define.ts';
import { CLUSTER, EXPECTED_MANIFEST, UPDATE, VERBOSE } from '../flags.ts';

export const MANIFEST_COMMANDS: readonly Definition[] = [
  command('set', {
    description: 'set the first manifest, update one application, or replace the manifest',
    flags: {
      '--manifest <file>': required('the manifest or application file to set'),
      '--application <name>': 'fail unless the file was generated for this application',
      ...UPDATE,
      '--approval <file>': repeatable('approval file from witan approve --out'),
      ...VERBOSE,
      '-y, --yes': 'do not ask on a terminal before removing workloads',
      '--allow-no-updates': 'accept a manifest that can never be updated',
      '--dry-run': 'run every check and show the change, but make none; needs no keys',
      '--shares <dir>':
        'where to write new recovery shares (default: below the configuration directory)',
      ...CLUSTER,
    },
    example: 'witan set --manifest manifest.json --owner-key alice.key.pem --endpoint witan-0:7070',
    exitCodes: UPDATE_CODES,
    run: async (...args) => (await import('./set.ts')).set(...args),
  }),
  command('history', {
    description: 'verify and list every manifest generation, who approved it, and every recovery',
    flags: { ...EXPECTED_MANIFEST, ...CLUSTER },
    example: 'witan history --endpoint witan-0:7070 --json',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('../../approvals/history.ts')).history(...args),
  }),
  command('manifest', {
    description: 'print the active manifest, or that of an earlier generation',
    flags: {
      '--generation <n>': 'print this generation, verified against the history',
      ...EXPECTED_MANIFEST,
      ...CLUSTER,
    },
    example: 'witan manifest --endpoint witan-0:7070 > active-manifest.json',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./manifest.ts')).manifest(...args),
  }),
];
