/**
 * A host with its own cluster, a retired build and old disks, against real processes (I12).
 * `npm run drill -- custody` plays the other attacks as well.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { playAttack } from '../../custody/attacks.ts';
import { CustodyFixture } from '../../custody/fixture.ts';

let directory = '';
let fixture: CustodyFixture;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'witan-custody-'));
  fixture = await CustodyFixture.open(directory);
});

afterAll(async () => {
  await fixture.close();
  await rm(directory, { recursive: true, force: true });
});

it('passes no share on through a member of another cluster (I12)', async () => {
  expect(await playAttack(fixture, 'relay-through-stranger')).toEqual([]);
});

it('gives a retired build no seed on the word of an old disk (I12)', async () => {
  expect(await playAttack(fixture, 'old-disk')).toEqual([]);
});

it('gives a retired build no seed from a member that missed the retirement (I12)', async () => {
  expect(await playAttack(fixture, 'survivor-meets-retired')).toEqual([]);
});
