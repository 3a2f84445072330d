/** The committed launcher is what its source compiles to. */
import { readFileSync } from 'node:fs';
import { skipUnless } from '@witan/testkit/needs';
import { expect, it } from 'vitest';
import { hasLauncherCompiler, LAUNCHER_MODULE } from '../../scripts/build/launcher.ts';
import { launcherModule, launcherSourceDigest } from '../../scripts/build/launcher.ts';

const committed = readFileSync(LAUNCHER_MODULE, 'utf8');

it('the launcher was built after the last change of its source', () => {
  expect(committed).toContain(launcherSourceDigest());
});

it(
  'compiling the launcher gives the committed bytes',
  skipUnless(hasLauncherCompiler(), 'gcc of Debian 12 is not installed'),
  () => {
    expect(launcherModule()).toBe(committed);
  },
);
