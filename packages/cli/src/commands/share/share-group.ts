/** The commands `witan share …` and their options, for commander. */
import type { Command } from 'commander';
import {
  finish,
  type JsonOption,
  list,
  MANIFEST,
  type RunCommand,
  withCluster,
} from '../../options.ts';
import type { ShareGetOptions, ShareOpenOptions, ShareVerifyOptions } from './share.ts';
import type { TrustOptions } from '../../trust/trust.ts';

/** Adds the group `share`. */
export function addShare(program: Command, run: RunCommand): void {
  const group = program
    .command('share')
    .description('list, fetch, decrypt and verify the owners’ recovery shares');
  const listing = withCluster(
    group
      .command('list')
      .description('list who holds a share and how many are needed')
      .option(...MANIFEST),
  );
  finish(listing, 'witan share list --endpoint witan-0:7070').action(
    (options: TrustOptions & JsonOption) =>
      run(options, async (context) => (await import('./share.ts')).shareList(context, options)),
  );
  const getting = withCluster(
    group
      .command('get')
      .description('fetch shares, each encrypted to its owner')
      .option('--owner <name>', 'fetch the share of this owner (repeatable)', list)
      .option('--all', 'fetch the shares of all owners')
      .option(
        '--out <dir>',
        'directory for the shares and the recovery header (default: standard output)',
      )
      .option(...MANIFEST),
  );
  finish(getting, 'witan share get --owner alice --out shares --endpoint witan-0:7070').action(
    (options: ShareGetOptions & JsonOption) =>
      run(options, async (context) => (await import('./share.ts')).shareGet(context, options)),
  );
  addOffline(group, run);
}

function addOffline(group: Command, run: RunCommand): void {
  const opening = group
    .command('open')
    .description('decrypt your own share, offline')
    .requiredOption('--share <file>', 'the encrypted share')
    .requiredOption('--key <file>', 'private key of the share’s owner')
    .requiredOption(
      '--out <file>',
      'file for the decrypted share, which must stay secret; - prints it',
    );
  const example = 'witan share open --share alice.share.jwe --key alice.key.pem --out alice.share';
  finish(opening, example).action((options: ShareOpenOptions & JsonOption) =>
    run(options, async (context) => (await import('./share.ts')).shareOpen(context, options)),
  );
  const verifying = withCluster(
    group
      .command('verify')
      .description('check that a decrypted share is valid, against the cluster or a file')
      .requiredOption('--share <file>', 'the decrypted share')
      .option('--jwe <file>', 'check offline against this encrypted share')
      .option('--header <file>', 'check offline against this recovery header')
      .option(...MANIFEST),
  );
  finish(verifying, 'witan share verify --share alice.share --jwe alice.share.jwe').action(
    (options: ShareVerifyOptions & JsonOption) =>
      run(options, async (context) => (await import('./share.ts')).shareVerify(context, options)),
  );
}
