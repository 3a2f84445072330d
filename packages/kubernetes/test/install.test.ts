/** What `witan install` writes for Kubernetes, and that deploy/ says the same. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gunzipSync } from 'node:zlib';
import { readInitdata } from '@witan/manifest';
import { skipUnless } from '@witan/testkit/needs';
import { describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import {
  deployFiles,
  helmChart,
  hostDataOf,
  installation,
  SERVICE_ACCOUNT_TOKEN,
  type InstallSettings,
} from '../src/index.ts';
import { needsSchema, schemaProblems } from './support/schema.ts';

const KUBECTL = 'kubectl';
const DEPLOY = fileURLToPath(new URL('../../../deploy', import.meta.url));
const INITDATA = 'io.katacontainers.config.hypervisor.cc_init_data';
const IMAGE = `localhost/witan/coordinator@sha256:${'12'.repeat(32)}`;

const SETTINGS: InstallSettings = {
  name: 'witan',
  namespace: 'shop',
  replicas: 5,
  tee: 'simulated',
  image: IMAGE,
  storage: '3Gi',
  storageClass: 'fast',
  kubernetesMinor: 30,
  developmentRoots: ['ab'.repeat(32)],
  peers: [{ tee: 'snp', hostData: '01'.repeat(32) }],
  sealing: undefined,
  simulatedFiles: { 'root.pem': "line one\nit's line two\n", 'on.json': 'on' },
};
const PLACEMENT = {
  nodeSelector: { tee: 'true' },
  tolerations: [{ key: 'tee', operator: 'Exists' }],
  imagePullSecrets: [{ name: 'registry' }],
} as const;
const REAL = { developmentRoots: [], simulatedFiles: {} };

interface Container {
  readonly env: readonly { readonly name: string; readonly value?: string }[];
  readonly readinessProbe?: object;
  readonly securityContext: object;
}

interface Parsed {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace?: string };
  readonly spec: {
    readonly publishNotReadyAddresses?: boolean;
    readonly podManagementPolicy?: string;
    readonly replicas?: number;
    readonly template: {
      readonly metadata: { readonly annotations: Readonly<Record<string, string>> };
      readonly spec: {
        readonly terminationGracePeriodSeconds: number;
        readonly securityContext: object;
        readonly volumes: readonly object[];
        readonly containers: readonly [Container];
      };
    };
  };
}

/** Older versions have a kustomize without components. */
function knowsComponents(): boolean {
  const argv = ['version', '--client', '--output', 'json'];
  const { status, stdout } = spawnSync(KUBECTL, argv, { encoding: 'utf8' });
  if (status !== 0) return false;
  const { clientVersion } = JSON.parse(stdout) as { readonly clientVersion: { minor: string } };
  return Number.parseInt(clientVersion.minor, 10) >= 21;
}

/** As kubectl reads it. */
function objectsIn(yaml: string): readonly Parsed[] {
  return parseAllDocuments(yaml, { version: '1.1' }).map((document) => document.toJS() as Parsed);
}

function statefulSetIn(yaml: string): Parsed {
  const found = objectsIn(yaml).find(({ kind }) => kind === 'StatefulSet');
  if (found === undefined) throw new Error('no StatefulSet');
  return found;
}

function byKey(yaml: string): object {
  const objects = objectsIn(yaml);
  return Object.fromEntries(objects.map((one) => [`${one.kind} ${one.metadata.name}`, one]));
}

/** Runs a tool on a temporary directory with these files. */
function render(files: Readonly<Record<string, string>>, tool: (path: string) => string): string {
  const directory = mkdtempSync(join(tmpdir(), 'witan-render-'));
  try {
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(directory, path)), { recursive: true });
      writeFileSync(join(directory, path), text);
    }
    return tool(directory);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

const needsHelm = skipUnless(spawnSync('helm', ['version']).status === 0, 'helm is not installed');

const CASES: readonly (readonly [string, InstallSettings])[] = [
  ['simulated', SETTINGS],
  ['snp', { ...SETTINGS, ...REAL, tee: 'snp' }],
  ['tdx', { ...SETTINGS, ...REAL, tee: 'tdx', storageClass: undefined }],
  ['simulated', { ...SETTINGS, credentialFile: SERVICE_ACCOUNT_TOKEN }],
  ['snp', { ...SETTINGS, ...REAL, tee: 'snp', credentialFile: '/run/witan/token' }],
  ['snp', { ...SETTINGS, ...REAL, tee: 'snp', sealing: { provider: 'snp-derived-key' } }],
  [
    'snp',
    {
      ...SETTINGS,
      ...REAL,
      tee: 'snp',
      keyBroker: true,
      firstOwners: { keys: [], threshold: 1 },
      network: { proxy: 'http://proxy:3128', endorsementsOffline: true },
    },
  ],
  ['tdx', { ...SETTINGS, ...REAL, tee: 'tdx', allowOldTdxKernel: true, placement: PLACEMENT }],
  ['az-snp', { ...SETTINGS, ...REAL, tee: 'az-snp', backups: { image: IMAGE, coordinators: [] } }],
];

