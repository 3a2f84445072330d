/** The command `witan jwks`, for commander. */
import type { Command } from 'commander';
import { finish, type JsonOption, MANIFEST, type RunCommand, withCluster } from '../../options.ts';
import type { JwksOptions } from './jwks.ts';

/** Adds the command `jwks`. */
export function addJwks(program: Command, run: RunCommand): void {
  const command = withCluster(
    program
      .command('jwks')
      .description('export the keys that validate JWT-SVIDs, and the OIDC discovery document')
      .requiredOption('--out <dir>', 'write the files to this directory')
      .option(...MANIFEST),
  );
  finish(command, 'witan jwks --out public --endpoint witan-0:7070').action(
    (options: JwksOptions & JsonOption) =>
      run(options, async (context) => (await import('./jwks.ts')).jwks(context, options)),
  );
}
