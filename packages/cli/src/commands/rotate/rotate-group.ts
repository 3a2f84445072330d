/** The commands `witan rotate …` and `witan revocations`, for commander. */
import type { Command } from 'commander';
import {
  finish,
  type JsonOption,
  MANIFEST,
  type RunCommand,
  withCluster,
  withOwners,
} from '../../options.ts';
import type { RootCaOptions } from './root-ca.ts';
import type { RevocationsOptions, RotateOptions } from './rotate.ts';
import type { TrustOptions } from '../../trust/trust.ts';

const ONE_BY_ONE = `
  With --propose or --attach the step waits in the cluster until enough owners have approved it.
  They use the same command, or witan approve --proposal ID.`;
const FORCE = [
  '--force',
  'proceed even if some workloads still use certificates of the old CA',
] as const;

/** Adds the group `rotate` and the command `revocations`. */
export function addRotate(program: Command, run: RunCommand): void {
  const group = program
    .command('rotate')
    .description('rotate secrets, sealing keys, CAs or the seed');
  const secret = approved(
    group.command('secret <name>').description('rotate a secret for every workload that uses it'),
  );
  finish(secret, 'witan rotate secret db --owner-key alice.key.pem --endpoint witan-0:7070').action(
    (name: string, options: RotateOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./rotate.ts')).rotate(context, `secret ${name}`, options),
      ),
  );
  const sealing = approved(
    group.command('sealing').description('rotate the keys that encrypt the replicas’ disks'),
  );
  finish(sealing, 'witan rotate sealing --owner-key alice.key.pem --endpoint witan-0:7070').action(
    (options: RotateOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./rotate.ts')).rotate(context, 'sealing', options),
      ),
  );
  for (const target of ['root', 'mesh-ca'] as const) addCa(group, run, target);
  const seed = approved(
    group
      .command('seed <step>')
      .description('rotate the seed and all derived keys; STEP is prepare, activate, then retire')
      .option('--commitment <hex>', 'with activate: fail unless the next seed has this commitment'),
  );
  finish(seed, 'witan rotate seed prepare --owner-key alice.pem --endpoint witan-0:7070').action(
    (step: string, options: RotateOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./rotate.ts')).rotate(context, `seed ${step}`, options),
      ),
  );
  const status = withCluster(
    group
      .command('status')
      .description('show past rotations, who approved them, and what the next step waits for')
      .option(...MANIFEST),
  );
  finish(status, 'witan rotate status --endpoint witan-0:7070 --json').action(
    (options: TrustOptions & JsonOption) =>
      run(options, async (context) => (await import('./rotate.ts')).rotations(context, options)),
  );
  addRevocations(program, run);
}

/** Owners sign together, one by one, or elsewhere. */
function approved(command: Command): Command {
  return withCluster(withOwners(command.option(...MANIFEST))).addHelpText('after', ONE_BY_ONE);
}

function addCa(group: Command, run: RunCommand, target: 'root' | 'mesh-ca'): void {
  const command = approved(
    group
      .command(`${target} <step>`)
      .description(
        'rotate the CA; STEP is prepare, activate, then retire (the old one works until then)',
      )
      .option(...FORCE),
  );
  const example = `witan rotate ${target} prepare --owner-key alice.pem --endpoint witan-0:7070`;
  finish(command, example).action((step: string, options: RotateOptions & JsonOption) =>
    run(options, async (context) =>
      (await import('./rotate.ts')).rotate(context, `${target} ${step}`, options),
    ),
  );
}

function addRevocations(program: Command, run: RunCommand): void {
  const command = withCluster(
    program
      .command('revocations')
      .description('list revoked certificates and write the CRLs')
      .option(...MANIFEST)
      .option('--out <file>', 'write the CRLs to this PEM file'),
  );
  finish(command, 'witan revocations --out crl.pem --endpoint witan-0:7070').action(
    (options: RevocationsOptions & JsonOption) =>
      run(options, async (context) => (await import('./rotate.ts')).revocations(context, options)),
  );
  const rootCa = withCluster(
    program
      .command('root-ca')
      .description('print the root CA of a verified cluster, for clients outside it')
      .option(...MANIFEST)
      .option('--out <file>', 'write the PEM file instead of printing it'),
  );
  finish(rootCa, 'witan root-ca --out ca.pem --endpoint witan-0:7070').action(
    (options: RootCaOptions & JsonOption) =>
      run(options, async (context) => (await import('./root-ca.ts')).rootCa(context, options)),
  );
}
