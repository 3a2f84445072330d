/** The dashboard and the report in a real browser. WITAN_SCREENSHOTS names a directory for PNGs. */
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Client, SettledDeployment } from '@witan/client';
import { COORDINATOR, TestCluster } from '@witan/client/testing';
import { printable, sha256Hex } from '@witan/core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { dashboardServer } from '../../src/commands/dashboard/serve.ts';
import { stateOf } from '../../src/commands/dashboard/state.ts';
import type { KubeObject } from '../../src/kubernetes/objects.ts';
import { Browser, needsChromium } from '../support/browser.ts';
import { DEAD, useClusterDesk } from '../support/cluster-desk.ts';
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

/** The sum of the tiles, if there are any, and the number of rows that they count. */
const COUNTS = `[
  [...document.querySelectorAll('.tile b')].reduce((sum, one) => sum + +one.textContent, null),
  document.querySelectorAll('.problem > .badge:not(.exposed)').length,
]`;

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

  async function serve(client: Client, pods: readonly KubeObject[]): Promise<string> {
    const readPods = () => Promise.resolve({ pods, findings: [] });
    const manifest = Buffer.from(await test.desk.read('manifest.json'));
    const pinned = { clusterId: test.fixture.cluster.clusterId, manifest };
    const state = await stateOf(client, { documents: new Map(), endpoints: [], readPods, pinned });
    const server = dashboardServer(() => Promise.resolve(state)).listen(0, '127.0.0.1');
    onTestFinished(() => server.close().closeAllConnections());
    await once(server, 'listening');
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  }

  async function open(name: string, url: string, width: number): Promise<void> {
    await browser.open(url, width);
    const directory = process.env['WITAN_SCREENSHOTS'];
    if (directory !== undefined) {
      await writeFile(join(directory, `${name}-${width}.png`), await browser.screenshot());
    }
    expect(await browser.evaluate(CUT_OFF)).toEqual([]);
    const [tiles, rows] = (await browser.evaluate(COUNTS)) as readonly number[];
    expect(tiles ?? rows).toBe(rows);
  }

  async function check(name: string, url: string): Promise<void> {
    for (const width of [1400, 400]) {
      await open(name, url, width);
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
    await check('dashboard', await serve(test.fixture.client(), pods));
    // The check itself notices text that is cut off.
    await browser.evaluate(
      "document.querySelector('.problem:has(.refused) p').style.whiteSpace = 'nowrap'; " +
        "getSelection().selectAllChildren(document.querySelector('h1'))",
    );
    expect(await browser.evaluate(CUT_OFF)).toContainEqual(expect.stringContaining('retired'));
  }, 120_000);

  it('the dashboard shows a crash loop, also in an outage and after a total loss', async () => {
    const [web, blog] = [version('shop/web', 'v1'), version('blog/wordpress', 'v1')];
    await accept(test, web, blog);
    const state = { terminated: { exitCode: 137, reason: 'OOMKilled' } };
    const status = { phase: 'Running', containerStatuses: [{ name: 'app', state }] };
    const pods = [web.pod('a'), web.pod('b', { status }), blog.pod('a')] as KubeObject[];
    const serving = test.fixture.client();
    const deployment = (await serving.getDeployment()) as SettledDeployment;
    const current = sha256Hex('a3f19c07'.repeat(8));
    const applications = new Map([['shop', { current, accepted: [], revisions: [current] }]]);
    const manifest = { ...deployment.manifest, applications };
    serving.getDeployment = () => Promise.resolve({ ...deployment, manifest });
    const empty = await test.fixture.start(COORDINATOR, new TestCluster());
    const slots = ['witan-0', 'witan-1', 'witan-2'];
    const members = slots.map((slot, at) => ({
      member: { slot },
      voter: true,
      reachable: true,
      leader: at === 0,
    }));
    for (const { faults } of test.fixture.replicas)
      faults.status = (answer) => Object.assign(answer, { members });
    for (const [name, client, said] of [
      ['crash', serving, /revision a3f19c07 /],
      ['outage', test.fixture.client({ endpoints: [DEAD] }), /nothing is listening/],
      ['loss', test.fixture.client({ endpoints: [empty.address] }), /DATA LOSS.*backup restore/s],
    ] as const) {
      await open(name, await serve(client, pods), 1400);
      const text = String(await browser.evaluate('document.body.innerText'));
      expect(text).toMatch(said);
      expect(text).toMatch(/namespace shop .* 1 of 2 pods ready.*OOMKilled/s);
      expect(text).not.toMatch(/witan set|No manifest was set/);
      expect(text.split('\nReplicas\n')[0]?.match(/simulated/gi) ?? []).toHaveLength(1);
    }
  }, 120_000);

  it('the report leads with the problems too', async () => {
    const env = await kubectlWith(test, clusterWith(...(await setUp())));
    const [manifest, report] = [test.desk.path('manifest.json'), test.desk.path('report.html')];
    const argv = ['verify', '--pods', '--manifest', manifest, '--report', report];
    expect((await test.desk.witan([...argv, ...test.endpoints()], undefined, env)).code).toBe(0);
    await check('report', pathToFileURL(report).href);
  }, 120_000);
});
