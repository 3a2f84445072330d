/** The commands `witan endorsements …` and their options, for commander. */
import type { Command } from 'commander';
import type { Clock } from '@witan/core';
import { finish, type JsonOption, type RunCommand } from '../../options.ts';
import type { CacheOptions, ExportOptions } from './endorsements.ts';

/** Adds the group `endorsements`. */
export function addEndorsements(program: Command, run: RunCommand, clock?: Clock): void {
  const group = program
    .command('endorsements')
    .description('manage the hardware vendors’ certificates, for example for air-gapped sites');
  addExport(group, run, clock);
  const importing = withCache(
    group.command('import <file>').description('verify a bundle and add it to the cache'),
  );
  finish(importing, 'witan endorsements import bundle.json').action(
    (file: string, options: CacheOptions & JsonOption) =>
      run(options, async (context) =>
        (await import('./endorsements.ts')).endorsementsImport(context, file, options, clock),
      ),
  );
  const listing = withCache(
    group.command('list').description('list the cache and how long each item is valid'),
  );
  finish(listing, 'witan endorsements list --json').action((options: CacheOptions & JsonOption) =>
    run(options, async (context) =>
      (await import('./endorsements.ts')).endorsementsList(context, options, clock),
    ),
  );
}

function addExport(group: Command, run: RunCommand, clock: Clock | undefined): void {
  const command = withCache(
    group
      .command('export')
      .description('write the cache, or a selection, to a bundle file')
      .requiredOption('--out <file>', 'the bundle to write')
      .option('--for <evidence...>', 'include what is needed to verify these evidence files')
      .option('--product <name...>', 'include certificates and CRLs of Milan, Genoa or Turin')
      .option('--chip-id <hex>', 'include the VCEK of this chip; needs --tcb and one --product')
      .option(
        '--tcb <parts>',
        'firmware versions BL.TEE.SNP.UCODE, such as 4.0.24.219; for Turin FMC comes first',
      )
      .option('--fmspc <hex...>', 'include the collateral of TDX platforms with this FMSPC'),
  );
  const example = 'witan endorsements export --for evidence.bin --out bundle.json';
  finish(command, example).action((options: ExportOptions & JsonOption) =>
    run(options, async (context) =>
      (await import('./endorsements.ts')).endorsementsExport(context, options, clock),
    ),
  );
}

/** Adds the options for the cache and for downloads. */
export function withCache(command: Command): Command {
  return command
    .option('--endorsements <dir>', 'cache directory (default: $WITAN_ENDORSEMENTS)')
    .option('--mirror <name=url...>', 'mirror to use for kds, pcs, certificates, pccs or ocsp')
    .option('--proxy <url>', 'proxy to use, or none (default: $HTTPS_PROXY)')
    .option('--offline', 'do not use the network')
    .option('--max-age <days>', 'refresh CRLs and collateral after this many days (default: 30)')
    .option(
      '--trust-root <file...>',
      'also trust this root certificate, besides those of the vendors (dangerous)',
    );
}
