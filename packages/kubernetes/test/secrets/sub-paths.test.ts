/** Kata has no subPath, so `generate` gives each part of a volume a volume of its own. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readlinkSync, rmSync, statSync } from 'node:fs';
import { chmodSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse, stringify } from 'yaml';
import { COPY_SCRIPT } from '../../src/inject/volumes/directory-copier.ts';
import type { PodSpec } from '../../src/objects/api-types.ts';
import { advising, IMAGE, transform } from '../support/deployments.ts';
import { guestsOf, refusalsOf } from '../support/guest.ts';

const SCRATCH = { name: 'scratch', emptyDir: { sizeLimit: '1Gi' } };
const MAP = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'conf' } };
const DATA = { main: 'a', site: 'b' };
const ITEMS = [
  { key: 'main', path: 'main.conf' },
  { key: 'site', path: 'sites/enabled/site.conf', mode: 0o400 },
];
const CONF = { name: 'conf', configMap: { name: 'conf', items: ITEMS } };

type Mount = readonly [mountPath: string, subPath?: string | undefined, more?: object];

/** A pod whose containers mount one volume. A container named `init` is an init container. */
function podWith(
  volume: { readonly name: string },
  mounts: Readonly<Record<string, readonly Mount[]>>,
  annotations: object = {},
): string {
  const all = Object.entries(mounts).map(([name, list]) => ({
    name,
    image: IMAGE,
    env: [
      { name: name.toUpperCase(), valueFrom: { fieldRef: { fieldPath: 'metadata.uid' } } },
      { name: 'FIXED', value: 'fixed' },
    ],
    volumeMounts: list.map(([mountPath, subPath, more]) => {
      return { name: volume.name, mountPath, subPath, ...more };
    }),
  }));
  const spec = {
    runtimeClassName: 'kata-qemu-snp',
    initContainers: all.filter(({ name }) => name === 'init'),
    containers: all.filter(({ name }) => name !== 'init'),
    volumes: [volume],
  };
  const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'web', annotations }, spec };
  return [pod, { ...MAP, data: DATA }].map((one) => stringify(one)).join('---\n');
}

function specOf(yaml: string): PodSpec {
  return (parse(yaml.split('---')[0] ?? '') as { spec: PodSpec }).spec;
}

/** The owner's mounts after `generate`, as `container path volume`. Generating again is checked. */
function mountsOf(text: string): readonly string[] {
  const { yaml } = transform(text);
  expect(transform(yaml).yaml).toBe(yaml);
  const { initContainers = [], containers } = specOf(yaml);
  return [...initContainers, ...containers]
    .filter(({ name }) => !name.startsWith('witan-'))
    .flatMap(({ name, volumeMounts = [] }) =>
      volumeMounts
        .filter((mount) => !['witan', 'witan-started'].includes(mount.name))
        .map(({ mountPath, name: volume, subPath, subPathExpr }) =>
          [name, mountPath, volume, subPath ?? subPathExpr].join(' ').trim(),
        ),
    );
}

