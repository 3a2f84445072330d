/** The list of protections: nothing that weakens a deployment goes unnamed (I13). */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { rootCertificates } from 'node:tls';
import { parseReferenceValues } from '@witan/attestation';
import type { EndpointStatus } from '@witan/client';
import { fromUtf8, utf8 } from '@witan/core';
import { knownImages, readSources, transformDeployment } from '@witan/kubernetes';
import { SETTINGS_ENTRY, writeInitdata } from '@witan/manifest';
import { describe, expect, it } from 'vitest';
import { describeDiff } from '../../src/approvals/changes.ts';
import { enforcementOf } from '../../src/verification/policies.ts';
import { inCluster, type ClusterFacts } from '../../src/protections/cluster-items.ts';
import { documentsOf } from '../../src/protections/documents.ts';
import { COORDINATOR_ITEMS, evidencePortOf, WORKLOAD_ITEMS } from '../../src/protections/items.ts';
import { LAUNCH_ITEMS } from '../../src/protections/launches.ts';
import { PLATFORM_ITEMS } from '../../src/protections/platform-items.ts';
import { PULL_ITEMS } from '../../src/protections/pull-items.ts';
import { attestedReplicas } from '../../src/protections/replicas.ts';
import {
  describeReview,
  missingIn,
  reviewOf,
  reviewOfUpdate,
} from '../../src/protections/review.ts';
import type { Review } from '../../src/protections/review.ts';
import { SECRET_ITEMS, TOKEN_ITEMS } from '../../src/protections/secret-items.ts';
import type { Guests } from '../../src/protections/subjects.ts';
import { VOLUME_ITEMS } from '../../src/protections/volume-items.ts';
import { WORKLOAD } from '../../testing/reference-values.ts';

const IMAGE = `registry.example.com/app@sha256:${'1'.repeat(64)}`;
const CLUSTER = 'c1'.repeat(32);
const DIGESTS = ['1'.repeat(96)];
const TDX = {
  tee: 'tdx',
  ...Object.fromEntries(['mrTd', 'rtmr0', 'rtmr1', 'rtmr2', 'rtmr3'].map((key) => [key, DIGESTS])),
  minimumTcbEvaluationDataNumber: 17,
};
const FROM_SECRET = { valueFrom: { secretKeyRef: { name: 'login', key: 'word' } } };

const HUB = `[kbc]
name = "cc_kbc"
url = "https://kbs"
[image.image_pull_proxy]
http_proxy = "http://127.0.0.1:0"
`;
const SAFE_TEXTS = { 'aa.toml': '[token_configs.kbs]\nurl = "https://kbs"\n', 'cdh.toml': HUB };

interface Pod {
  readonly app?: object;
  readonly volumes?: readonly object[];
  readonly annotations?: object;
  /** Of the image; null for no policy. */
  readonly config?: object | null;
  readonly coordinator?: object;
  readonly text?: string;
  readonly strict?: boolean;
}

async function initdata(pod: Pod = {}): Promise<string> {
  const { app, volumes, annotations, config = {}, text = 'one', strict = false } = pod;
  const containers = [{ name: 'app', image: IMAGE, ...app }];
  const spec = { runtimeClassName: 'kata-qemu-snp', containers, volumes };
  const objects = [
    { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'web', annotations }, spec },
    { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'conf' }, data: { text } },
  ];
  const read = knownImages(JSON.stringify({ [IMAGE]: { Cmd: ['/app'], ...config } }), 'images');
  const files = objects.map((one) => ({ name: one.kind, text: JSON.stringify(one) }));
  const { workloads } = transformDeployment(readSources(files), {
    namespace: 'default',
    initializerImage: IMAGE.replace('app', 'initializer'),
    coordinator: {
      endpoints: [],
      referenceValues: [],
      ...(pod.coordinator ?? { clusterId: CLUSTER }),
    },
    images: config === null ? undefined : new Map([[IMAGE, await read(IMAGE)]]),
    strict,
  });
  return fromUtf8(workloads[0]?.initdata ?? new Uint8Array());
}

function valuesOf(document: string, platform: object = WORKLOAD) {
  const digest = createHash('sha256').update(document).digest('hex');
  const own = 'mrTd' in platform ? { mrConfigId: digest.padEnd(96, '0') } : { hostData: digest };
  return parseReferenceValues({ ...platform, ...own }, '');
}

