/** Revision records, their retention, and the choice of held values. */
import type { SecretStatus } from '@witan/client';
import { fromUtf8, utf8 } from '@witan/core';
import { decodeRevision } from '@witan/manifest';
import fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { overlapOf } from '../../src/applications/overlap.ts';
import { NO_PART, type Part } from '../../src/applications/parts.ts';
import { inputsOf, withHelmRelease } from '../../src/commands/helm/record.ts';
import { CliError } from '../../src/errors.ts';
import { detailsJson, parseDetails } from '../../src/revisions/details.ts';
import { chooseHeld, onlyInRevisions, restoreHeld } from '../../src/revisions/held-values.ts';
import type { HeldOptions, HeldValues, Offer, Recorded } from '../../src/revisions/held-values.ts';
import {
  hasSameContent,
  openRevision,
  packFiles,
  sealRevision,
  unpack,
  type Chunks,
} from '../../src/revisions/revision.ts';
import { Revisions, type NewRevision } from '../../src/revisions/store.ts';
import { StoredValues } from '../../src/revisions/stored-values.ts';
import { revisionOfPart } from '../../src/rollout/recorded.ts';

const NAME = 'shop/db/password';
const EMPTY = revisionOfPart(new Revisions('shop', undefined), NO_PART, new Map());
const codeOf = (error: unknown): unknown => (error instanceof CliError ? error.code : error);

/** Adds a revision, and drops those that the manifest's list would drop. */
function roll(revisions: Revisions, content: Partial<NewRevision>, succeeds = true): void {
  const next = revisions.add({ ...EMPTY, ...content });
  revisions.include(next);
  if (succeeds) revisions.current = next;
  const list = revisions.listWith(next, revisions.current ?? next, []);
  revisions.all = revisions.all.filter(({ digest }) => list.revisions.includes(digest));
}

function recordedWith(revisions: Revisions, status?: Partial<SecretStatus>): Recorded {
  const listed = { name: NAME, version: 1, deleted: false, changedAtMs: 0, ...status };
  return { revisions, stored: new StoredValues(revisions, status ? [listed] : []) };
}

const offer = (text: string, more: Partial<Offer> = {}): readonly Offer[] => [
  { name: NAME, value: utf8(text), origin: 'supplied', inputs: ['password'], ...more },
];

function valueIn(revisions: Revisions, { secrets }: HeldValues): string {
  const { value, version } = secrets.get(NAME) ?? {};
  return `${fromUtf8((value && revisions.addedValue(value)) ?? utf8('none'))}@${version}`;
}

async function installed(): Promise<Revisions> {
  const revisions = new Revisions('shop', undefined);
  roll(revisions, await chooseHeld(recordedWith(revisions), offer('first'), {}));
  return revisions;
}

