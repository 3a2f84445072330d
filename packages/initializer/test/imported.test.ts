/** Where imported secrets are written, and how their files follow changes. */
import { mkdtemp, readdir, readFile, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { Secret, utf8 } from '@witan/core';
import { expect, it, onTestFinished } from 'vitest';
import { copyChecked } from '../src/shared/files/contents.ts';
import { missingSecrets, writeImported } from '../src/shared/files/imported.ts';

const HELD = 'shop/db/password';
const VOLUMES = {
  contents: new Map([['login', new Map([['db/pass', `imported:${HELD}`]])]]),
  modes: new Map([['login', new Map([['db/pass', 0o440]])]]),
};

function secrets(values: Readonly<Record<string, string | undefined>>) {
  const versioned = (text: string) => ({ version: 1, secret: new Secret(utf8(text)) });
  const entries = Object.entries(values);
  return new Map(
    entries.map(([name, text]) => [name, text === undefined ? text : versioned(text)]),
  );
}

it('writes a held key only into its volume, and follows changes and deletions', async () => {
  const top = await mkdtemp(join(tmpdir(), 'witan-imported-'));
  onTestFinished(() => rm(top, { recursive: true }));
  const places = { host: join(top, 'absent'), checked: join(top, 'volumes') };
  const output = { directory: join(top, 'witan'), group: undefined };
  const filesAfter = async (values: Parameters<typeof secrets>[0], isRenewal: boolean) => {
    await writeImported(secrets(values), VOLUMES, output, isRenewal, places);
    const entries = await readdir(top, { recursive: true, withFileTypes: true });
    const paths = entries
      .filter((one) => one.isFile())
      .map((one) => join(one.parentPath, one.name));
    const lines = paths.toSorted().map(async (path) => {
      const mode = ((await stat(path)).mode & 0o777).toString(8);
      return `${relative(top, path)} ${mode} ${await readFile(path, 'utf8')}`;
    });
    return await Promise.all(lines);
  };
  await copyChecked(VOLUMES.contents, places);
  expect(await filesAfter({ [HELD]: 'not mounted' }, true)).toEqual([]);
  expect(await filesAfter({ [HELD]: 'one', api: 'key' }, false)).toEqual([
    'volumes/login/db/pass 440 one',
    'witan/secrets/api 400 key',
  ]);
  const replaced = ['volumes/login/db/pass 440 two'];
  expect(await filesAfter({ [HELD]: 'two', api: undefined }, true)).toEqual(replaced);
  expect(await filesAfter({}, true)).toEqual(replaced);
  expect(await filesAfter({ [HELD]: undefined }, true)).toEqual([]);
});

it('misses a secret without a value, and a held key that is not granted', () => {
  expect(missingSecrets(secrets({ api: undefined, other: '' }), VOLUMES)).toEqual(['api', HELD]);
});