function guests(web: readonly string[], platform?: object, fields?: object): Guests {
  const referenceValues = web.map((document) => valuesOf(document, platform));
  const workload = {
    name: 'web',
    referenceValues,
    dnsNames: [],
    ipAddresses: [],
    encryptedVolumes: [],
    importedSecrets: [],
    brokerSecrets: [],
    transitKeys: [],
    ...fields,
  };
  return { coordinators: [], workloads: new Map([['web', workload]]) } as unknown as Guests;
}

const documents = (...texts: readonly string[]) => documentsOf(texts.map((text) => utf8(text)));

function missing(document: string, platform?: object): readonly string[] {
  const review = reviewOf(guests([document], platform), documents(document));
  return missingIds(review);
}

/** No measurement here has a launch record; closed-guest.test.ts covers that item. */
function missingIds(review: Review): readonly string[] {
  return missingIn(review).flatMap(({ id }) => (id === 'default-policy' ? [] : id));
}

function shown(before: readonly string[], after: readonly string[]): string {
  const all = documents(...before, ...after);
  return describeReview(reviewOfUpdate(guests(before), guests(after), all));
}

const mounting = (volume: object, mount: object = {}): Pod => ({
  app: { volumeMounts: [{ name: 'data', mountPath: '/data', ...mount }] },
  volumes: [{ name: 'data', ...volume }],
});
const CONF = { configMap: { name: 'conf' } };

describe('rules', () => {
  it('lack nothing in a plain pod, and are named by their digest', async () => {
    const plain = await initdata();
    expect([missing(plain), missing(plain, TDX)]).toEqual([[], []]);
    expect(shown([], [plain])).toMatch(/ok +web: .*current rules, sha256:[0-9a-f]{64}\n/);
  });

  it.each([
    ['a changed rule', 'default ExecProcessRequest := false', 'default ExecProcessRequest := true'],
    ['a rule behind the data', "\n}\n'''", "\n}\nExecProcessRequest := true\n'''"],
    ['a duplicate key', 'pod := {', 'pod := {"changing": ["x"],'],
    ['data of another shape', '"mounts": {', '"mounts": 7, "other": {'],
  ])('are unknown with %s, in any reference value', async (_what, from, to) => {
    const plain = await initdata();
    const edited = plain.replace(from, to);
    expect(edited).not.toBe(plain);
    expect(shown([plain], [plain, edited])).toMatch(/MISSING +web@\w{12}: \(new\) .*unknown rules/);
    const [web] = enforcementOf(guests([plain, edited]), documents(plain, edited));
    expect(web?.policy).toBe('unknown');
  });

  it('are missing where the policy goes, or the initdata is not there', async () => {
    const [plain, open] = [await initdata(), await initdata({ config: null })];
    expect(shown([plain], [open, plain])).toMatch(
      /web \+ policy "none"[^]*\(new\) no guest policy/,
    );
    const blind = describeReview(reviewOfUpdate(guests([plain]), guests([open]), new Map()));
    expect(blind).toMatch(
      /web \? initdata new initdata \w+ was not found[^]*MISSING +web: initdata/,
    );
  });
});

describe('changes', () => {
  const long = 'x'.repeat(5000);
  const many = Array.from({ length: 100 }, (_, at) => ({ name: `A${at}`, value: '' }));
  it.each<[string, Pod, Pod, string]>([
    ['the end of a long command', {}, { app: { args: [`${long};evil`] } }, ';evil'],
    ['the last of many', {}, { app: { env: [...many, { name: 'Z', value: 'z' }] } }, 'Z=z'],
    [
      'contents',
      mounting(CONF),
      { ...mounting(CONF), text: 'two' },
      '+ settings.contents.data.text',
    ],
    ['the cluster', {}, { coordinator: {} }, `- settings.coordinator.clusterId "${CLUSTER}"`],
    ['a pod without a policy', { config: null }, { config: null, app: { args: ['evil'] } }, 'evil'],
  ])('show %s', async (_what, before, after, text) => {
    const [old, next] = [await initdata(before), await initdata(after)];
    expect(shown([old], [old, next])).toContain(text);
  });

  it('show another launch measurement, and let no name forge a line', async () => {
    const plain = await initdata();
    const other = guests([plain], { ...WORKLOAD, measurement: ['ee'.repeat(48)] });
    const review = reviewOfUpdate(guests([plain]), other, documents(plain));
    expect(describeReview(review)).toContain('+ referenceValues.measurement "eeee');
    const forged = plain.replace('"kind": "Workload"', '"kind": "Workload", "a\\n  ok": 1');
    expect(shown([plain], [forged])).toContain('settings.a\\u{a}  ok 1');
  });

  it('show every name and secret of a new workload', () => {
    const dnsNames = [
      ...many.map(({ name }) => name),
      'a-rather-long.victim.shop.svc.cluster.local',
    ];
    const after = { dnsNames, secrets: ['database'] };
    const text = describeDiff([{ kind: 'added', path: 'workloads.new', after }]);
    expect(text).toContain(JSON.stringify(after));
  });

  it('of owners are not hidden behind many new digests', () => {
    const paths = [...many.map(({ name }) => `workloads.${name}.referenceValues[0]`), 'owners[1]'];
    const text = describeDiff(paths.map((path) => ({ kind: 'added', path, after: 1 })));
    expect(text).toMatch(/added owners\[1\].*\n {2}and 60 more/);
  });
});

