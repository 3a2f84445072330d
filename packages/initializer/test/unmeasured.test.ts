/** The host reads the log, and can put an unsealed secret in the place of any unmeasured file. */
import { createHash, scryptSync } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { describeError } from '@witan/core';
import { copyChecked } from '../src/shared/files/contents.ts';
import { reload } from '../src/renewer/reload.ts';
import { directory, hardware, initialize, launch, setManifest } from './support/pod.ts';

const SECRET = 'hunter2';
const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

describe('nothing is revealed of', () => {
  it('a file in the place of the initdata: log and report data are always the same', async () => {
    const seen = new Set<string>();
    const packed = gzipSync(SECRET).toString('base64');
    for (const text of [SECRET, `{"${SECRET}"`, packed, 'H4sI!', 'x'.repeat(1024 * 1024 + 1)]) {
      await writeFile(join(directory, 'initdata'), text);
      const real = hardware.provider(launch());
      let asked = '';
      const collect: typeof real.collect = (reportData) => {
        asked = Buffer.from(reportData).toString('hex');
        return real.collect(reportData);
      };
      const { code, stderr } = await initialize([], { evidenceProvider: { ...real, collect } });
      expect(code).toBe(2);
      expect(stderr).toContain('INITIALIZER_INITDATA_NOT_MEASURED');
      seen.add(stderr + asked);
    }
    expect(seen.size).toBe(1);
  });

  it.each(['sha256', 'scrypt'])('a mounted file that fails its %s check', async (algorithm) => {
    await mkdir(join(directory, 'host', 'login'), { recursive: true });
    await writeFile(join(directory, 'host', 'login', 'password'), SECRET);
    const files = new Map([['password', `${algorithm}:${'0'.repeat(64)}`]]);
    const places = { host: join(directory, 'host'), checked: join(directory, 'checked') };
    const said = await copyChecked(new Map([['login', files]]), places).catch(describeError);
    expect(said).toContain('INITIALIZER_CONTENT_DIFFERS');
    expect(said).not.toContain(sha256(SECRET));
    expect(said).not.toContain(scryptSync(SECRET, 'login/password', 32).toString('hex'));
  });

  it.each([SECRET, '2147480001', '9876543210'])('the PID file %s', async (text) => {
    const pidFile = join(directory, 'pid');
    await writeFile(pidFile, text);
    const said = await reload({ pidFile, signal: 'SIGCONT', command: [] }).catch(describeError);
    expect(said).toContain('INITIALIZER_RELOAD_FAILED');
    expect(said).not.toContain(text);
  });

  it.each([SECRET, JSON.stringify({ apiVersion: 'witan.dev/v1', clusterId: SECRET })])(
    'the floor record %s',
    async (text) => {
      await setManifest();
      await mkdir(join(directory, 'floor', 'clusters'), { recursive: true });
      await writeFile(join(directory, 'floor', 'clusters', `${'a'.repeat(64)}.json`), text);
      const { stderr } = await initialize();
      expect(stderr).toContain('CLIENT_STORE_DAMAGED');
      expect(stderr).not.toContain(SECRET);
    },
  );
});