describe.each(CASES)('an installation on %s', (tee, settings) => {
  const { yaml, hostData } = installation(settings);
  const { spec } = statefulSetIn(yaml);

  it('is the same for the same input, and pods carry what is measured', () => {
    expect(installation(settings).yaml).toBe(yaml);
    const packed = spec.template.metadata.annotations[INITDATA] ?? '';
    const initdata = new Uint8Array(gunzipSync(Buffer.from(packed, 'base64')));
    expect(hostDataOf(initdata)).toBe(hostData);
    const texts = readInitdata(initdata);
    expect(JSON.parse(texts.get('witan.json') ?? '')).toEqual({
      apiVersion: 'witan.dev/v1',
      kind: 'Coordinator',
      slots: ['witan-0', 'witan-1', 'witan-2', 'witan-3', 'witan-4'],
      peers: settings.peers,
      sealing: settings.sealing,
      firstOwners: settings.firstOwners,
      ...(tee === 'simulated' ? { developmentRoots: settings.developmentRoots } : {}),
    });
    expect(texts.get('policy.json')).toContain(IMAGE);
  });

  it('allows an old TDX kernel, in pod and policy, only where the owner does (I13)', () => {
    const { env } = spec.template.spec.containers[0];
    const isAllowed = settings.allowOldTdxKernel === true;
    expect(env.some(({ name }) => name === 'WITAN_ALLOW_OLD_TDX_KERNEL')).toBe(isAllowed);
    const initdata = gunzipSync(Buffer.from(/H4sI[\w+/=]+/.exec(yaml)?.[0] ?? '', 'base64'));
    const policy = readInitdata(initdata).get('policy.rego') ?? '';
    expect(policy.includes('WITAN_ALLOW_OLD_TDX_KERNEL')).toBe(isAllowed);
  });

  it('lets the host name a backup only where uploads need a signature', () => {
    expect(yaml.includes('name: witan-restore')).toBe(settings.firstOwners !== undefined);
  });

  it('keeps a majority while pods are replaced', () => {
    expect(spec.podManagementPolicy).toBe('Parallel');
    const { containers, terminationGracePeriodSeconds } = spec.template.spec;
    expect(containers[0].readinessProbe).toMatchObject({ httpGet: { path: '/readyz' } });
    const wait = containers[0].env.find(({ name }) => name === 'WITAN_STOP_WAIT')?.value;
    expect(Number(wait)).toBeGreaterThan(0);
    expect(terminationGracePeriodSeconds).toBeGreaterThan(Number(wait));
    const services = objectsIn(yaml).filter(({ kind }) => kind === 'Service');
    const unready = services.map(({ metadata, spec: { publishNotReadyAddresses } }) => [
      metadata.name,
      publishNotReadyAddresses === true,
    ]);
    expect(Object.fromEntries(unready)).toEqual({
      witan: false,
      ...(settings.keyBroker === true && { 'witan-key-broker': false }),
      'witan-peers': true,
      'witan-all': true,
    });
  });

  it('becomes what kustomize makes of its files', ({ skip }) => {
    skip(!knowsComponents(), 'no kubectl of version 1.21 or newer is here');
    const made = render(installation(settings).files, (directory) =>
      execFileSync(KUBECTL, ['kustomize', join(directory, 'overlays', tee)], { encoding: 'utf8' }),
    );
    expect(byKey(made)).toEqual(byKey(yaml));
  });

  it('equals the output of helm template for its chart', needsHelm, () => {
    const made = render(helmChart(settings, '1.2.3'), (directory) =>
      execFileSync('helm', ['template', directory, '--namespace', 'shop'], { encoding: 'utf8' }),
    );
    const plain = tee === 'simulated' ? made.replace(/^ +annotations:\n +helm.sh.*\n/m, '') : made;
    expect(byKey(plain)).toEqual(byKey(yaml));
  });

  it('has no field that Kubernetes does not know', needsSchema, () => {
    expect(schemaProblems(objectsIn(yaml))).toEqual([]);
  });
});