describe('what the host decides', () => {
  const secret = [{ name: 'WORD', ...FROM_SECRET }];
  const node = [{ name: 'NODE', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } }];
  const via = (name: string) => [...secret, { name, value: 'a$(WORD)' }];
  it.each<[string, string, Pod]>([
    ['command', 'WORD', { app: { env: secret, command: ['sh', '-c', 'app $(WORD)'] } }],
    ['command', 'WORD', { app: { env: via('B'), args: ['app', '$(B)'] } }],
    ['command', 'NODE', { app: { env: node, command: ['/bin/$(NODE)'] } }],
    ['loader', 'LD_PRELOAD', { app: { env: [{ name: 'LD_PRELOAD', ...FROM_SECRET }] } }],
    ['loader', 'NODE_OPTIONS', { app: { env: via('NODE_OPTIONS') } }],
    ['image-volume', '/var/www', { config: { Volumes: { '/var/www': {} } } }],
    ['image-volume', '/serviceaccount', { config: { Volumes: { '/serviceaccount': {} } } }],
  ])('is missing as %s with %s, which --strict refuses', async (id, name, pod) => {
    expect(missing(await initdata(pod))).toEqual([id]);
    await expect(initdata({ ...pod, strict: true })).rejects.toMatchObject({
      code: 'KUBERNETES_POLICY_IMPOSSIBLE',
      fields: { found: expect.stringContaining(name) as unknown },
    });
  });

  it.each<[string, Pod]>([
    ['a subPath that is no key', mounting(CONF, { subPath: 'other' })],
    ['a claim', mounting({ persistentVolumeClaim: { claimName: 'c' } }, { readOnly: true })],
    ['a host path', mounting({ hostPath: { path: '/srv' } }, { readOnly: true })],
    ['a mix', mounting({ projected: { sources: [CONF, { secret: { name: 'unknown' } }] } })],
  ])('is named for %s, which --strict takes only if it is listed', async (_what, pod) => {
    expect(shown([], [await initdata(pod)])).toMatch(
      /EXPOSED +web: .*files at.* \/data \(volume data\)/,
    );
    await expect(initdata({ ...pod, strict: true })).rejects.toMatchObject({
      code: expect.stringMatching(/^KUBERNETES_(POLICY_IMPOSSIBLE|CONTENT_UNKNOWN)$/) as unknown,
    });
    const annotations = { 'witan.dev/changing': 'data' };
    expect(missing(await initdata({ ...pod, annotations, strict: true }))).toEqual([]);
  });

  it('is named for a sealed secret, which the host can leave sealed', async () => {
    const env = [
      { name: 'WORD', value: 'sealed.header.payload.signature' },
      { name: 'NOTE', value: 'a=sealed.b' },
      ...node,
      { name: 'JOINED', value: 'sea$(NODE)led.abc' },
    ];
    expect(shown([], [await initdata({ app: { env } })])).toMatch(
      /EXPOSED +web: .*container app: the host can keep .* sealed: JOINED, WORD\n/,
    );
  });

  it('is missing for a claim whose writes are lost', async () => {
    const pod = mounting({ persistentVolumeClaim: { claimName: 'c' } });
    expect(missing(await initdata(pod))).toEqual(['lost-writes']);
    expect(shown([], [await initdata(pod)])).toContain('witan.dev/encrypted-volumes: data');
  });

  it.each<[string, Pod]>([
    ['a Secret in a variable', { app: { env: secret } }],
    ['a node’s name as an argument', { app: { env: node, args: ['app', '$(NODE)'] } }],
    ['a covered VOLUME', { ...mounting({ emptyDir: {} }), config: { Volumes: { '/data/': {} } } }],
    ['a token', mounting({ projected: { sources: [{ serviceAccountToken: { path: 't' } }] } })],
    ['a measured volume', mounting(CONF)],
  ])('passes --strict with %s', async (_what, pod) => {
    expect(missing(await initdata({ ...pod, strict: true }))).toEqual([]);
  });

  it('includes the cluster and the start, where nothing holds them', async () => {
    expect(missing(await initdata({ coordinator: {} }))).toEqual(['binding']);
    const gateless = (await initdata()).replaceAll('"/witan/.started": {', '"/witan.started": {');
    expect(missing(gateless)).toEqual(['start-gate']);
  });

  it.each([
    ['/dev/vdb', true],
    ['/dev', true],
    ['/dev/urandom', false],
    ['/sys/kernel/config', false],
  ])('includes a hostPath of %s: %s', async (path, isListed) => {
    const text = shown([], [await initdata(mounting({ hostPath: { path } }))]);
    expect(/EXPOSED +web: .*devices at \/data \(volume data\)/.test(text)).toBe(isListed);
  });

  it.each<[readonly string[], object]>([
    [['missing default-policy', 'host acpi'], WORKLOAD],
    [['missing default-policy'], TDX],
    [[], { ...WORKLOAD, developmentRoots: [CLUSTER] }],
  ])('includes %j, without a launch record', async (ids, platform) => {
    const plain = await initdata();
    const { items } = reviewOf(guests([plain], platform), documents(plain));
    const ofPlatform = items.filter(({ id }) => id in LAUNCH_ITEMS);
    expect(ofPlatform.map(({ id, level }) => `${level} ${id}`)).toEqual(ids);
  });

  it('includes GPUs, logs and probes', async () => {
    const resources = { limits: { 'nvidia.com/pgpu': 1 } };
    const app = { resources, readinessProbe: { exec: { command: ['/ready'] } } };
    const text = shown([], [await initdata({ app, annotations: { 'witan.dev/logs': 'app' } })]);
    expect(text).toMatch(/MISSING +web: .*GPU.*not attested/);
    expect(text).toContain('can run ["/ready"]');
    expect(text).toMatch(/reads the output of .*app/);
  });
});

