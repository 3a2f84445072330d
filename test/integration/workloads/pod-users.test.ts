/**
 * Every combination of a pod's users against what the initializer writes, with real user ids: the
 * deployment as `witan generate` makes it, processes with the users and groups that Kubernetes
 * would give the containers, and a volume with the owner and mode of a Kata pod's memory.
 */
import { spawnSync } from 'node:child_process';
import { chmodSync, chownSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, describe, expect, it } from 'vitest';
import { readSources, transformDeployment } from '@witan/kubernetes';
import { skipUnless } from '@witan/testkit/needs';

interface Context {
  readonly runAsUser?: number;
  readonly runAsGroup?: number;
  readonly runAsNonRoot?: boolean;
  readonly fsGroup?: number;
  readonly supplementalGroups?: readonly number[];
}

interface Container {
  readonly name: string;
  readonly env?: readonly { readonly name: string; readonly value: string }[];
  readonly securityContext?: Context;
}

interface Spec {
  readonly securityContext?: Context;
  readonly initContainers: readonly Container[];
  readonly containers: readonly Container[];
}

/** What a process of a container runs as. */
interface Identity {
  readonly user: number;
  readonly group: number;
  readonly groups: readonly number[];
}

const WRITE_AS = fileURLToPath(new URL('../../support/write-as.ts', import.meta.url));
/** Of util-linux. */
const SETPRIV = 'setpriv';
const DIGEST = `sha256:${'1'.repeat(64)}`;
const SETTINGS = {
  coordinator: { endpoints: ['witan:7070'], referenceValues: [{ tee: 'snp' }] },
  initializerImage: `example.com/initializer@${DIGEST}`,
  namespace: 'default',
};
const OUTSIDER: Identity = { user: 4242, group: 4242, groups: [4242] };

const isPossible =
  process.getuid?.() === 0 && spawnSync(SETPRIV, ['--version']).error === undefined;
let directory = '';

afterEach(() => {
  rmSync(directory, { recursive: true, force: true });
});

/** @param containers of each container its security context */
function generated(pod: Context, containers: readonly Context[]): Spec {
  const spec = {
    runtimeClassName: 'kata-qemu-snp',
    securityContext: pod,
    containers: containers.map((securityContext, index) => ({
      name: `c${index}`,
      image: `example.com/app@${DIGEST}`,
      securityContext,
    })),
  };
  const object = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'web' }, spec };
  const deployment = [{ name: 'pod.json', text: JSON.stringify(object) }];
  const { files } = transformDeployment(readSources(deployment), SETTINGS);
  return (JSON.parse(files[0]?.text ?? '') as { spec: Spec }).spec;
}

/** @param imageUser what the image says where the pod says nothing */
function identityOf(spec: Spec, container: Container, imageUser: number): Identity {
  const { fsGroup, supplementalGroups = [] } = spec.securityContext ?? {};
  const both = { ...spec.securityContext, ...container.securityContext };
  const group = both.runAsGroup ?? 0;
  const groups = [group, ...supplementalGroups, ...(fsGroup === undefined ? [] : [fsGroup])];
  return { user: both.runAsUser ?? imageUser, group, groups };
}

/** A pod's emptyDir in memory is a tmpfs of its machine: everybody's; `fsGroup` is inherited. */
function makeVolume(fsGroup: number | undefined): string {
  directory = mkdtempSync(join(tmpdir(), 'witan-users-'));
  chmodSync(directory, 0o755);
  mkdirSync(join(directory, 'configfs'));
  const volume = join(directory, 'volume');
  mkdirSync(volume);
  if (fsGroup !== undefined) chownSync(volume, 0, fsGroup);
  chmodSync(volume, fsGroup === undefined ? 0o1777 : 0o3777);
  return volume;
}

const NO_CAPABILITIES = ['--bounding-set=-all', '--inh-caps=-all', '--no-new-privs'];

function initialize(spec: Spec, volume: string): string {
  const [initializer] = spec.initContainers;
  if (initializer === undefined) throw new Error('there is no initializer');
  const { user, group, groups } = identityOf(spec, initializer, 65_532);
  const output = initializer.env?.find(({ name }) => name === 'WITAN_OUTPUT_GROUP')?.value;
  const ids = [String(user), String(group), groups.join(',')];
  const command = [process.execPath, WRITE_AS, ...ids, volume, ...(output ? [output] : [])];
  const drop = [SETPRIV, ...NO_CAPABILITIES, `--regid=${group}`, `--groups=${ids[2]}`];
  const [program = '', ...args] = user === 0 ? [...drop, ...command] : command;
  const { status, stdout, stderr } = spawnSync(program, args, { encoding: 'utf8' });
  if (status !== 0) throw new Error(stderr);
  return stdout.trim();
}

function read({ user, group, groups }: Identity, volume: string, name: string): string {
  const ids = [`--reuid=${user}`, `--regid=${group}`, `--groups=${groups.join(',')}`];
  const args = [...NO_CAPABILITIES, ...ids, 'cat', join(volume, name)];
  return spawnSync(SETPRIV, args, { encoding: 'utf8' }).stdout;
}

const PODS: readonly Context[] = [
  {},
  { runAsUser: 10_001 },
  { runAsUser: 0, runAsGroup: 20_001 },
  { fsGroup: 30_001, supplementalGroups: [7] },
  { runAsNonRoot: true },
  { runAsNonRoot: true, runAsUser: 10_001 },
  { runAsNonRoot: true, runAsUser: 10_001, runAsGroup: 20_001, fsGroup: 30_001 },
];
const CONTAINERS: readonly (readonly Context[])[] = [
  [{}],
  [{ runAsUser: 101, runAsGroup: 102 }, { runAsUser: 103 }],
  [{}, { runAsUser: 103 }],
];
const CASES = PODS.flatMap((pod) => CONTAINERS.map((containers) => ({ pod, containers })));

const needsRoot = skipUnless(isPossible, 'needs root and setpriv');

// Another user's file needs capabilities, which other machines may not give.
describe('what the initializer writes, as root with setpriv', needsRoot, () => {
  it.each(CASES)('pod $pod with containers $containers', ({ pod, containers }) => {
    const spec = generated(pod, containers);
    const volume = makeVolume(pod.fsGroup);
    const isRootForbidden = pod.runAsNonRoot === true;
    expect(initialize(spec, volume)).toBe(isRootForbidden ? 'no configfs' : 'configfs');
    for (const [index, container] of spec.containers.entries()) {
      const identity = identityOf(spec, container, 999 + index);
      expect(read(identity, volume, 'key.pem')).toBe('key');
      expect(read(identity, volume, 'secrets/database')).toBe('secret');
      expect(read(identity, volume, 'cert.pem')).toBe('certificate');
    }
    expect(read(OUTSIDER, volume, 'key.pem')).toBe('');
    expect(read(OUTSIDER, volume, 'secrets/database')).toBe('');
    expect(read(OUTSIDER, volume, 'cert.pem')).toBe('certificate');
  });

  it('is refused for a group that the initializer is not in', () => {
    const spec = generated({}, [{}]);
    const { securityContext: _without, ...rest } = spec;
    expect(() => initialize(rest, makeVolume(undefined))).toThrow('INITIALIZER_GROUP_FORBIDDEN');
  });
});
