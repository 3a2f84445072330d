/** The dashboard and the report in a real browser. WITAN_SCREENSHOTS names a directory for PNGs. */
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { printable } from '@witan/core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { dashboardServer } from '../../src/commands/dashboard/serve.ts';
import { stateOf } from '../../src/commands/dashboard/state.ts';
import type { KubeObject } from '../../src/kubernetes/objects.ts';
import { Browser, needsChromium } from '../support/browser.ts';
import { useClusterDesk } from '../support/cluster-desk.ts';
import { accept, clusterWith, kubectlWith, version } from '../support/pod-fixture.ts';

const HOSTILE = '<img src=x>\u202e';

/** The texts that lie outside the window or outside one of their boxes. */
const CUT_OFF = `(() => {
  const texts = document.createTreeWalker(document.querySelector('main'), NodeFilter.SHOW_TEXT);
  const cut = [];
  while (texts.nextNode()) {
    const range = document.createRange();
    range.selectNode(texts.currentNode);
    const { left, right, width } = range.getBoundingClientRect();
    for (let box = texts.currentNode.parentElement; box && width > 0; box = box.parentElement) {
      const edge = box.getBoundingClientRect();
      if (left < edge.left - 1 || right > Math.min(edge.right, innerWidth) + 1) {
        cut.push(texts.currentNode.data);
        break;
      }
    }
  }
  return cut;
})()`;

const LAYOUT = `({
  cards: [...document.querySelectorAll('.card h2')].map((one) => one.textContent),
  firstProblemTop: document.querySelector('.problem').getBoundingClientRect().top,
  colours: new Set(['missing', 'minor'].map((name) =>
    getComputedStyle(document.querySelector('.badge.' + name)).backgroundColor)).size,
  images: document.images.length,
  text: document.body.innerText,
})`;

interface Layout {
  readonly cards: readonly string[];
  readonly firstProblemTop: number;
  readonly colours: number;
  readonly images: number;
  readonly text: string;
}

describe('in Chromium at 1,400 and 400 pixels', needsChromium, () => {
  const test = useClusterDesk();
  let browser: Browser;
  beforeAll(() => void (browser = new Browser()));
  afterAll(() => browser.close());

  /** @returns the pods: in `shop`, one of a retired version and one without Witan */
  async function setUp(): Promise<readonly object[]> {
    const [old, current] = [version('shop/nats', 'v1'), version('shop/nats', 'v2')];
    const db = version('shop/shop-postgresql-primary-with-a-very-long-release-name-0123456', 'v1');
    const blog = version('blog/wordpress', 'v1');
    await accept(test, old, db, blog);
    await accept(test, current, db, blog);
    return [old.pod(HOSTILE), current.pod('a'), db.plainPod('a'), blog.pod('a')];
  }

  async function check(name: string, url: string): Promise<void> {
    for (const width of [1400, 400]) {
      await browser.open(url, width);
      const directory = process.env['WITAN_SCREENSHOTS'];
      if (directory !== undefined) {
        await writeFile(join(directory, `${name}-${width}.png`), await browser.screenshot());
      }
      expect(await browser.evaluate(CUT_OFF)).toEqual([]);
      const layout = (await browser.evaluate(LAYOUT)) as Layout;
      expect(layout).toMatchObject({ colours: 2, images: 0 });
      expect(layout.cards.indexOf('shop')).toBeLessThan(layout.cards.indexOf('blog'));
      expect(layout.firstProblemTop).toBeLessThan(700);
      expect(layout.text).toMatch(/[23] problems/);
      // The report finds no problem in blog, but its workload lacks what the cluster lacks.
      expect(layout.text).not.toMatch(/no problems/i);
      for (const text of ['retired in generation 2', 'runs without Witan', printable(HOSTILE)]) {
        expect(layout.text).toContain(text);
      }
    }
  }

  it('the dashboard leads with the problems, and cuts nothing off', async () => {
    const pods = (await setUp()) as readonly KubeObject[];
    const readPods = () => Promise.resolve({ pods, findings: [] });
    const state = await stateOf(test.fixture.client(), {
      documents: new Map(),
      endpoints: [],
      readPods,
    });
    const server = dashboardServer(() => Promise.resolve(state)).listen(0, '127.0.0.1');
    onTestFinished(() => server.close().closeAllConnections());
    await once(server, 'listening');
    await check('dashboard', `http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
    // The check itself notices text that is cut off.
    await browser.evaluate(
      "document.querySelector('.problem:has(.refused) p').style.whiteSpace = 'nowrap'; " +
        "getSelection().selectAllChildren(document.querySelector('h1'))",
    );
    expect(await browser.evaluate(CUT_OFF)).toContainEqual(expect.stringContaining('retired'));
  }, 120_000);

  it('so does the report', async () => {
    const env = await kubectlWith(test, clusterWith(...(await setUp())));
    const [manifest, report] = [test.desk.path('manifest.json'), test.desk.path('report.html')];
    const argv = ['verify', '--pods', '--manifest', manifest, '--report', report];
    expect((await test.desk.witan([...argv, ...test.endpoints()], undefined, env)).code).toBe(0);
    await check('report', pathToFileURL(report).href);
  }, 120_000);
});
