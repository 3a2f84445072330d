/**
 * The measured entry of the initializer in simulated guests: the application, simulated evidence.
 */
import { run } from '@witan/initializer';
import { TeeSimError } from '../errors.ts';
import { simulatedGpuProvider, simulatedProgramProvider } from '../guest/provider.ts';

process.exitCode = await run({
  argv: process.argv.slice(2),
  env: process.env,
  // The log sidecar needs no evidence, and its container has no simulated hardware.
  evidenceProvider:
    process.env['WITAN_LOGS'] === 'true'
      ? { kind: 'snp', collect: () => Promise.reject(new TeeSimError('TEESIM_NO_HARDWARE')) }
      : simulatedProgramProvider('initializer'),
  gpuProvider: simulatedGpuProvider('initializer'),
  profile: 'development',
});
