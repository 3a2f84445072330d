import { afterEach, beforeEach, expect, it } from 'vitest';
import { readImages } from '../../src/images-file.ts';
import { Desk } from '../support/desk.ts';

const DIGEST = `sha256:${'5'.repeat(64)}`;
const LIST = {
  node: 'v26.0.0',
  images: { initializer: { name: 'localhost/witan/initializer', digest: DIGEST } },
};

let desk: Desk;

beforeEach(async () => {
  desk = await Desk.open();
});

afterEach(async () => {
  await desk.close();
});

it('names images by digest, as built or below another registry', async () => {
  const env = { WITAN_IMAGES: await desk.write('images.json', LIST) };
  const built = (await readImages(env))?.get('initializer');
  expect(built?.reference).toBe(`localhost/witan/initializer@${DIGEST}`);
  const pushed = (await readImages(env, 'registry.example.com:5000/team/'))?.get('initializer');
  expect(pushed?.reference).toBe(`registry.example.com:5000/team/initializer@${DIGEST}`);
});

it('refuses a list that was named and is not there, and a registry with a digest', async () => {
  const missing = readImages({ WITAN_IMAGES: desk.path('nothing.json') });
  await expect(missing).rejects.toMatchObject({ code: 'CLI_FILE_UNREADABLE' });
  const wrong = readImages({ WITAN_IMAGES: await desk.write('images.json', LIST) }, 'a@sha256:b');
  await expect(wrong).rejects.toMatchObject({ code: 'CLI_USAGE' });
});

it.each([
  ['text', '{'],
  ['a list', []],
  ['no images', {}],
  ['an image without a digest', { images: { initializer: { name: 'a' } } }],
  ['a tag in a name', { images: { initializer: { name: 'a@b', digest: DIGEST } } }],
])('refuses %s by name', async (_what, list) => {
  const env = { WITAN_IMAGES: await desk.write('images.json', list) };
  await expect(readImages(env)).rejects.toMatchObject({ code: 'CLI_IMAGES_INVALID' });
});

it('gives tests an empty list, whatever the checkout has built', async () => {
  expect(await readImages({})).toEqual(new Map());
});