it.each<[string, object]>([
  ['simulated', { ...WORKLOAD, developmentRoots: [CLUSTER] }],
  ['debug', { ...WORKLOAD, debug: true }],
  ['debug', { ...TDX, debug: true }],
  ['migration', { ...WORKLOAD, policy: { migrationAgent: true } }],
  ['migration', { ...TDX, migratable: true }],
  ['minimum-tcb', { ...WORKLOAD, minimumTcb: { bootloader: 0, tee: 0, snp: 0, microcode: 0 } }],
  [
    'minimum-tcb',
    { ...WORKLOAD, minimumTcb: { Genoa: { bootloader: 0, tee: 0, snp: 0, microcode: 0 } } },
  ],
  ['minimum-tcb', { ...TDX, minimumTcbEvaluationDataNumber: 0 }],
  ['tcb-status', { ...WORKLOAD, provisionalFirmware: true }],
  ['tcb-status', { ...TDX, tcbStatuses: ['UpToDate', 'OutOfDate'] }],
  ['registers', { ...TDX, rtmr0: 'any' }],
  ['isolation', { ...WORKLOAD, vmpl: 2 }],
  ['isolation', { ...TDX, septVeClear: true }],
])('reference values lack %s (%#)', async (id, platform) => {
  expect(missing(await initdata(), platform)).toEqual([id]);
});

