/** What `witan generate` writes, prints, checks and removes. */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { rm, symlink } from 'node:fs/promises';
import { gunzipSync, gzipSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { Said } from '../support/desk.ts';
import { deployment, GenerateFixture, type Outcome } from '../support/generate-fixture.ts';

const SERVICE = 'apiVersion: v1\nkind: Service\nmetadata: { name: old }\n';

let fixture: GenerateFixture;

beforeEach(async () => {
  fixture = await GenerateFixture.open();
  await fixture.write('app/web.yaml', deployment('web'));
  await fixture.write('app/old/db.yaml', deployment('db'));
  await fixture.write('app/old/service.yaml', SERVICE);
});

afterEach(async () => {
  await fixture.desk.close();
});

const generate = (...more: readonly string[]): Promise<Outcome> =>
  fixture.run('-f', fixture.desk.path('app'), '-R', '--no-policy', ...more);
const has = (path: string): boolean => existsSync(fixture.desk.path(path));
const removeOld = (): Promise<void> => rm(fixture.desk.path('app/old'), { recursive: true });

describe('stale files', () => {
  it('are removed, and initdata is archived for the review of the update', async () => {
    await generate();
    await fixture.write('made/app/own.yaml', SERVICE);
    await removeOld();
    expect((await generate()).stderr).toMatch(/removed .*service\.yaml/);
    expect(readdirSync(fixture.desk.path('made/app'))).toEqual(['own.yaml', 'web.yaml']);
    expect(readdirSync(fixture.desk.path('made/initdata')).join()).toMatch(
      /^db\.\w{12}\.toml,web\.toml$/,
    );
  });

  it('stay if they were edited, or are now an input', async () => {
    await generate();
    await fixture.write('made/app/old/service.yaml', `${SERVICE}# mine\n`);
    await removeOld();
    const { stderr } = await generate('-f', fixture.desk.path('made/app/old/db.yaml'));
    expect(stderr).toContain('was edited');
    expect([has('made/app/old/service.yaml'), has('made/app/old/db.yaml')]).toEqual([true, true]);
  });

  it('do not include inputs that were overwritten in place', async () => {
    const out = ['--out', fixture.desk.path('app'), '--no-policy'];
    await fixture.run('-f', fixture.desk.path('app/web.yaml'), ...out);
    await fixture.run('-f', fixture.desk.path('app/old/db.yaml'), ...out);
    expect(has('app/web.yaml')).toBe(true);
  });

  it('are never outside the output directory, whatever the record says', async () => {
    await generate();
    await symlink(fixture.desk.path('app'), fixture.desk.path('made/link'));
    await fixture.write('app/notes.txt', SERVICE);
    const digest = createHash('sha256').update(SERVICE).digest('hex');
    await fixture.write(
      'made/.witan-generated',
      `${digest}  ../app/notes.txt\n${digest}  link/notes.txt\n`,
    );
    expect(await generate()).toMatchObject({ code: 0 });
    expect(has('app/notes.txt')).toBe(true);
  });
});

describe('--check', () => {
  const outdated = async (): Promise<readonly string[]> => {
    const { code, error } = await generate('--check');
    expect({ code, error }).toMatchObject({ code: 1, error: { code: 'CLI_OUTPUT_OUTDATED' } });
    return (error?.problems ?? []).map(({ file = '' }) => fixture.desk.plain(file));
  };

  it('writes nothing, and names every file that would change', async () => {
    expect(await outdated()).toHaveLength(6);
    expect(has('made')).toBe(false);
    await generate();
    expect(await generate('--check')).toMatchObject({ code: 0 });
    await fixture.write(
      'made/app/web.yaml',
      `${await fixture.desk.read('made/app/web.yaml')}# edit\n`,
    );
    await rm(fixture.desk.path('app/old/service.yaml'));
    expect(await outdated()).toEqual(['DESK/made/app/web.yaml', 'DESK/made/app/old/service.yaml']);
    expect(has('made/app/old/service.yaml')).toBe(true);
  });

  it('accepts initdata that another version of gzip has packed', async () => {
    await generate();
    const repack = (text: string): string =>
      gzipSync(gunzipSync(Buffer.from(text, 'base64')), { level: 1 }).toString('base64');
    const yaml = await fixture.desk.read('made/app/web.yaml');
    const other = yaml.replace(/H4sI[\w+/=]+/, repack);
    expect(other).not.toBe(yaml);
    await fixture.write('made/app/web.yaml', other);
    expect(await generate('--check')).toMatchObject({ code: 0 });
  });
});

describe('--out -', () => {
  const print = (...more: readonly string[]): Promise<Said> => {
    const out = ['--out', '-', '--manifest-dir', fixture.desk.path('made')];
    return fixture.desk.witan(['generate', ...fixture.options, '--no-policy', ...out, ...more]);
  };

  it('prints exactly the file, and still writes the manifest', async () => {
    const text = `# \u200D\n${deployment('web')}`.replaceAll('\n', '\r\n');
    const file = ['-f', await fixture.write('in.yaml', text)];
    const { stdout, stderr } = await print(...file);
    expect(stderr).toContain('witan set');
    expect(readdirSync(fixture.desk.path('made'))).toEqual(['initdata', 'manifest.json']);
    await fixture.run(...file, '--no-policy');
    expect(stdout).toBe(await fixture.desk.read('made/in.yaml'));
  });

  it('separates several files', async () => {
    const json = await fixture.write('a.json', { kind: 'ConfigMap', apiVersion: 'v1' });
    const { stdout } = await print('-f', json, '-f', fixture.desk.path('app'));
    expect(stdout).toMatch(/^---\n\{.*\}\n---\n/);
  });

  it('with --check prints only pods of the existing manifest', async () => {
    const files = ['-f', fixture.desk.path('app')];
    expect(await print(...files, '--check')).toMatchObject({ code: 1, stdout: '' });
    const { stdout } = await print(...files);
    expect(await print(...files, '--check')).toMatchObject({ code: 0, stdout });
    expect(await print(...files, '--json')).toMatchObject({ code: 2 });
  });
});