describe('an emptyDir', () => {
  const parts = podWith(SCRATCH, {
    app: [
      ['/tmp', 'tmp-dir'],
      ['/cache', 'cache'],
    ],
    other: [['/var/tmp', './tmp-dir/']],
  });

  it('gets one volume for each part, which containers share', () => {
    expect(mountsOf(parts)).toEqual([
      'app /tmp scratch-tmp-dir',
      'app /cache scratch-cache',
      'other /var/tmp scratch-tmp-dir',
    ]);
    expect(specOf(transform(parts).yaml).volumes).toContainEqual({
      ...SCRATCH,
      name: 'scratch-cache',
    });
    expect(transform(parts).workloads[0]?.warnings).toEqual([]);
  });

  it('runs under its policy, with every part on a disk that the guest encrypts', async () => {
    const [guest] = await guestsOf(parts, { [IMAGE]: { Cmd: ['/app'] } });
    expect(guest?.policy.containers['app']?.mounts['/tmp']?.disk).toBe('scratch-tmp-dir');
    expect(guest && refusalsOf(guest)).toEqual([]);
  });

  it.each(['', '.', null])('takes the subPath %j for the whole volume', (subPath) => {
    const text = podWith(SCRATCH, { app: [['/data', undefined, { subPath }]] });
    expect(mountsOf(text)).toEqual(['app /data scratch']);
  });

  it('shows the parts to a container that mounts a directory above them', () => {
    const text = podWith(SCRATCH, {
      app: [
        ['/a', 'a'],
        ['/b', 'a/b'],
      ],
      other: [['/all']],
    });
    const b = String(/scratch-a-b-[0-9a-f]{8}/.exec(transform(text).yaml));
    expect(mountsOf(text)).toEqual([
      'app /a scratch-a',
      `app /b ${b}`,
      `app /a/b ${b}`,
      'other /all scratch',
      'other /all/a scratch-a',
      `other /all/a/b ${b}`,
    ]);
    expect(transform(text).workloads[0]?.warnings).toEqual([
      expect.stringContaining('a, a/b become mount points'),
    ]);
  });

  it('makes the parent of such a mount point a volume, so that any user can write to it', () => {
    const text = podWith(SCRATCH, { app: [['/b', 'a/b']], other: [['/all']] });
    expect(mountsOf(text)).toContain('other /all/a scratch-a');
  });

  it('adds no mount where the container has one already', () => {
    const text = podWith(SCRATCH, { app: [['/all'], ['/all/a', 'b'], ['/x', 'a']] });
    expect(mountsOf(text).filter((one) => one.includes('/all/a'))).toEqual([
      'app /all/a scratch-b',
    ]);
  });

  it('keeps parts apart whose names look alike, or are long', () => {
    const subPaths = ['a-b', 'a/b', 'a.b', 'A-b', 'x'.repeat(99), `${'x'.repeat(99)}y`, 'é'];
    const text = podWith(SCRATCH, { app: subPaths.map((one, at) => [`/m${at}`, one]) });
    const names = mountsOf(text).map((line) => line.split(' ')[2] ?? '');
    expect(new Set(names).size).toBe(subPaths.length);
    for (const name of names) expect(name).toMatch(/^[a-z0-9][a-z0-9-]{0,50}[a-z0-9]$/);
  });

  it('compares a subPathExpr by the sources of its variables', () => {
    const expression = (subPathExpr: string): Mount => ['/logs', undefined, { subPathExpr }];
    const text = podWith(SCRATCH, {
      app: [expression('$(APP)')],
      other: [expression('$(OTHER)')],
      third: [expression('$(FIXED)')],
    });
    const [app, other, third] = mountsOf(text).map((line) => line.split(' ')[2]);
    expect([other, third]).toEqual([app, 'scratch-fixed']);
  });

  it('stays as it is on simulated hardware', () => {
    const { yaml } = transform(parts, { simulated: { secretName: 'keys' } });
    expect(yaml).toContain('subPath: tmp-dir');
  });

  it.each<[string, Readonly<Record<string, readonly Mount[]>>]>([
    ['a relative path', { app: [['/a', '../a']] }],
    ['a relative path', { app: [['/a', '/a']] }],
    ['a writable mount', { app: [['/all', '', { readOnly: true }]], other: [['/a', 'a']] }],
    ['subPathExpr', { app: [['/a', undefined, { subPathExpr: '$(APP)' }]], other: [['/all']] }],
  ])('is refused, with the advice: %s', (advice, mounts) => {
    expect(() => transform(podWith(SCRATCH, mounts))).toThrow(advising(advice));
  });
});

