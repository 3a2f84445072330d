/**
 * The measured entry of the Coordinator in simulated guests: the application, simulated evidence.
 */
import { run } from '@witan/coordinator';
import { simulatedKeyDevice, simulatedProgramProvider } from '../guest/provider.ts';

process.exitCode = await run({
  argv: process.argv.slice(2),
  env: process.env,
  evidenceProvider: simulatedProgramProvider('coordinator'),
  keyDevice: simulatedKeyDevice('coordinator'),
  profile: 'development',
});
