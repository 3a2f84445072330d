/** The committed executables are what their sources compile to. */
import { readFileSync } from 'node:fs';
import { skipUnless } from '@witan/testkit/needs';
import { describe, expect, it } from 'vitest';
import { hasLauncherCompiler, NATIVE_PROGRAMS } from '../../scripts/build/launcher.ts';
import { compiledModule, sourceDigest } from '../../scripts/build/launcher.ts';

describe.each(NATIVE_PROGRAMS)('$name', (program) => {
  const committed = readFileSync(program.module, 'utf8');

  it('was built after the last change of its source', () => {
    expect(committed).toContain(sourceDigest(program.source));
  });

  it(
    'compiles to the committed bytes',
    skipUnless(hasLauncherCompiler(), 'gcc of Debian 12 is not installed'),
    () => {
      expect(compiledModule(program)).toBe(committed);
    },
  );
});