describe('a directory that an init container prepares', () => {
  const text = podWith(SCRATCH, {
    init: [['/emptydir'], ['/tmp', 'tmp']],
    app: [
      ['/logs', 'logs'],
      ['/tmp', 'tmp'],
    ],
  });

  it('is no mount point there, and is copied afterwards', async () => {
    expect(mountsOf(text)).toEqual([
      'init /emptydir scratch',
      'init /tmp scratch-tmp',
      'init /emptydir/tmp scratch-tmp',
      'app /logs scratch-logs',
      'app /tmp scratch-tmp',
    ]);
    const [guest] = await guestsOf(text, { [IMAGE]: { Cmd: ['/app'], User: '1001:5' } });
    expect(guest?.hosted.spec.initContainers?.slice(-2)).toMatchObject([
      { name: 'init' },
      {
        name: 'witan-sub-paths',
        args: ['scratch/logs', 'scratch-logs'],
        securityContext: { runAsUser: 1001, runAsGroup: 5, capabilities: { drop: ['ALL'] } },
      },
    ]);
    expect(guest && refusalsOf(guest)).toEqual([]);
  });

  it('is an ordinary directory there, even if a later container needs it as a mount point', () => {
    const pod = podWith(SCRATCH, { init: [['/emptydir']], app: [['/all'], ['/a', 'a']] });
    expect(mountsOf(pod)).toEqual([
      'init /emptydir scratch',
      'app /all scratch',
      'app /a scratch-a',
      'app /all/a scratch-a',
    ]);
    expect(transform(pod).yaml).toContain('- scratch/a\n');
  });

  it.each([
    ['server.properties', [expect.stringContaining('is a file, the pod will not work')]],
    ['conf.d', []],
    ['home/.cache', []],
  ])('gets a warning if %s looks like a file and cannot be copied', (subPath, warnings) => {
    const pod = podWith(SCRATCH, { app: [['/emptydir'], ['/part', subPath]] });
    const all = transform(pod).workloads[0]?.warnings ?? [];
    expect(all.filter((one) => one.includes('is a file'))).toEqual(warnings);
  });

  it('keeps its links and modes; a missing one is skipped, and a file is refused', () => {
    const cwd = mkdtempSync(join(tmpdir(), 'witan-sub-paths-'));
    onTestFinished(() => rmSync(cwd, { recursive: true }));
    mkdirSync(join(cwd, 'from/logs/old'), { recursive: true });
    mkdirSync(join(cwd, 'to'));
    writeFileSync(join(cwd, 'from/logs/old/run.sh'), 'true');
    symlinkSync('/dev/stdout', join(cwd, 'from/logs/access.log'));
    // As in a pod, the target belongs to root and the program runs as another user.
    spawnSync('chmod', ['-R', 'a+rwX', cwd]);
    chmodSync(join(cwd, 'from/logs/old/run.sh'), 0o754);
    const user = process.getuid?.() === 0 ? 'process.setuid(1001);' : '';
    const copy = (...paths: readonly string[]) =>
      spawnSync(process.execPath, ['-e', user + COPY_SCRIPT, '--', ...paths], {
        cwd,
        encoding: 'utf8',
      });
    expect(copy('from/none', 'to', 'from/logs', 'to')).toMatchObject({ status: 0, stderr: '' });
    expect(readlinkSync(join(cwd, 'to/access.log'))).toBe('/dev/stdout');
    expect(statSync(join(cwd, 'to/old/run.sh')).mode & 0o777).toBe(0o754);
    expect(copy('from/logs/old/run.sh', 'to').stderr).toContain('witan.dev/sub-path-files');
    expect(copy('from/logs/old/run.sh', 'to/file').status).toBe(0);
    expect(statSync(join(cwd, 'to/file')).isFile()).toBe(true);
    expect(copy('from/logs/access.log', 'to/link').stderr).toContain('cannot be copied');
  });
});

describe('a ConfigMap', () => {
  const contentsOf = (text: string): unknown => {
    const initdata = new TextDecoder().decode(transform(text).workloads[0]?.initdata);
    return [...initdata.matchAll(/"([\w./]+)": ?"sha256:/g)].map(([, path]) => path);
  };

  it.each([
    ['volume', CONF],
    ['projection', { name: 'conf', projected: { sources: [{ configMap: CONF.configMap }] } }],
  ])('is measured in a directory of a %s', (_what, volume) => {
    const text = podWith(volume, { app: [['/etc/sites', 'sites']] });
    expect(mountsOf(text)).toEqual(['app /etc/sites conf-sites']);
    expect(contentsOf(text)).toEqual(['enabled/site.conf']);
    expect(transform(text, { strict: true }).workloads[0]?.hostVolumes).toEqual([]);
  });

  it('stays with the host as a single file, which is named and refused by --strict', () => {
    const text = podWith(CONF, { app: [['/etc/main.conf', 'main.conf'], ['/etc/all']] });
    expect(mountsOf(text)).toEqual([
      'app /etc/main.conf conf main.conf',
      'app /etc/all conf-whole',
    ]);
    expect(contentsOf(text)).toEqual(['main.conf', 'sites/enabled/site.conf']);
    expect(transform(text).workloads[0]).toMatchObject({
      hostVolumes: ['conf'],
      warnings: [expect.stringContaining('the host can replace main.conf of volume conf')],
    });
    expect(() => transform(text, { strict: true })).toThrow(advising('witan.dev/changing: conf'));
  });

  it('is left alone if the owner lists it as changing', () => {
    const text = podWith(CONF, { app: [['/s', 'sites']] }, { 'witan.dev/changing': 'conf' });
    expect(mountsOf(text)).toEqual(['app /s conf sites']);
  });
});

describe('a volume whose writes would be lost', () => {
  const claim = { name: 'data', persistentVolumeClaim: { claimName: 'data' } };

  it.each([
    claim,
    { name: 'data', nfs: { server: 'nas', path: '/' } },
    { name: 'data', hostPath: { path: '/srv' } },
  ])('is named, and refused by --strict even if it is listed as changing: %j', (volume) => {
    const text = podWith(volume, { app: [['/data']] }, { 'witan.dev/changing': 'data' });
    const advice = 'witan.dev/encrypted-volumes: data';
    expect(transform(text).workloads[0]?.warnings).toEqual([expect.stringContaining(advice)]);
    expect(() => transform(text, { strict: true })).toThrow(advising(advice));
  });

  it('is not one that is mounted read-only', () => {
    const text = podWith(claim, { app: [['/data', '', { readOnly: true }]] });
    expect(transform(text).workloads[0]?.warnings).toEqual([]);
  });
});