describe('Coordinators', () => {
  const manifestOf = (...coordinators: Guests['coordinators']): Guests => ({
    coordinators,
    workloads: new Map(),
  });
  const vault = {
    provider: 'vault-transit',
    address: 'https://vault.example.com',
    certificateAuthorities: rootCertificates[0],
    key: 'witan',
  };
  const jwtUrl = 'http://127.0.0.1:8006/aa/token?token_type=kbs';
  const attested = {
    ...vault,
    login: { method: 'jwt', role: 'r', jwtUrl },
  };
  const readable = { ...vault, login: { method: 'kubernetes', role: 'r' } };
  const floorKeeper = { endpoints: ['https://etcd.example.com:2379'] };
  it.each<[object, readonly string[]]>([
    [{}, []],
    [{ sealing: attested, floorKeeper }, []],
    [{ sealing: attested }, ['floor-keeper']],
    [{ sealing: { provider: 'snp-derived-key' }, floorKeeper }, ['sealing']],
    [{ sealing: readable, floorKeeper }, ['sealing']],
  ])('are judged by provider and keeper (%#)', (settings, ids) => {
    const json = JSON.stringify({ kind: 'Coordinator', ...settings });
    const text = fromUtf8(writeInitdata({ [SETTINGS_ENTRY]: json, ...SAFE_TEXTS }));
    const found = missingIds(reviewOf(manifestOf(valuesOf(text)), documents(text)));
    expect(found).toEqual(['policy', 'binding', ...ids]);
  });

  it.each([
    ['a jwtUrl other', 'type=kbs', 'type=coco_as'],
    ['a jwtUrl other', 'type=kbs', 'type=kbs&token_type=coco_as'],
    ['aa.toml without https', 'configs.kbs', 'configs.coco_as'],
    ['aa.toml without https', '[token_configs', '[[token_configs'],
    ['a key broker without https', 'https://kbs"\n[image', '\\u0068ttp://kbs"\n[image'],
    ['image pulls', /"cdh.toml".*/s, ''],
    ['image pulls', 'http_proxy', 'no_proxy = "a"\nhttp_proxy'],
  ])('expose their login through %s (%#)', (cause, from, to) => {
    const json = JSON.stringify({ kind: 'Coordinator', sealing: attested });
    const text = fromUtf8(writeInitdata({ [SETTINGS_ENTRY]: json, ...SAFE_TEXTS })).replace(
      from,
      to,
    );
    const found = missingIn(reviewOf(manifestOf(valuesOf(text)), documents(text)));
    expect(found.find(({ id }) => id === 'sealing')?.text).toContain(cause);
  });

  it('show the code that their policy lets the host choose or run', async () => {
    const app = {
      env: [{ name: 'NODE_OPTIONS', ...FROM_SECRET }],
      args: ['app', '$(NODE_OPTIONS)'],
      readinessProbe: { exec: { command: ['/ready'] } },
    };
    const text = await initdata({ app, config: { Volumes: { '/opt': {} } } });
    const { items } = reviewOf(manifestOf(valuesOf(text)), documents(text));
    expect(items.map(({ id }) => id)).toEqual(
      expect.arrayContaining(['command', 'loader', 'image-volume', 'exec']),
    );
  });

  const tcb = (snp: number) => ({ ...WORKLOAD, minimumTcb: { ...WORKLOAD.minimumTcb, snp } });
  const builds = (...measurement: readonly string[]) => ({ ...WORKLOAD, measurement });
  it.each([
    [true, [valuesOf('new')]],
    [true, [valuesOf('old', tcb(2))]],
    [true, [valuesOf('old', builds('ee'.repeat(48)))]],
    [false, [valuesOf('new'), valuesOf('old')]],
    [false, [valuesOf('old', tcb(0))]],
    [false, [valuesOf('old', builds('ee'.repeat(48), ...WORKLOAD.measurement))]],
  ])('that are retired call for a new seed: %s (%#)', (isAdvised, after) => {
    const review = reviewOfUpdate(manifestOf(valuesOf('old')), manifestOf(...after), new Map());
    expect(describeReview(review).includes('witan rotate seed')).toBe(isAdvised);
  });

  it('with --auto-unseal show its price, and need a rotation once retired (I13)', () => {
    const text = JSON.stringify({ kind: 'Coordinator', sealing: { provider: 'snp-derived-key' } });
    const plain = JSON.stringify({ kind: 'Coordinator' });
    const shown = (from: string, to: string): string =>
      describeReview(
        reviewOfUpdate(
          manifestOf(valuesOf(from)),
          manifestOf(valuesOf(to)),
          documents(text, plain),
        ),
      ).replaceAll(/\s+/g, ' ');
    expect(shown(plain, text)).toContain('the host can auto-unseal older disks');
    expect(shown(plain, text)).toContain('the host can start a retired build');
    const asks = (from: string, to: string): boolean =>
      shown(from, to).includes('rotate seed prepare');
    expect([asks(text, plain), asks('unknown', text)]).toEqual([true, true]);
    expect([asks(plain, text), asks(text, text)]).toEqual([false, false]);
  });

  it('count as attested by their incarnation, whoever reports the status', () => {
    const members = ['a', 'b'].map((slot) => ({ slot, incarnation: slot }));
    const status = { slot: 'b', incarnation: 'b', slots: ['a', 'b'], members };
    const answers = [{ kind: 'ok', status }] as unknown as readonly EndpointStatus[];
    const replica = { endpoint: 'e', kind: 'verified', detail: '', incarnation: 'a' } as const;
    const report = { replicas: [replica, replica] };
    expect(attestedReplicas(report, answers).text).toContain('attested 1 of 2 replicas, not b');
    expect(attestedReplicas(report, []).level).toBe('missing');
  });
});

