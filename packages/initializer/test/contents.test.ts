import { createHash, scryptSync } from 'node:crypto';
import { mkdir, mkdtemp, readdir, readFile, readlink, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { copyChecked, type ContentDirectories } from '../src/shared/files/contents.ts';

let places: ContentDirectories;

beforeEach(async () => {
  const directory = await mkdtemp(join(tmpdir(), 'witan-contents-'));
  places = { host: join(directory, 'host'), checked: join(directory, 'checked') };
});

afterEach(async () => {
  await rm(dirname(places.host), { recursive: true });
});

async function host(volume: string, files: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, text] of Object.entries(files)) {
    const file = join(places.host, volume, name);
    await mkdir(dirname(file), { recursive: true });
    await writeFile(file, text);
  }
}

const sha256 = (text: string): string =>
  `sha256:${createHash('sha256').update(text).digest('hex')}`;

describe('contents of volumes', () => {
  it('reach the workload when they are as expected, and nothing else does', async () => {
    await host('settings', { 'app.conf': 'a=1', 'sub/more': 'b', extra: 'not asked for' });
    await host('login', { password: 'hunter2' });
    const slow = `scrypt:${scryptSync('hunter2', 'login/password', 32).toString('hex')}`;
    const settings = new Map([
      ['app.conf', sha256('a=1')],
      ['sub/more', sha256('b')],
    ]);
    const expected = new Map([
      ['settings', settings],
      ['login', new Map([['password', slow]])],
    ]);
    await copyChecked(expected, places);
    await copyChecked(expected, places);
    const found = await readdir(places.checked, { recursive: true, withFileTypes: true });
    const files = found.filter((one) => one.isFile()).map(({ name }) => name);
    expect(files.toSorted()).toEqual(['app.conf', 'more', 'password']);
    expect(await readFile(join(places.checked, 'login/password'), 'utf8')).toBe('hunter2');
  });

  it('can be links to the files that the host updates', async () => {
    const target = '/witan-links/witan-link-login/auth/token';
    const expected = new Map([['login', new Map([['auth/token', `link:${target}`]])]]);
    await copyChecked(expected, places);
    await copyChecked(expected, places);
    expect(await readlink(join(places.checked, 'login/auth/token'))).toBe(target);
  });

  it('get their measured modes, whatever the umask', async () => {
    const files = { 'key.new': 'a', key: 'a', script: 'a', unmeasured: 'a' };
    await host('v', files);
    const digests = new Map(Object.keys(files).map((name) => [name, sha256('a')]));
    const modes = new Map(Object.entries({ 'key.new': 0o400, key: 0o640, script: 0o777 }));
    await copyChecked(new Map([['v', digests]]), places, { modes: new Map([['v', modes]]) });
    const found = Object.keys(files).map((name) => stat(join(places.checked, 'v', name)));
    const bits = (await Promise.all(found)).map(({ mode }) => mode & 0o777);
    expect(bits).toEqual([0o400, 0o640, 0o777, 0o555]);
  });

  it.each([
    ['differs', { 'app.conf': 'a=2' }],
    ['is missing', { other: '' }],
    ['is too large', { 'app.conf': 'a'.repeat(1024 * 1024 + 1) }],
  ])('are refused by the name of the key that %s', async (_what, files) => {
    await host('settings', files);
    const expected = new Map([['settings', new Map([['app.conf', sha256('a=1')]])]]);
    await expect(copyChecked(expected, places)).rejects.toMatchObject({
      code: 'INITIALIZER_CONTENT_DIFFERS',
      fields: { volume: 'settings', key: 'app.conf' },
    });
    expect(await readdir(places.checked).catch(() => [])).toEqual([]);
  });

  it('are refused where the memory for them cannot be written', async () => {
    await host('settings', { key: 'a' });
    await writeFile(places.checked, 'a file');
    const expected = new Map([['settings', new Map([['key', sha256('a')]])]]);
    await expect(copyChecked(expected, places)).rejects.toMatchObject({
      code: 'INITIALIZER_OUTPUT_FAILED',
    });
  });
});