describe('the chart, over running Coordinators (I14)', needsHelm, () => {
  const MOVED = '--set=nodeSelector.zone=b';

  /** `helm template` finds no objects, so a file takes the place of the lookup. */
  function errorsOf(running: InstallSettings, partition: number, ...flags: string[]): string {
    const { spec } = statefulSetIn(installation(running).yaml);
    const updateStrategy = { rollingUpdate: { partition } };
    const live = { spec: { ...spec, updateStrategy }, status: { readyReplicas: 5 } };
    const [chart, path] = [helmChart(SETTINGS, '1.2.3'), 'templates/stateful-set.yaml'];
    const lookup = 'lookup "apps/v1" "StatefulSet" "shop" "witan"';
    const template = chart[path]?.replace(lookup, '.Files.Get "live" | fromJson') ?? '';
    return render({ ...chart, [path]: template, live: JSON.stringify(live) }, (directory) => {
      const argv = ['template', directory, '--namespace=shop', '--kube-version=1.37.3', ...flags];
      return spawnSync('helm', argv, { encoding: 'utf8' }).stderr;
    });
  }

  it('refuses a new pod template that could delete several of them', () => {
    expect(errorsOf(SETTINGS, 0, MOVED)).toContain('witan upgrade --helm');
    expect(errorsOf({ ...SETTINGS, replicas: 3 }, 1)).toContain('witan upgrade --helm');
  });

  it('accepts the same template, held pods and earlier versions of Kubernetes', () => {
    expect(errorsOf(SETTINGS, 0)).toBe('');
    expect(errorsOf({ ...SETTINGS, replicas: 3 }, 3, MOVED)).toBe('');
    expect(errorsOf(SETTINGS, 0, MOVED, '--kube-version=1.36.0')).toBe('');
  });
});

it('mistakes in objects are found', needsSchema, () => {
  const { yaml } = installation(SETTINGS);
  const planted = (before: string, after: string): readonly string[] => {
    expect(yaml).toContain(before);
    return schemaProblems(objectsIn(yaml.replace(before, after)));
  };
  expect(planted('readinessProbe', 'readynessProbe')).toEqual([
    'StatefulSet.spec.template.spec.containers[0].readynessProbe: unknown',
  ]);
  expect(planted('replicas: 5', "replicas: '5'")).toHaveLength(1);
  expect(planted('handler: runc', 'description: x')).toHaveLength(2);
  expect(planted('policy/v1', 'policy/v1beta1')).toHaveLength(1);
});

it('pods on simulated hardware meet the Pod Security Standard "restricted"', () => {
  const { securityContext, containers, volumes } = statefulSetIn(installation(SETTINGS).yaml).spec
    .template.spec;
  expect(securityContext).toMatchObject({
    runAsNonRoot: true,
    seccompProfile: { type: 'RuntimeDefault' },
  });
  expect(containers[0].securityContext).toMatchObject({
    allowPrivilegeEscalation: false,
    capabilities: { drop: ['ALL'] },
  });
  const kinds = volumes.flatMap((volume) => Object.keys(volume).filter((key) => key !== 'name'));
  expect(kinds).toEqual(['downwardAPI', 'secret']);
});

it('clusters before 1.21 get the budget that they know', () => {
  const versionFor = (kubernetesMinor: number): string | undefined =>
    objectsIn(installation({ ...SETTINGS, kubernetesMinor }).yaml).find(
      ({ kind }) => kind === 'PodDisruptionBudget',
    )?.apiVersion;
  expect(versionFor(20)).toBe('policy/v1beta1');
  expect(versionFor(21)).toBe('policy/v1');
});

it.each([
  ['a tag', 'localhost/witan/coordinator:dev'],
  ['a placeholder', `localhost/witan/coordinator@sha256:${'0'.repeat(64)}`],
])('an image by %s is refused', (_what, image) => {
  expect(() => installation({ ...SETTINGS, image })).toThrow(
    expect.objectContaining({ code: 'KUBERNETES_IMAGE_NOT_PINNED' }) as Error,
  );
});

it('deploy/ is what install writes; npm run generate brings it up to date', () => {
  const expected = deployFiles();
  const found = Object.keys(expected).map((path) => [
    path,
    readFileSync(join(DEPLOY, path), 'utf8'),
  ]);
  expect(Object.fromEntries(found)).toEqual(expected);
});
