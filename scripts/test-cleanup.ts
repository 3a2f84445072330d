/** A vitest setup file that leaves a shared process fit for the next test file. */
import type { ChildProcess } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { flushCompileCache } from 'node:module';
import { afterAll, vi } from 'vitest';

const children: ChildProcess[] = [];

function remember(message: unknown): void {
  children.push((message as { readonly process: ChildProcess }).process);
}

subscribe('child_process', remember);

// Registered first, so it runs after the file's own hooks. Vitest restores spies itself.
afterAll(() => {
  // Otherwise other processes would strip the same types until this one exits.
  flushCompileCache();
  vi.useRealTimers();
  vi.unstubAllEnvs();
  vi.unstubAllGlobals();
  unsubscribe('child_process', remember);
  // A cluster that failed to start, for example, would run until the process exits.
  for (const child of children.splice(0)) {
    if (child.pid !== undefined && child.spawnargs.includes('--exit-with-parent')) {
      child.kill('SIGKILL');
    }
  }
});