describe('a record', () => {
  const draft = {
    ...EMPTY,
    application: 'shop',
    salt: 'salt',
    base: undefined,
    unprotected: [NAME],
  };

  it('returns its files and decisions', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 20_000, size: 'max' }), fc.string(), (bytes, text) => {
        const chunks: Chunks = new Map();
        const files = packFiles(new Map([[text, bytes]]), chunks);
        const sealed = sealRevision({ ...draft, files, tags: new Map([[text, text]]) }, chunks);
        const record = decodeRevision(chunks.get(sealed.digest) ?? new Uint8Array());
        const opened = openRevision(sealed.digest, record, chunks);
        expect(hasSameContent(opened, sealed)).toBe(true);
        expect(Buffer.compare(unpack(opened.files.get(text) ?? [], chunks), bytes)).toBe(0);
      }),
      { numRuns: 30 },
    );
  });

  it('stores a text once that files have at different offsets', () => {
    const rules = Array.from({ length: 20_000 }, (_, at) => `rule ${at}\n`).join('');
    const chunks: Chunks = new Map();
    packFiles(new Map([['one', utf8(rules)]]), chunks);
    const { size } = chunks;
    packFiles(new Map([['other', utf8(`start\n${rules}end`)]]), chunks);
    expect([size > 10, chunks.size - size]).toEqual([true, 2]);
  });

  it('is read, or refused with CLI_REVISION_UNREADABLE, whatever an owner has written', () => {
    const valid = detailsJson(draft, []);
    const outcomes = fc
      .sample(fc.tuple(fc.constantFrom(...Object.keys(valid)), fc.jsonValue()), 1000)
      .map(([key, value]) => {
        try {
          return typeof parseDetails(utf8(JSON.stringify({ ...valid, [key]: value })), []);
        } catch (error) {
          return codeOf(error);
        }
      });
    expect(new Set(outcomes)).toEqual(new Set(['object', 'CLI_REVISION_UNREADABLE']));
  });

  it('stays for ten successful revisions, however many fail', () => {
    const revisions = new Revisions('shop', undefined);
    for (let at = 0; at < 40; at += 1) roll(revisions, { options: [`${at}`] }, at < 20);
    const numbers = revisions.all.map(({ options }) => Number(options[0]));
    expect(numbers).toEqual([39, 38, 37, 36, 35, 19, 18, 17, 16, 15, 14, 13, 12, 11, 10]);
  });

  it('shows one owner no value that the objects do not show, and hides no key', async () => {
    const revisions = await installed();
    const recorded = recordedWith(revisions);
    const config = { password: 'web', hashed: 'hunter2', pin: 4711, name: 'web', debug: true };
    const rendering = { metadata: {}, files: [{ name: 'a', text: 'name: web' }], kept: [] };
    const release = { release: 'shop', namespace: 'shop', revision: 1 };
    const contents = { inputs: { config, defaults: {} }, rendering };
    const next = revisions.add(
      await withHelmRelease(recorded, revisions.current ?? EMPTY, release, contents),
    );
    const shown = { password: '<hidden>', hashed: '<hidden>', pin: '<hidden>', name: 'web' };
    expect(next.helm?.shownValues).toEqual({ ...shown, debug: true });
    expect([...next.files.keys()]).toEqual(['rendering']);
    expect(await inputsOf(recorded, next)).toEqual(contents.inputs);
    revisions.current = next;
    const withoutSecret = await withHelmRelease(recorded, EMPTY, release, contents);
    expect([withoutSecret.values, withoutSecret.files.has('values')]).toEqual([next.values, false]);
    const forged = { ...next, helm: { ...release, shownValues: shown } };
    expect(await inputsOf(recorded, forged).catch(codeOf)).toBe('CLI_REVISION_UNREADABLE');
  });
});

