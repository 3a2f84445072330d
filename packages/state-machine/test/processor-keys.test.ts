/** Which manifest updates leave the seed with Coordinators that owners no longer accept (I12). */
import { sha256Hex, unixMillis } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import { expect, it } from 'vitest';
import { Sections } from '../src/encoding/sections.ts';
import { processorKeysAfter, USE_PROCESSOR_KEY } from '../src/state/commands/use-processor-key.ts';
import type { StateView } from '../src/state/view.ts';

const manifestWith = (coordinators: readonly object[]) => ({ coordinators }) as ValidatedManifest;
const USER = sha256Hex('aa'.repeat(32));
const entry = (hostData: string, microcode = 5): object => ({
  tee: 'snp',
  measurement: ['c0'.repeat(48)],
  products: ['Genoa'],
  minimumTcb: { bootloader: 1, tee: 0, snp: 1, microcode },
  hostData,
});
const [user, other] = [entry(USER), entry('bb'.repeat(32))];

it.each([
  ['removes a user of the key', [other], { users: [], retiredAt: 4 }],
  ['raises its firmware', [entry(USER, 6), other], { users: [USER], retiredAt: 4 }],
  ['lowers its firmware', [entry(USER, 4), other], undefined],
  ['removes a build without the key', [user], undefined],
])('records an update that %s', (_, next, expected) => {
  const sections = new Sections();
  const manifest = manifestWith([user, other]);
  const view = { sections, manifest, generation: 3 } as unknown as StateView;
  const command = { kind: 'use-processor-key', initdata: USER, timeMs: unixMillis(0) } as const;
  const effect = USE_PROCESSOR_KEY.decide(command, { view } as never);
  if ('result' in effect) effect.apply?.({ sections } as never);
  expect(processorKeysAfter(view, manifestWith(next))).toEqual(expected);
});
