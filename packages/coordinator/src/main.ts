#!/usr/bin/env node
/** The Coordinator on real hardware: evidence of the guest that it runs in and nothing else. */
import { createGuestProvider, createVtpmProvider, isOnAzure } from '@witan/evidence';
import { createLogger } from '@witan/telemetry';
import { run } from './run.ts';

process.exitCode = await run({
  argv: process.argv.slice(2),
  env: process.env,
  evidenceProvider: isOnAzure(process.env)
    ? createVtpmProvider()
    : createGuestProvider({
        accept: ['snp', 'tdx'],
        onSource: ({ source, reason }) => {
          const log = createLogger({ level: 'info', name: 'witan-coordinator' });
          if (source === 'configfs-tsm') log.info('using configfs-tsm for evidence');
          else log.info('using the guest components for evidence', { code: reason?.code });
        },
      }),
  profile: 'production',
});