describe('a held value (I16)', () => {
  const [OWN, BY_HAND] = [{ application: 'shop' }, { version: 2 }];
  const [REPLACE, KEEP] = [{ replaceSecret: ['shop/db'] }, { keepSecret: [NAME] }];
  const CONFLICT = 'CLI_HELD_VALUE_CONFLICT';
  const DEFAULT = offer('admin', { origin: 'default' });

  it.each<readonly [string, Partial<SecretStatus>, readonly Offer[], HeldOptions, string]>([
    ['the same value', OWN, offer('first'), {}, 'first@1'],
    ['a new value', OWN, offer('second'), {}, 'second@2'],
    ['a default', OWN, DEFAULT, {}, CONFLICT],
    ['a default to take', OWN, DEFAULT, REPLACE, 'admin@2'],
    ['a default to ignore', OWN, DEFAULT, KEEP, 'first@1'],
    ['an option for a whole namespace', OWN, DEFAULT, { replaceSecret: ['shop'] }, CONFLICT],
    ['a value that has lost an input', OWN, offer('x', { doubt: 'lost' }), {}, CONFLICT],
    ['a value over one set by hand', BY_HAND, offer('first'), {}, CONFLICT],
    ['the same, on purpose', BY_HAND, offer('first'), REPLACE, 'first@3'],
    [
      'a reused value over one set by hand',
      BY_HAND,
      offer('first', { isReused: true }),
      {},
      'first@1',
    ],
    ['a default over one set by hand', BY_HAND, DEFAULT, {}, 'first@1'],
    ['a value that was deleted', { deleted: true }, offer('first'), {}, CONFLICT],
    ['a value over a left-over one', { leftOver: true }, offer('second'), {}, 'second@2'],
    [
      'a value of another application',
      { application: 'blog' },
      offer('x'),
      REPLACE,
      'CLI_APPLICATION_CLASH',
    ],
  ])('is chosen for %s', async (_, status, offers, options, expected) => {
    const revisions = await installed();
    const chosen = chooseHeld(recordedWith(revisions, status), offers, options);
    expect(await chosen.then((held) => valueIn(revisions, held), codeOf)).toBe(expected);
  });

  it('stays if it is the only copy from an earlier installation', async () => {
    const recorded = recordedWith(new Revisions('shop', undefined), { leftOver: true });
    expect(await chooseHeld(recorded, offer('second'), {}).catch(codeOf)).toBe(CONFLICT);
    const target = await chooseHeld(recorded, offer('', { origin: 'kept' }), {});
    expect(restoreHeld(recorded, target, {})).toEqual(target);
    const later = recordedWith(recorded.revisions, { leftOver: true, version: 2 });
    expect(() => restoreHeld(later, target, {})).toThrow(
      expect.objectContaining({ code: CONFLICT }),
    );
  });

  it.each(['generated', 'adopted'] as const)(
    'that a failed upgrade has %s is an only copy',
    async (origin) => {
      const revisions = await installed();
      expect(onlyInRevisions(recordedWith(revisions))).toEqual([]);
      roll(revisions, await chooseHeld(recordedWith(revisions), offer('x', { origin }), {}), false);
      expect(onlyInRevisions(recordedWith(revisions))).toEqual([NAME]);
      expect(onlyInRevisions(recordedWith(revisions, OWN))).toEqual([]);
    },
  );

  it('gives the pods of two failed upgrades different identities', async () => {
    const revisions = await installed();
    for (const text of ['second', 'third'])
      roll(revisions, await chooseHeld(recordedWith(revisions, OWN), offer(text), {}), false);
    expect(revisions.all.map(({ held }) => held.get(NAME)?.serial)).toEqual([3, 2, 1]);
  });

  it('returns with a rollback, but not over a value that was set by hand (I15)', async () => {
    const revisions = await installed();
    const first = revisions.current ?? EMPTY;
    roll(revisions, await chooseHeld(recordedWith(revisions, OWN), offer('second'), {}));
    const restore = (status: Partial<SecretStatus>, options: HeldOptions = {}): string =>
      valueIn(revisions, restoreHeld(recordedWith(revisions, status), first, options));
    expect(restore({ ...OWN, version: 2 })).toBe('first@3');
    expect(() => restore({ version: 3 })).toThrow(expect.objectContaining({ code: CONFLICT }));
    expect(restore({ version: 3 }, REPLACE)).toBe('first@4');
  });
});

it('serves the pods of both revisions during a rollout (I16)', () => {
  const partWith = (tag: string, count: number, port: number): Part => ({
    workloads: new Map([
      ['db', { referenceValues: [{ tag }], importedSecrets: [tag], ordinals: { count } }],
      [tag, { referenceValues: [{ tag }] }],
    ]),
    meshWorkloads: new Map([['db', { address: 1, callsPods: [`${tag}:1`] }]]),
    services: new Map([
      ['db.shop', { address: 2, ports: [{ port: 80, targets: [`db:${port}`, `${tag}:1`] }] }],
    ]),
  });
  const next = partWith('new', 1, 9090);
  const both = overlapOf(next, partWith('old', 3, 8080));
  expect([...both.workloads.keys()]).toEqual(['db', 'old', 'new']);
  expect(both.workloads.get('db')).toEqual({
    referenceValues: [{ tag: 'new' }, { tag: 'old' }],
    importedSecrets: ['old', 'new'],
    ordinals: { count: 3 },
  });
  expect(both.meshWorkloads.get('db')?.['callsPods']).toEqual(['old:1', 'new:1']);
  expect(both.services.get('db.shop')?.ports).toEqual([
    { port: 80, targets: ['db:9090', 'old:1', 'new:1'] },
  ]);
  expect(overlapOf(next, both)).toEqual(both);
});

it('spends no guess on a value that --keep-secret discards', async () => {
  const recorded = recordedWith(await installed(), { application: 'shop' });
  const compare = vi.spyOn(recorded.stored, 'compare');
  for (const replaceSecret of [[], [NAME]])
    await chooseHeld(recorded, offer('random'), { keepSecret: [NAME], replaceSecret });
  expect(compare.mock.calls.map(([guesses]) => guesses.length > 0)).toEqual([false, true]);
});
