#!/usr/bin/env node
/** The initializer on real hardware: evidence of the guest that it runs in and nothing else. */
import { createGuestProvider, createVtpmProvider, isOnAzure } from '@witan/evidence';
import { run } from './run.ts';

process.exitCode = await run({
  argv: process.argv.slice(2),
  env: process.env,
  evidenceProvider: isOnAzure(process.env)
    ? createVtpmProvider()
    : createGuestProvider({
        accept: ['snp', 'tdx'],
        onSource: ({ source, reason }) => {
          const why = reason === undefined ? '' : `, since ${reason.code}: ${reason.message}`;
          process.stderr.write(`witan-initializer: evidence comes through ${source}${why}\n`);
        },
      }),
  profile: 'production',
});
