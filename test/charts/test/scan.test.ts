import { mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import { findIn, scan } from '../scan.ts';

const VALUE = 'pw0123456789abcdef01234567';
const SECRETS = new Map([['db', VALUE]]);

const formsIn = (text: string): readonly string[] =>
  findIn(Buffer.from(text), SECRETS).map(({ form }) => form);
const packed = (text: string): string => gzipSync(text).toString('base64');

describe('the scan for secrets', () => {
  it.each(['', 'a', 'ab'])('finds a value in base64 after %j', (prefix) => {
    expect(formsIn(btoa(`${prefix}${VALUE}@db`))).toEqual(['base64']);
  });

  it("finds a value in Helm's release, also if that is cut off or followed by letters", () => {
    const release = packed(`password: ${btoa(VALUE)}\n${'more '.repeat(20)}`).replaceAll('=', '');
    for (const record of [release, release.slice(0, -12), `${release}next`]) {
      expect(formsIn(`\0H4sIjunk\0${record}\0`)).toEqual(['gzip']);
    }
    expect(formsIn(packed('password: held-by-witan'))).toEqual([]);
  });

  it('reads all files except old and excluded ones', () => {
    const directory = mkdtempSync(join(tmpdir(), 'witan-scan-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    for (const name of ['node', 'guest', 'image']) {
      mkdirSync(join(directory, name));
      writeFileSync(join(directory, name, 'file'), VALUE);
    }
    utimesSync(join(directory, 'image/file'), 1, 1);
    expect(scan({ directories: [directory], except: [/guest$/], sinceMs: 5_000 }, SECRETS)).toEqual(
      [{ secret: 'db', form: 'plain', path: join(directory, 'node/file') }],
    );
  });
});
