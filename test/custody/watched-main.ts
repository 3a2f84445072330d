/**
 * The Coordinator, which also prints `HOLDS name` when the bytes of a watched secret first appear
 * in one of its `Secret` objects. `WATCHED_SECRETS` lists them as `name=hex,…`. For drills on
 * simulated hardware only.
 */
import { writeSync } from 'node:fs';
import { registerHooks } from 'node:module';

const entries = (process.env['WATCHED_SECRETS'] ?? '').split(',').filter((entry) => entry !== '');
const watched = new Map(
  entries
    .map((entry) => entry.split('='))
    .map(([name, hex = '']) => [name, Buffer.from(hex, 'hex')]),
);

function witanOnSecret(bytes: Uint8Array): void {
  for (const [name, secret] of watched) {
    if (!Buffer.from(bytes).includes(secret)) continue;
    watched.delete(name);
    writeSync(2, `HOLDS ${name}\n`);
  }
}

Object.assign(globalThis, { witanOnSecret });
registerHooks({
  load: (url, context, next) => {
    if (!url.endsWith('/packages/core/src/secret.ts')) return next(url, context);
    const source = `import { Secret as Real } from ${JSON.stringify(`${url}?real`)};
      export class Secret extends Real {
        constructor(bytes) { super(bytes); globalThis.witanOnSecret(bytes); }
      }`;
    return { format: 'module', source, shortCircuit: true };
  },
});
await import('../../packages/tee-sim/src/guests/coordinator.ts');
