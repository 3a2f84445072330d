/** `witan post-render` under the real Helm, without a cluster. */
import { spawnSync } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { generateKeyPairSync } from 'node:crypto';
import { cachedEntry } from '@witan/tee-sim';
import { skipUnless } from '@witan/testkit/needs';
import { expect, it, onTestFinished } from 'vitest';
import { VALUES } from '../../packages/cli/testing/reference-values.ts';
import { CHART, openHelm } from '../kubernetes/helm.ts';

const ENTRY = join(import.meta.dirname, '../../packages/cli/src/main.ts');
const PINNED = `localhost/witan/cli:0.5.0@sha256:${'1'.repeat(64)}`;
const CONFIG = `options:
  all: true
  runtime-class: kata-qemu-snp
  owner: alice.pub.pem
  image-configurations: images.json
  initializer-image: localhost/initializer@sha256:${'2'.repeat(64)}
`;
const hasHelm = spawnSync('helm', ['version']).status === 0;

it(
  'Helm renders a chart into confidential pods, or fails',
  skipUnless(hasHelm, 'helm is not installed'),
  async () => {
    const directory = await mkdtemp(join(tmpdir(), 'witan-helm-'));
    onTestFinished(() => rm(directory, { recursive: true }));
    const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const files = {
      'alice.pub.pem': publicKey.export({ type: 'spki', format: 'pem' }),
      'witan-reference-values.json': JSON.stringify(VALUES),
      'images.json': JSON.stringify({ [PINNED]: { Cmd: ['node'] } }),
      'witan-config.yaml': CONFIG,
    };
    for (const [name, text] of Object.entries(files)) await writeFile(join(directory, name), text);
    const read = (name: string): Promise<string> => readFile(join(directory, name), 'utf8');
    const helm = await openHelm(directory, await cachedEntry(ENTRY));
    const template = ['template', 'shop', CHART, '--namespace', 'store'];
    const config = '--config=witan-config.yaml';

    await expect(helm(template, [config])).rejects.toMatchObject({ code: 'SUITE_COMMAND_FAILED' });
    expect(await read('witan-post-render.log')).toMatch(
      /--namespace.*\n.*shop\/templates\/web\.yaml/,
    );

    const yaml = await helm(template, [config, '--namespace=store']);
    expect(yaml).toContain(PINNED);
    expect(yaml.match(/cc_init_data"?: /g)).toHaveLength(1);
    expect(await read('witan-made/manifest.json')).toContain('shop.store.svc');

    // The chart generates another password, which the owners have not approved.
    await expect(helm(template, [config, '--namespace=store', '--check'])).rejects.toMatchObject({
      code: 'SUITE_COMMAND_FAILED',
    });
    expect(await read('witan-post-render.log')).toContain('auth/password');
  },
);