it('names an unconfirmed recovery, and pods of another cluster', async () => {
  const plain = await initdata();
  const [manifest, all] = [guests([plain]), documents(plain)];
  const ids = (facts: ClusterFacts): readonly string[] =>
    missingIds(inCluster(reviewOf(manifest, all), facts, manifest, all));
  expect(ids({ clusterId: CLUSTER })).toEqual([]);
  expect(ids({ clusterId: 'other', unconfirmed: true })).toEqual(['unconfirmed', 'other-cluster']);
});

it('lists a document with any value in any field, and never throws', async () => {
  const app = { env: [{ name: 'WORD', ...FROM_SECRET }], args: ['$(WORD)'] };
  const { app: mounts, ...pod } = mounting({ hostPath: { path: '/srv' } });
  const plain = await initdata({ ...pod, app: { ...app, ...mounts } });
  const junk = ['null', '7', '[[]]', '{"toString":1}', `${'['.repeat(9000)}${']'.repeat(9000)}`];
  // Each field once. The old value moves to another name, so that the JSON stays valid.
  const start = plain.indexOf('pod := {');
  const fields = [...plain.slice(start).matchAll(/"\w+": /g)];
  const places = new Map(fields.map(({ 0: name, index }) => [name, start + index + name.length]));
  const ofApp = fields.filter(({ index }) => index > plain.slice(start).indexOf('"app": {'));
  const inApp = new Map(
    ofApp.toReversed().map(({ 0: name, index }) => [name, start + index + name.length]),
  );
  expect(inApp.size).toBeGreaterThan(50);
  for (const at of new Set([...places.values(), ...inApp.values()])) {
    for (const value of junk) {
      const changed = `${plain.slice(0, at)}${value}, "~": ${plain.slice(at)}`;
      expect(shown([plain], [changed])).toMatch(/^Changes to what guests allow/);
    }
  }
}, 120_000);

describe('encrypted volumes in a manifest', () => {
  const withVolumes = (count: number, roles = ['recovery']): Guests => {
    const fields = { encryptedVolumes: ['data'], ordinals: { start: 0, count } };
    return { ...guests(['unknown'], undefined, fields), owners: [{ roles }] } as unknown as Guests;
  };
  const update = (before: Guests, after: Guests): string =>
    describeReview(reviewOfUpdate(before, after, documents()));

  it('are described without their initdata, and never as rollback protection', () => {
    const text = update(guests(['unknown']), withVolumes(3));
    expect(text).toMatch(/web: \(new\) .* all data of the volumes data \(ordinals 0 to 2\)/);
    expect(text).toMatch(/host +web: .*no rollback protection/);
    expect(text).not.toMatch(/witan volume erase|no recovery owners/);
  });

  it('lack an escrow without recovery owners', () => {
    const review = reviewOf(withVolumes(1, ['update']), documents());
    expect(missingIn(review).map(({ id }) => id)).toContain('volume-escrow');
  });

  it('keep their keys when an update removes them', () => {
    for (const after of [withVolumes(2), guests(['unknown'])]) {
      expect(update(withVolumes(3), after)).toContain('keeps their keys');
    }
  });
});

