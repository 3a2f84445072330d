/** `witan logs` on logs that the host has kept, cut and edited. */
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { chmod } from 'node:fs/promises';
import { PassThrough, Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { signP256 } from '@witan/keys';
import { INITDATA_ANNOTATION } from '@witan/manifest';
import { afterAll, describe, expect, it } from 'vitest';
import { blockerOf } from '../../src/kubernetes/blockers.ts';
import { Steps } from '../../src/kubernetes/steps.ts';
import { showLastLines } from '../../src/rollout/last-lines.ts';
import { Desk, type Said } from '../support/desk.ts';
import { logLines, logSource, newKey } from '../support/log-fixture.ts';

const desk = await Desk.open();
afterAll(() => desk.close());
const [source, reader] = [logSource(), newKey()];
const keyFile = (name: string, key: KeyObject): Promise<string> =>
  desk.write(name, key.export({ type: 'pkcs8', format: 'pem' }));
const ACCESS = [
  `--root-ca=${await desk.write('root', source.rootPem)}`,
  `--key=${await keyFile('key', reader)}`,
];
const START = { kind: 'start' } as const;
const log = (...entries: Parameters<typeof logLines>[2]) => logLines(source, [reader], entries);
const [KEY = '', A = '', B = '', C = ''] = await log('a\n', 'b\n', 'c\n');
const RUNS = await log(START, '1\n', START, '2', START, '3\n', {
  container: 'other',
  data: Buffer.from('x\n'),
});

function read(lines: readonly string[], ...flags: readonly string[]): Promise<Said> {
  const chunks = lines.join('\n').match(/.{1,999}/gs) ?? [];
  const stdin = Readable.from(chunks.map((text) => Buffer.from(text)));
  return desk.witan(['logs', '-', ...ACCESS, ...flags], { stdin });
}

function said(code: number, stdout: string, note: string = ''): object {
  return { code, stdout, stderr: expect.stringContaining(note) as unknown };
}

function signedBy(key: KeyObject, line: string): string {
  const text = line.slice(0, line.lastIndexOf('.'));
  return `${text}.${Buffer.from(signP256(key, Buffer.from(text))).toString('base64url')}`;
}

describe('a saved log', () => {
  const moved = B.replace('.1.', '.2.');
  it.each([
    ['a cut end', [KEY, A, B], 0, 'ab', 'breaks off at 1970-01-01T00:01'],
    ['a rotated start', [B, KEY, C], 0, 'bc', 'record 0 is missing'],
    ['plain text of the host', [KEY, A, 'all is well', B], 0, 'ab', 'were ignored: 1'],
    ['a gap', [KEY, A, C], 3, 'ac', 'MISSING: pod web-0: record 1 is missing'],
    ['swapped records', [KEY, A, C, B], 3, 'acb', 'REORDERED'],
    ['a swapped start', [KEY, B, A], 3, 'ba', 'REORDERED'],
    ['a replayed record', [KEY, A, B, KEY, A], 3, 'ab', 'REPEATED'],
    ['a renumbered record', [KEY, A, moved], 3, 'a', 'invalid signature'],
    [
      'a record that does not decrypt',
      [KEY, A, signedBy(source.privateKey, moved)],
      3,
      'a',
      'FORGED',
    ],
    ['a record that a reader made', [KEY, A, signedBy(reader, B)], 3, 'a', 'invalid signature'],
    ['a forged key record first', [signedBy(reader, KEY), KEY, A], 3, 'a', 'invalid key record'],
    ['half a record', [KEY, A, B.slice(0, 60)], 3, 'a', 'line 3 has an incomplete'],
    ['no key record', [A, B], 3, '', 'without their key record: 2'],
    ['only a key record', [KEY], 3, '', 'all records are missing'],
    ['nothing', [], 3, '', 'CLI_LOGS_DAMAGED'],
  ])('with %s', async (_what, lines, code, letters, note) => {
    expect(await read(lines)).toEqual(said(code, letters.replaceAll(/./g, '$&\n'), note));
  });

  it('is refused from another cluster or workload, also with copied certificates', async () => {
    const other = logSource();
    for (const own of [0, 1, 2, 3]) {
      const certificates = [...other.certificates.slice(0, own), ...source.certificates.slice(own)];
      const lines = await logLines({ ...other, certificates }, [reader], ['a\n']);
      expect(await read(lines)).toEqual(said(3, '', 'FORGED'));
    }
    expect(await read([KEY, A], '--workload=db')).toEqual(said(3, '', 'web, not of db'));
  });

  it('opens for each of its readers, and for nobody else', async () => {
    const keys = [
      generateKeyPairSync('ec', { namedCurve: 'P-384' }).privateKey,
      generateKeyPairSync('rsa', { modulusLength: 3072 }).privateKey,
    ];
    const lines = await logLines(source, keys, ['a\n']);
    expect(await read(lines)).toEqual(said(2, '', 'CLI_LOGS_NOT_FOR_KEY'));
    for (const key of keys)
      expect(await read(lines, `--key=${await keyFile('other', key)}`)).toEqual(said(0, 'a\n'));
  }, 60_000);

  it('may have a BOM, CRLF, the lines of a collector, and several pods', async () => {
    const other = await logLines({ ...source, pod: 'web-1' }, [reader], ['z\n']);
    const lines = [
      `\uFEFF${KEY}\r`,
      `2026-01-01T00:00:00Z stdout F ${A}`,
      ...other,
      `{"log":"${B}\\n"}`,
    ];
    const expected = '[web/web-0/app] a\n[web/web-1/app] z\n[web/web-0/app] b\n';
    expect(await read(lines, '--prefix')).toEqual(said(0, expected));
  });

  it('keeps long lines whole, and repeats its key record for a rotation', async () => {
    const text = `x${'€'.repeat(80_000)}\n`;
    const lines = await log(text, 'last\n', { kind: 'heartbeat' });
    expect(Math.max(...lines.map(({ length }) => length))).toBeLessThan(16_384);
    expect(await read(lines.slice(1, -2))).toEqual(said(0, `${text}last\n`));
    expect(await read(lines.slice(-3))).toEqual(said(0, 'last\n'));
  });

  it('hides the length of a short line', async () => {
    const [, yes = '', no] = await log('granted to you\n', 'denied\n');
    expect(no).toHaveLength(yes.length);
  });

  it('never joins the halves of different lines', async () => {
    const lines = await log('access ', 'denied\nretry ', 'granted\n');
    expect(await read(lines.toSpliced(2, 1))).toEqual(said(3, 'access \ngranted\n'));
  });

  it('shows terminal escapes as text, and keeps them in JSON', async () => {
    const text = '\u001b[2J\ra\tb\u009b\u202e';
    const lines = await logLines({ ...source, pod: 'a\nb' }, [reader], [`${text}\n`]);
    const shown = '\\u{1b}[2J\\u{d}a\tb\\u{9b}\\u{202e}\n';
    expect(await read(lines)).toEqual(said(0, shown, 'web/a\\u{a}b/app'));
    expect(JSON.parse((await read(lines, '--json')).stdout)).toMatchObject({ text });
  });

  it.each([
    ['-c app', 0, '1\n2\n3\n'],
    ['--previous', 0, '2\n'],
    ['--since 1970-01-01T00:06:00Z --timestamps', 0, '1970-01-01T00:06:00.000Z x\n'],
    ['--since 1h30m', 0, ''],
    ['--since 9999999h', 0, '1\n2\n3\nx\n'],
    ['--since yesterday', 2, ''],
    ['--previous --follow', 2, ''],
    ['--key -', 2, ''],
  ])('is read with %s', async (flags, code, stdout) => {
    expect(await read(RUNS, ...flags.split(' '))).toEqual(said(code, stdout));
  });

  it('is printed while the input is still open', async () => {
    const [stdin, stop] = [new PassThrough(), new AbortController()];
    stdin.write(`${KEY}\n${A}\n`);
    const ports = { stdin, signal: stop.signal, stdout: (text: string) => stop.abort(text) };
    expect(await desk.witan(['logs', '-', ...ACCESS], ports)).toMatchObject({ code: 0 });
    expect(stop.signal.reason).toBe('a\n');
  });
});

describe('the log of a pod', () => {
  const env = { PATH: `${desk.directory}:/usr/bin:/bin` };
  const KUBECTL = `#!/bin/sh
cd "${desk.directory}"
case "$*" in
  'get pod/web-0 '* | 'get pods '*) cat pod ;;
  logs*--previous) cat earlier ;;
  logs*--follow) cat log; exec sleep 600 ;;
  logs*) cat log ;;
esac`;

  async function ofPod(
    line: string,
    status: object = { name: 'app' },
    ports = {},
    lines = RUNS,
  ): Promise<Said> {
    const settings = JSON.stringify({ workload: 'web', logs: { containers: ['app'] } });
    const annotations = { [INITDATA_ANNOTATION]: gzipSync(settings).toString('base64') };
    const metadata = { name: 'web-0', namespace: 'shop', annotations };
    await desk.write('pod', {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata,
      status: { containerStatuses: [status] },
    });
    await desk.write('log', `${lines.join('\n')}\n`);
    await desk.write('earlier', `${KEY}\n${A}\n`);
    await chmod(await desk.write('kubectl', KUBECTL), 0o755);
    return await desk.witan(['logs', ...line.split(' '), '-n', 'shop', ...ACCESS], ports, env);
  }

  it('has the last run as the previous one while the container waits', async () => {
    expect(await ofPod('web-0 -p')).toEqual(said(0, '2\n'));
    expect(await ofPod('web-0 -p', { name: 'app', state: { waiting: {} } })).toEqual(
      said(0, '3\n'),
    );
  });

  it('includes that of a sidecar that has restarted', async () => {
    const status = { name: 'witan-logs', restartCount: 1 };
    expect(await ofPod('web-0 -c app', status)).toEqual(said(0, 'a\n1\n2\n3\n', 'has restarted'));
  });

  it('is followed until an interrupt', async () => {
    const stop = new AbortController();
    const ports = { signal: stop.signal, stdout: (text: string) => stop.abort(text) };
    expect(await ofPod('web-0 --follow', undefined, ports)).toMatchObject({ code: 0 });
    expect(stop.signal.reason).toBe('1\n');
  });

  it('may be rotated, for other readers, or of another pod', async () => {
    const running = { name: 'witan-logs', state: { running: {} } };
    expect(await ofPod('web-0', running, {}, [B])).toEqual(said(1, '', 'CLI_LOGS_PENDING'));
    const closed = await logLines(source, [newKey()], ['a']);
    expect(await ofPod('web-0 -f', running, {}, closed)).toEqual(said(2, '', 'UNREADABLE'));
    const other = await logLines({ ...source, pod: 'web-01' }, [reader], ['a']);
    expect(await ofPod('web-0', running, {}, other)).toEqual(said(0, 'a\n', 'not the pod web-0'));
  });

  it.each([
    ['on a terminal', { ask: true }, false, true],
    ['with --show-logs', {}, true, true],
    ['not in a pipeline', {}, false, false],
  ])('follows a failed rollout: %s', async (_when, terminal, showsLogs, isShown) => {
    await ofPod('web-0', { name: 'app', state: { terminated: { exitCode: 1 } } });
    const notes: string[] = [];
    const printer = { note: (text: string) => notes.push(text) };
    const { signal } = new AbortController();
    const context = { env, signal, printer, kubernetes: {}, pinned: {}, ...terminal };
    const steps = new Steps(context as never, 60_000);
    const workspace = { cluster: { rootCa: [desk.path('root')] } };
    const session = { steps, workspace, keys: [desk.path('key')], showsLogs };
    const pods = await steps.pods(['shop']);
    expect(pods.map((pod) => blockerOf(pod, {})?.next).join()).toMatch(/^witan logs /);
    await showLastLines(session as never, pods);
    expect(notes[0]).toBe('$ witan logs web-0 --namespace shop --container app\n');
    expect(notes.join('').includes('| 3\n')).toBe(isShown);
  });

  it('needs a pod and a container that have one', async () => {
    expect(await ofPod('web-0 -c shown')).toEqual(said(2, '', 'CLI_LOGS_NOT_ENCRYPTED'));
    expect(await ofPod('web-1')).toEqual(said(2, '', 'in the namespace shop'));
  });
});
