/** A process that tries to connect to its argument for 500 ms and then has nothing left to do. */
import { connectAttested } from '../../src/index.ts';
import { clock, verifier } from './hardware.ts';
import { makeIdentity } from './identity.ts';

const base = { role: 'client', verifier: verifier(), clock, timeoutMs: 500 } as const;
const address = process.argv[2] ?? '';
try {
  await connectAttested({ ...base, address, identity: makeIdentity() });
} catch (error) {
  process.stdout.write(String((error as { code?: unknown }).code));
}
// Fails if something keeps the event loop turning. A busy machine adds no turns.
let turns = 0;
setInterval(() => (turns += 1) > 300 && process.exit(1), 10).unref();
