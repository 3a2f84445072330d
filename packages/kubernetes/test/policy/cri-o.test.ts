/** The rules for CRI-O, on recorded requests that are changed according to its source. */
import { describe, expect, it } from 'vitest';
import type { PodPolicy } from '../../src/policy/document.ts';
import { answersOf } from '../../src/policy/explain.ts';
import { openInBoth } from '../../testing/both-engines.ts';
import { copiedFile, CREATE, fromCriO, pullWith } from '../support/cri-o.ts';
import type { Annotations, Creation, Mount } from '../support/cri-o.ts';
import { readRecording, type Recorded } from '../support/recordings.ts';

type Change = (request: Creation) => unknown;

const CRI_O = { containerRuntime: 'cri-o' } as const;
const TYPE = {
  containerd: 'io.kubernetes.cri.container-type',
  'cri-o': 'io.kubernetes.cri-o.ContainerType',
};
const NAME = {
  containerd: 'io.kubernetes.cri.container-name',
  'cri-o': 'io.kubernetes.container.name',
};
const containerd = await readRecording('go/coordinator.jsonl');
const { policy } = await readRecording('go/coordinator.jsonl', CRI_O);
const PODS = { containerd, 'cri-o': { policy, life: fromCriO(containerd.life) } };

const annotated =
  (more: Annotations): Change =>
  ({ OCI }) =>
    Object.assign(OCI.Annotations, more);
const mountAt = ({ OCI }: Creation, path: string): Mount => {
  const found = OCI.Mounts.find(({ destination }) => destination === path);
  if (found === undefined) throw new Error(`no mount at ${path}`);
  return found;
};

/** Why the creation with this index is refused, after the requests before it. */
function refusals(
  pod: { readonly policy: PodPolicy; readonly life: readonly Recorded[] },
  change: Change = () => undefined,
  index = 1,
): readonly string[] {
  const engine = openInBoth(pod.policy);
  const creation = pod.life.filter(({ kind }) => kind === CREATE)[index];
  if (creation === undefined) throw new Error('too few containers');
  for (const { kind, request } of pod.life.slice(0, pod.life.indexOf(creation)))
    engine.allows(kind, request);
  const request = structuredClone(creation.request);
  change(request as Creation);
  return engine.refusedBy(CREATE, request);
}

describe.each([
  ['containerd', 'cri-o'],
  ['cri-o', 'containerd'],
] as const)('a policy for %s', { timeout: 120_000 }, (own, other) => {
  const pod = PODS[own];

  it.each([0, 1])(`accepts its container %i, and not that of ${other} (I13)`, (index) => {
    expect(refusals(pod, undefined, index)).toEqual([]);
    const foreign = { ...pod, life: PODS[other].life };
    expect(refusals(foreign, undefined, index)).toEqual(
      expect.arrayContaining(['declaration', 'annotations']),
    );
  });

  it.each([
    [0, 'sandbox'],
    [0, 'container'],
    [1, 'sandbox'],
    [1, 'container'],
  ])(`refuses container %i with the type %s of ${other}`, (index, type) => {
    const mixed = { [TYPE[other]]: type };
    expect(refusals(pod, annotated(mixed), index)).toEqual(['annotations']);
    expect(refusals(pod, (one) => pullWith(one, mixed), index)).toEqual(['kind of container']);
  });

  it(`refuses the name of ${other}, and a sandbox in disguise`, () => {
    expect(refusals(pod, annotated({ [NAME[other]]: 'SANDBOX' }))).toEqual(['annotations']);
    const sandbox = { [TYPE[own]]: 'sandbox' };
    expect(refusals(pod, (one) => pullWith(one, sandbox))).toEqual(['kind of container']);
    const disguised = annotated({ [TYPE[own]]: 'container', [NAME[own]]: 'SANDBOX' });
    expect(refusals(pod, disguised, 0)).toEqual(['kind of container']);
  });

  it(`refuses the mount options of ${other}`, () => {
    const theirs = PODS[other].life.filter(({ kind }) => kind === CREATE)[1]?.request as Creation;
    for (const path of ['/etc/hosts', '/etc/hostname', '/etc/resolv.conf']) {
      const { options } = mountAt(theirs, path);
      expect(refusals(pod, (one) => (mountAt(one, path).options = options))).toEqual(['mounts']);
    }
  });

  it('refuses image options with a second member', () => {
    const twice: Change = ({ storages }) => {
      for (const one of storages)
        one.driver_options = one.driver_options.map((text) => text.replace('{', '{"metadata":{},'));
    };
    expect(refusals(pod, twice)).toEqual(['image']);
  });
});

