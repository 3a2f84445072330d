/** The quick form of `npm run test:helm`. See docs/development/helm-tests.md. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { buildCheckout } from '../../helm/builds.ts';
import { Comparison, Servers } from '../../helm/comparison.ts';
import { Installation } from '../../helm/installation.ts';
import { missingFor } from '../../helm/programs.ts';
import { seededSequence, type Action } from '../../helm/sequences.ts';

const SEED = 1;
const SEQUENCES: readonly (readonly [major: number, readonly Action[]])[] = [
  [3, ['adopt', 'mistype', 'change', 'atomic', 'kill', 'leave']],
  [4, ['install', 'forget', 'share', 'change', 'fail', 'rollback']],
];

function needs(...majors: readonly number[]): ReturnType<typeof skipUnless> {
  if (majors.includes(3) && process.env['WITAN_LONG_TESTS'] !== '1')
    return skipUnless(false, 'set WITAN_LONG_TESTS=1');
  const missing = missingFor(...majors);
  return skipUnless(missing.length === 0, `this machine lacks ${missing.join(', ')}`);
}

describe('witan helm', { ...needs(), timeout: 900_000 }, () => {
  let directory: string;
  let servers: Servers;
  let installation: Installation;

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'witan-helm-'));
    servers = new Servers();
    const build = await buildCheckout(directory);
    installation = await Installation.start(join(directory, 'cluster'), [build]);
    await servers.start();
  }, 400_000);

  afterAll(async () => {
    await servers.stop();
    await installation.cluster.shutdown();
    rmSync(directory, { recursive: true });
  });

  for (const [major, actions] of SEQUENCES) {
    it(`agrees with Helm ${major}: ${actions.join()} (I16)`, needs(major), async () => {
      const sequence = seededSequence(`helm${major}`, SEED, actions);
      const comparison = await Comparison.begin(servers, installation, major, sequence);
      for (const step of sequence.steps) {
        const { faults, output, isStuck } = await comparison.run(step);
        expect(faults, `${step.name}: ${step.helm.join(' ')}\n${output}`).toEqual([]);
        expect(isStuck).toBe(false);
      }
    });
  }
});
