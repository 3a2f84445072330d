/** A Coordinator that is told to stop ends, whatever is still open, and its log is whole. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { commonVendor, placeCommonVendor } from '@witan/tee-sim/testing';
import { deafPort, type DeafPort } from '@witan/testkit';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';

const PROGRAM = fileURLToPath(new URL('support/run-and-hold.ts', import.meta.url));
const START_MS = 60_000;
/** What a stop may take, and as much again for a busy machine. */
const STOP_MS = 10_000;

let directory = '';
/** Where the other slots should be: a connect to it stays pending. */
let deaf: DeafPort;
let child: ChildProcess | undefined;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'witan-ending-'));
  placeCommonVendor(join(directory, 'tee'));
  const { rootFingerprint } = commonVendor('Genoa');
  const slots = ['witan-0', 'witan-1', 'witan-2'];
  const initdata = { apiVersion: 'witan.dev/v1', kind: 'Coordinator', slots };
  const text = JSON.stringify({ ...initdata, developmentRoots: [rootFingerprint] });
  await writeFile(join(directory, 'initdata.json'), text);
  deaf = await deafPort();
}, START_MS);

afterEach(() => child?.kill('SIGKILL'));
afterAll(async () => {
  await deaf.close();
  await rm(directory, { recursive: true, force: true });
});

interface Line {
  readonly msg: string;
  readonly port?: number;
  readonly code?: number;
}

/** Starts a Coordinator and waits for a line of its log. */
async function startUntil(
  message: string,
  hardware: 'evidence' | 'none',
): Promise<{ readonly process: ChildProcess; readonly log: () => readonly Line[] }> {
  const started = spawn(process.execPath, [PROGRAM, join(directory, 'tee'), hardware], {
    stdio: ['ignore', 'pipe', 'inherit'],
    env: {
      WITAN_SLOT: 'witan-0',
      WITAN_LISTEN: '127.0.0.1:0',
      WITAN_OPERATORS: '127.0.0.1:0',
      WITAN_PEERS: `witan-0=127.0.0.1:1,witan-1=${deaf.address},witan-2=${deaf.address}`,
      WITAN_DATA: join(directory, 'data'),
      WITAN_INITDATA: join(directory, 'initdata.json'),
    },
  });
  child = started;
  let text = '';
  const log = (): readonly Line[] =>
    text
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line) as Line);
  await new Promise<void>((resolve, reject) => {
    started.once('exit', reject);
    started.stdout.on('data', (part: Buffer) => {
      text += part.toString();
      if (log().some(({ msg }) => msg === message)) resolve();
    });
  });
  return { process: started, log };
}

async function stop(started: ChildProcess): Promise<void> {
  const closed = once(started, 'close', { signal: AbortSignal.timeout(STOP_MS) });
  started.kill('SIGTERM');
  expect(await closed).toEqual([0, null]);
}

it(
  'while it waits for peers that never answer',
  async () => {
    const { process: started, log } = await startUntil('listening', 'evidence');
    const port = log().find(({ msg }) => msg === 'listening on the metrics port')?.port ?? 0;
    const status = async (path: string): Promise<number> =>
      (await fetch(`http://127.0.0.1:${port}${path}`)).status;
    expect(await Promise.all(['/startupz', '/readyz'].map(status))).toEqual([200, 503]);
    await stop(started);
    expect(log().at(-1)).toMatchObject({ msg: 'stopped', code: 0 });
  },
  START_MS,
);

it(
  'while it still starts, as on hardware that gives no evidence',
  async () => {
    const { process: started, log } = await startUntil('listening on the metrics port', 'none');
    const port = log()[0]?.port ?? 0;
    const status = async (path: string): Promise<number> =>
      (await fetch(`http://127.0.0.1:${port}${path}`)).status;
    expect(await Promise.all(['/livez', '/startupz', '/metrics'].map(status))).toEqual([
      200, 503, 200,
    ]);
    await stop(started);
    expect(log().at(-1)).toMatchObject({ msg: 'stopped', code: 0 });
  },
  START_MS,
);