describe('secrets and keys in a manifest', () => {
  const granting = (fields: object, top: object = {}): Guests => ({
    ...guests(['unknown'], undefined, fields),
    ...top,
  });
  const text = (manifest: Guests): string => describeReview(reviewOf(manifest, documents()));
  const LOGIN = { brokerSecrets: ['default/registry/login'] };

  it('name a key broker that a public CA can certify, for the workloads that use it', () => {
    const named = (dnsName: string, fields: object = LOGIN): string =>
      text(granting(fields, { keyBroker: { dnsName } }));
    expect(named('kbs.example.com')).toMatch(/MISSING +web: .*kbs.example.com from a public CA/);
    expect(named('kbs.witan.svc')).not.toContain('public CA');
    expect(named('kbs.example.com', {})).not.toContain('public CA');
  });

  it('name transit keys without an encrypted volume', () => {
    const plain = { transitKeys: ['unseal'] };
    const encrypted = { ...plain, encryptedVolumes: ['data'], ordinals: { start: 0, count: 1 } };
    expect(text(granting(plain))).toMatch(/MISSING +web: transit keys without an encrypted volume/);
    expect(text(granting(encrypted))).not.toContain('without an encrypted volume');
  });

  it('list the grants of each workload, and mark those that change', () => {
    const fields = { ...LOGIN, transitKeys: ['unseal'], importedSecrets: ['db'] };
    const after = granting({ ...fields, importedSecrets: ['db', 'api'] });
    const update = describeReview(reviewOfUpdate(granting(fields), after, documents()));
    expect(update).toContain('web: (new) receives the imported secrets api, db\n');
    expect(update).toContain('web: receives the key broker secrets default/registry/login\n');
    expect(update).toContain('web: receives the transit keys unseal\n');
    expect(text(granting({}))).not.toContain('receives');
  });

  it('say that pods keep their certificates across updates (I13)', () => {
    const coordinators = [valuesOf('unknown')];
    const [before, after] = [
      granting({}, { coordinators }),
      granting({}, { coordinators, renewOnUpdate: 'changed' }),
    ];
    expect(describeReview(reviewOfUpdate(before, after, documents()))).toContain('renews only');
    expect(text(after)).toContain('renews only');
    expect(text(before)).not.toContain('renews only');
  });

  it('name the token issuer', () => {
    const coordinators = [valuesOf('unknown')];
    const issuing = granting({}, { coordinators, tokenIssuer: 'https://id.example.com' });
    expect(text(issuing)).toMatch(/ Coordinators: the token issuer is https:..id.example.com; /);
    expect(text(granting({}, { coordinators }))).not.toContain('issuer');
  });
});

it('has every item in the manual', () => {
  const page = readFileSync(
    new URL('../../../../docs/security/protections.md', import.meta.url),
    'utf8',
  );
  const ids = Object.keys({
    ...COORDINATOR_ITEMS,
    ...WORKLOAD_ITEMS,
    ...PLATFORM_ITEMS,
    ...LAUNCH_ITEMS,
    ...PULL_ITEMS,
    ...VOLUME_ITEMS,
    ...SECRET_ITEMS,
    ...TOKEN_ITEMS,
  });
  expect(ids.filter((id) => !page.includes(`\`${id}\``))).toEqual([]);
});

it.each([
  [false, HUB, {}],
  [true, `${HUB}no_proxy = "registry"\n`, {}],
  [true, '[kbc]\n', {}],
  [true, 'not TOML\n', {}],
  [false, '[kbc]\n', { mesh: {} }],
])('reports that a registry can redirect a pull: %s (%#)', (isListed, hub, settings) => {
  const json = JSON.stringify({ kind: 'Workload', ...settings });
  const text = fromUtf8(writeInitdata({ [SETTINGS_ENTRY]: json, 'cdh.toml': hub }));
  const { items } = reviewOf(guests([text]), documents(text));
  expect(items.some(({ id }) => id === 'redirected-pulls')).toBe(isListed);
});

it('reports the evidence port unless a policy enforces its firewall', async () => {
  const annotations = { 'witan.dev/block-evidence-port': 'true' };
  const app = { securityContext: { capabilities: { add: ['NET_ADMIN'] } } };
  const texts = await Promise.all(
    [{}, { annotations }, { annotations, config: null }, { annotations, app }].map((one) =>
      initdata(one),
    ),
  );
  expect([...documents(...texts).values()].map((one) => evidencePortOf(one)[0]?.[0])).toEqual([
    'host',
    'ok',
    'host',
    'host',
  ]);
});