describe('a policy for containerd', { timeout: 120_000 }, () => {
  it.each<[string, Change]>([
    ['annotations', annotated({ 'io.katacontainers.config.hypervisor.cc_init_data': 'H4sI' })],
    ['hidden paths', ({ OCI }) => OCI.Linux.MaskedPaths.push('/sys/fs/selinux')],
    ['environment', ({ OCI }) => OCI.Process.Env.push('TERM=xterm')],
    ['image', (one) => pullWith(one, { 'io.kubernetes.cri.sandbox-name': '{}' })],
    [
      'mounts',
      (one) => one.OCI.Mounts.splice(7, 0, copiedFile(one, '/run/.containerenv', ['bind', 'ro'])),
    ],
  ])('refuses the %s of CRI-O', (condition, change) => {
    expect(refusals(containerd, change)).toEqual([condition]);
  });
});

describe('a policy for CRI-O', { timeout: 120_000 }, () => {
  const pod = PODS['cri-o'];

  it.each(['coordinator', 'hidden-output', 'meshed-orders', 'shop-orders', 'talk-server'])(
    'gives the recorded answers for the whole life of %s',
    async (name) => {
      const recording = await readRecording(`go/${name}.jsonl`, CRI_O);
      const [engine, life] = [openInBoth(recording.policy), fromCriO(recording.life)];
      const answers = life.map(({ kind, request }) => [kind, engine.allows(kind, request)]);
      expect(answers).toEqual(life.map(({ kind, allowed }) => [kind, allowed]));
    },
  );

  it('accepts a peer pod', () => {
    const life = structuredClone(pod.life);
    for (const { request } of life.filter(({ kind }) => kind === CREATE))
      (request as Creation).OCI.Linux.Namespaces.push({
        Type: 'network',
        Path: '/run/netns/podns',
      });
    expect(refusals({ policy: { ...policy, peerPod: true }, life })).toEqual([]);
  });

  it('accepts the sandbox with the initdata inside an annotation of JSON', () => {
    const json = JSON.stringify({ initdata: 'H4sI'.repeat(20_000) });
    const large: Change = (one) => pullWith(one, { 'io.kubernetes.cri-o.Annotations': json });
    expect(refusals(pod, large, 0)).toEqual([]);
  });

  it('explains a single request', () => {
    const creations = pod.life.filter(({ kind }) => kind === CREATE);
    expect(answersOf(policy, creations.slice(1, 2))).toMatchObject([{ allowed: true }]);
  });

  it.each([
    'cdi.k8s.io/peer-pods',
    'io.confidentialcontainers.org.cloud_volumes',
    'io.katacontainers.config.agent.policy',
    'io.kubernetes.container.terminationMessagePath',
  ])('refuses a foreign value of %s', (key) => {
    expect(refusals(pod, annotated({ [key]: 'x' }))).toEqual(['annotations']);
  });

  it.each(['/etc/passwd', '/etc/group', '/run/secrets'])("refuses the host's %s", (path) => {
    const options = ['rw', 'bind', 'nodev', 'nosuid', 'noexec'];
    const added: Change = (one) => one.OCI.Mounts.splice(7, 0, copiedFile(one, path, options));
    expect(refusals(pod, added)).toEqual(['mounts']);
  });

  it("refuses CRI-O's own file after a volume, and a volume that is made writable", () => {
    const last: Change = (one) => {
      const marker = mountAt(one, '/run/.containerenv');
      one.OCI.Mounts = [...one.OCI.Mounts.filter((mount) => mount !== marker), marker];
    };
    expect(refusals(pod, last)).toEqual(['mounts']);
    const writable: Change = (one) => mountAt(one, '/run/witan-initdata').options.push('rw');
    expect(refusals(pod, writable)).toEqual(['mounts']);
  });

  it('lets a volume hide /run/.containerenv, and no other file', () => {
    const withVolume = (path: string): readonly string[] => {
      const changed = structuredClone(policy);
      const volume = { copied: path.slice(1), options: ['rbind rprivate rw'] };
      Object.assign(changed.containers['coordinator']?.mounts ?? {}, { [path]: volume });
      return refusals({ ...pod, policy: changed }, (one) => {
        const at = one.OCI.Mounts.indexOf(mountAt(one, '/run/.containerenv')) + 1;
        one.OCI.Mounts.splice(at, 0, copiedFile(one, path, ['rbind', 'rprivate', 'rw', 'bind']));
      });
    };
    expect(withVolume('/run')).toEqual([]);
    expect(withVolume('/etc')).toEqual(['mounts']);
  });

  it("refuses CRI-O's default PATH in place of the image's, and containerd's capabilities", () => {
    expect(refusals(pod, ({ OCI }) => OCI.Process.Env.reverse())).toEqual(['environment']);
    const raw: Change = ({ OCI }) => OCI.Process.Capabilities['Bounding']?.push('CAP_NET_RAW');
    expect(refusals(pod, raw, 0)).toEqual(['capabilities']);
  });
});
