/** Runs tests of the repository on a seeded bug. */
import { defineConfig } from 'vitest/config';
import { rulesModule } from '../../packages/kubernetes/testing/opa.ts';
import { changedText, SEEDED } from './changed-module.ts';

/** Tests load the rules for guests through the module that is generated from them. */
function seededModule(file: string | undefined): string | undefined {
  if (file !== SEEDED.file.replace(/rules\.rego$/, 'gen/rules.ts')) return undefined;
  return file === SEEDED.file ? changedText() : rulesModule(changedText());
}

export default defineConfig({
  plugins: [
    {
      name: 'seeded-bug',
      enforce: 'pre',
      load: (id) => seededModule(id.split('?')[0]),
    },
  ],
  test: {
    root: `${import.meta.dirname}/../..`,
    include: ['packages/*/test/**/*.test.ts', 'test/testkit/test/**/*.test.ts'],
    bail: 1,
    // Its keys know nothing of the changed text.
    fsModuleCache: false,
    // A busy machine must not pass for a test that noticed something.
    testTimeout: 300_000,
  },
});
