/** Headless Chromium, driven over its DevTools pipe. It can reach only the loopback interface. */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { skipUnless, type SkipOptions } from '@witan/testkit/needs';

const PROGRAM = ['chromium', 'chromium-browser'].find(
  (name) => spawnSync('sh', ['-c', 'command -v "$0"', name]).status === 0,
);

export const needsChromium: SkipOptions = skipUnless(
  PROGRAM !== undefined,
  'chromium is not installed',
);

const FLAGS = [
  '--headless',
  '--remote-debugging-pipe',
  '--disable-gpu',
  '--disable-dev-shm-usage',
  '--hide-scrollbars',
  '--no-first-run',
  '--no-proxy-server',
  '--disable-background-networking',
  '--disable-component-update',
  '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
  ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
];

type Result = Readonly<Record<string, unknown>>;

export class Browser {
  readonly #directory = mkdtempSync(join(tmpdir(), 'witan-chromium-'));
  readonly #child: ChildProcess;
  readonly #waiting = new Map<unknown, (message: Result) => void>();
  #sessionId: unknown;

  constructor() {
    this.#child = spawn(PROGRAM ?? '', [...FLAGS, `--user-data-dir=${this.#directory}`], {
      stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'pipe'],
    });
    let rest = '';
    (this.#child.stdio[4] as Readable).setEncoding('utf8').on('data', (text: string) => {
      const parts = (rest + text).split('\0');
      rest = parts.pop() ?? '';
      for (const message of parts.map((part) => JSON.parse(part) as Result)) {
        this.#waiting.get(message['id'] ?? message['method'])?.(message);
      }
    });
  }

  /** Resolves when the page has a heading. */
  async open(url: string, width: number, height = 900): Promise<void> {
    if (this.#sessionId === undefined) {
      const { targetId } = await this.send('Target.createTarget', { url: 'about:blank' });
      const attached = await this.send('Target.attachToTarget', { targetId, flatten: true });
      this.#sessionId = attached['sessionId'];
      await this.send('Page.enable');
    }
    const metrics = { width, height, deviceScaleFactor: 1, mobile: false };
    await this.send('Emulation.setDeviceMetricsOverride', metrics);
    const loaded = new Promise((resolve) => this.#waiting.set('Page.loadEventFired', resolve));
    await this.send('Page.navigate', { url });
    await loaded;
    await this.evaluate(`new Promise(function look(resolve) {
      document.querySelector('h1') ? resolve() : setTimeout(look, 50, resolve);
    })`);
  }

  async evaluate(expression: string): Promise<unknown> {
    const options = { expression, awaitPromise: true, returnByValue: true };
    const { result, exceptionDetails } = await this.send('Runtime.evaluate', options);
    if (exceptionDetails !== undefined) throw new Error(JSON.stringify(exceptionDetails));
    return (result as Result)['value'];
  }

  /** A PNG of the whole page. */
  async screenshot(): Promise<Buffer> {
    const { data } = await this.send('Page.captureScreenshot', { captureBeyondViewport: true });
    return Buffer.from(String(data), 'base64');
  }

  async send(method: string, params: object = {}): Promise<Result> {
    const id = this.#waiting.size + 1;
    const answer = new Promise<Result>((resolve) => this.#waiting.set(id, resolve));
    const message = { id, method, params, sessionId: this.#sessionId };
    (this.#child.stdio[3] as Writable).write(`${JSON.stringify(message)}\0`);
    const { result, error } = await answer;
    if (error !== undefined) throw new Error(`${method}: ${JSON.stringify(error)}`);
    return result as Result;
  }

  async close(): Promise<void> {
    if (this.#child.kill()) await once(this.#child, 'exit');
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 10 });
  }
}
