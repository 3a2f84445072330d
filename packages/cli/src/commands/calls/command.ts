/** Defines `witan calls`. */
import { UPDATE_CODES, VERIFY_CODES } from '../../exit-codes.ts';
import { command, group, repeatable, type Definition, type Flags } from '../define.ts';
import { CLUSTER, MANIFEST, UPDATE } from '../flags.ts';

const CHANGE: Flags = {
  '--application <name>': 'application to change (default: the workloads of none)',
  ...UPDATE,
  '--dry-run': 'show what would change, and change nothing',
  ...CLUSTER,
};

const TIGHTEN_NOTES = `
  Run it after the application has done everything that it needs to, including a failover. Updates
  keep the result. Run it again to add calls; only --except removes one that it added before.`;

export const CALLS_COMMANDS: readonly Definition[] = [
  group('calls', 'show the calls that the mesh carried and denied, and turn them into rules'),
  command('calls list', {
    description: 'list the calls that pods have reported, and how to allow the denied ones',
    flags: {
      '--application <name>': 'list only the calls of this application',
      '--owner-key <file>': repeatable('private key of an owner; nobody else may read calls'),
      ...MANIFEST,
      ...CLUSTER,
    },
    example: 'witan calls list --application shop --owner-key alice.key.pem',
    exitCodes: VERIFY_CODES,
    run: async (...args) => (await import('./calls.ts')).list(...args),
  }),
  command('calls tighten', {
    description: 'allow only the calls that an application has made, as a new approved change',
    flags: {
      '--add-denied': 'also allow its denied calls to its own Services',
      '--except <call>': repeatable('leave out a call, as in web=db.shop:5432'),
      '--expect <digest>': 'fail unless the rules are those of an earlier --dry-run',
      '-y, --yes': 'do not ask before signing',
      '--allow-incomplete': 'proceed although some calls may not have been reported',
      ...CHANGE,
    },
    notes: TIGHTEN_NOTES,
    example: 'witan calls tighten --application shop --owner-key alice.key.pem',
    exitCodes: UPDATE_CODES,
    run: async (...args) => (await import('./calls.ts')).tighten(...args),
  }),
  command('calls open', {
    description: "let an application's workloads call each other at any port again",
    flags: CHANGE,
    example: 'witan calls open --application shop --owner-key alice.key.pem',
    exitCodes: UPDATE_CODES,
    run: async (...args) => (await import('./calls.ts')).open(...args),
  }),
];
