/** The items of the list of protections that follow from a guest's initdata. */
import { posix } from 'node:path';
import { fieldsOf, isObject } from '@witan/core';
import { parseSealingSettings } from '@witan/keys';
import {
  coordinatorProblems,
  describeLostWrites,
  hostInputsOf,
  INITIALIZER_NAME,
  isPinned,
  keepsEvidenceFirewall,
  lostWritesOf,
  measuredSecretKeys,
  SANDBOX,
  usesOfVolume,
  type HostInput,
} from '@witan/kubernetes';
import { describeBinding } from './binding.ts';
import { currentPod, isInPlace, unmetIn } from './conditions.ts';
import type { Initdata } from './documents.ts';
import { loginExposure } from './login-exposure.ts';
import { PROCESSOR_KEY_RISK } from './processor-key.ts';

/**
 * `missing`: a protection that Witan offers is absent or cannot be confirmed. `host`: the host
 * controls this by design, or by the pod's own specification. `ok`: a protection is in place.
 */
export type Level = 'missing' | 'host' | 'ok';

/** One statement about a guest. Equal statements about several guests are shown once. */
export type Statement = readonly [level: Level, text: string];

/** Functions by the id of their item; docs/security/protections.md explains each id. */
export type Items<Input> = Readonly<Record<string, (input: Input) => readonly Statement[]>>;

/** The statement if the condition holds. */
export function when(condition: boolean, level: Level, text: string): readonly Statement[] {
  return condition ? [[level, text]] : [];
}

/** One missing protection for each unmet condition. */
export function missingFor(problems: readonly string[] = [], loss: string): readonly Statement[] {
  return problems.map((problem) => ['missing', `${loss}: ${problem}`]);
}

/**
 * For a guest that serves evidence over HTTP. A meshed pod can open the port too, which is listed
 * as an exception of the mesh.
 */
export function evidencePortOf(document: Initdata | undefined): readonly Statement[] {
  if (document === undefined || isObject(document.settings['mesh'])) return [];
  const pod = currentPod(document);
  if (pod !== undefined && keepsEvidenceFirewall(pod) && isInPlace(document, 'evidencePort'))
    return [['ok', 'the initializer closes the evidence port 8006 to applications']];
  const risk =
    'its programs can get the guest’s evidence on port 8006, ' +
    'so a server-side request forgery reveals the pod’s secrets';
  return [['host', risk]];
}

const PROCESSOR_KEY: readonly Statement[] = [
  ['missing', PROCESSOR_KEY_RISK],
  [
    'host',
    'the host can start a retired build on its old disks, where it decrypts the seed until that ' +
      'is rotated; a rotation may not exclude retired firmware or platform settings',
  ],
];

const OLD_TDX_KERNEL = 'WITAN_ALLOW_OLD_TDX_KERNEL=true';

/** For Coordinators and workloads alike. */
const GUEST_ITEMS: Items<Initdata> = {
  policy: ({ rules }) => {
    if (rules === undefined) {
      return [['missing', 'no guest policy: the host can run any program in the pod']];
    }
    const digest = `sha256:${rules.digest}`;
    const statements = {
      current: ['ok', `the guest policy enforces the current rules, ${digest}`],
      outdated: ['missing', `the guest policy has outdated rules with known holes, ${digest}`],
      unknown: ['missing', `the guest policy has unknown rules that may allow anything, ${digest}`],
    } as const;
    return [statements[rules.state]];
  },
  'container-runtime': (initdata) =>
    when(
      currentPod(initdata)?.containerRuntime === 'cri-o',
      'host',
      'with CRI-O, the host sets /run/.containerenv, and all annotations that the guest ignores',
    ),
  images: (initdata) =>
    Object.entries(currentPod(initdata)?.containers ?? {}).flatMap(([name, { image }]) =>
      when(
        name !== SANDBOX && !isPinned(image),
        'missing',
        `container ${name}: the host chooses the image behind the tag ${image}`,
      ),
    ),
  binding: ({ binding }) => {
    if (binding === undefined) return [['missing', 'the initdata has no valid Witan settings']];
    return [[binding.kind === 'none' ? 'missing' : 'ok', describeBinding(binding)]];
  },
  builds: ({ binding }) => {
    const { approvers, checkpoint } = binding ?? {};
    const since = `in generation ${checkpoint?.generation ?? 1} or later`;
    const text = `a new pod accepts every Coordinator build that its owners approved ${since}`;
    return when(approvers !== undefined, 'host', text);
  },
  'tdx-kernel': ({ rules }) =>
    when(
      containersOf(rules).some(([, { environment }]) => environment.includes(OLD_TDX_KERNEL)),
      'missing',
      'old TDX kernels are accepted, on which the host can swap the initdata',
    ),
  command: hostInputs('command', 'missing', 'the host writes part of a command, through'),
  loader: hostInputs('loader', 'missing', 'the host can make programs load code, through'),
  'image-volume': hostInputs('image-volume', 'missing', 'the host fills the image’s VOLUME'),
  exec: ({ rules }) =>
    containersOf(rules).flatMap(([name, { commands }]) =>
      commands.map((one): Statement => {
        return ['host', `container ${name}: the host can run ${JSON.stringify(one)} at any time`];
      }),
    ),
};

/** For Coordinators. */
export const COORDINATOR_ITEMS: Items<Initdata> = {
  ...GUEST_ITEMS,
  'own-containers': (initdata) => {
    const pod = currentPod(initdata);
    return missingFor(pod && coordinatorProblems(pod), 'not a pod that witan install writes');
  },
  sealing: (initdata) => {
    const { settings, texts } = initdata;
    if (settings['sealing'] === undefined) {
      return [['ok', 'no sealing provider: only owners can unseal the cluster']];
    }
    const sealing = parseSealingSettings(settings['sealing']);
    if ('field' in sealing) return [['missing', 'the sealing provider is of an unknown kind']];
    if (!('login' in sealing)) return PROCESSOR_KEY;
    const what = `sealing provider ${sealing.addresses.join(', ')}, key ${sealing.key}`;
    const cause = loginExposure(sealing.login, texts, currentPod(initdata)?.peerPod === true);
    const risk = 'the host can read the login, and decrypt the seed with it';
    return cause === undefined
      ? [['ok', `${what}: only an attested guest can log in`]]
      : [['missing', `${what}: ${risk}, because of ${cause}`]];
  },
  'floor-keeper': ({ settings: { floorKeeper, sealing } }) => {
    if (floorKeeper !== undefined) {
      const { endpoints } = fieldsOf(floorKeeper);
      return [['ok', `floor keeper ${[endpoints].flat().join(', ')} detects a rollback`]];
    }
    return sealing === undefined
      ? [['host', 'no floor keeper: in a recovery, only the owners’ floors detect older disks']]
      : [['missing', 'no floor keeper: the host can auto-unseal older disks without any owner']];
  },
};

/** For workloads. Without a policy the host controls everything, so most say nothing then. */
export const WORKLOAD_ITEMS: Items<Initdata> = {
  ...GUEST_ITEMS,
  'own-containers': (initdata) => {
    const problems = unmetIn(initdata)?.ownContainers;
    const image = currentPod(initdata)?.containers[INITIALIZER_NAME]?.image;
    return [
      ...missingFor(problems, 'Witan’s containers are not those that witan generate adds'),
      ...when(problems?.length === 0, 'ok', `Witan’s containers run the image ${image}`),
    ];
  },
  'start-gate': (initdata) =>
    missingFor(unmetIn(initdata)?.startGate, 'the start gate can be bypassed'),
  'mount-order': (initdata) =>
    missingFor(unmetIn(initdata)?.mountOrder, 'the host can hide a volume'),
  'lost-writes': (initdata) => [
    ...lostWritesOf(initdata.spec).map((one): Statement => ['missing', describeLostWrites(one)]),
    ...missingFor(undeclaredWrites(initdata), 'writes are lost with the pod'),
  ],
  'encrypted-volumes': (initdata) => {
    const claims = claimsIn(initdata);
    const names = claims.map(({ name }) => String(name)).join(', ');
    const pod = currentPod(initdata);
    const uses = objectsIn(...claims.map(({ mounts }) => mounts)).flatMap(({ name }) =>
      pod === undefined ? [] : usesOfVolume({ pod }, String(name)),
    );
    const isOn = claims.length > 0;
    const text = `the guest encrypts the volumes ${names}, mounted at ${uses.join(', ')}`;
    return [
      ...missingFor(unmetIn(initdata)?.encryptedVolumes, 'data can miss its encrypted volume'),
      ...when(isOn && isInPlace(initdata, 'encryptedVolumes'), 'ok', text),
    ];
  },
  variables: hostInputs('variable', 'host', 'the host sets the environment variables'),
  secrets: ({ settings, spec }) => {
    const keys = measuredSecretKeys(settings, spec);
    const text = `the host reads these keys of Secrets, which are not held: ${keys.join(', ')}`;
    return when(keys.length > 0, 'host', text);
  },
  'sealed-variables': ({ rules }) =>
    containersOf(rules).flatMap(([name, { environment }]) => {
      const names = environment.flatMap(sealedVariableIn).toSorted();
      const text = 'the host can keep these environment variables sealed';
      return when(names.length > 0, 'host', `container ${name}: ${text}: ${names.join(', ')}`);
    }),
  files: hostInputs('files', 'host', 'the host supplies the files at'),
  'checked-files': hostInputs(
    'checked-file',
    'host',
    'the host can try to outrun the check of the files',
  ),
  devices: (initdata) => [
    ...hostInputs('device', 'host', 'the host can read and change the block device')(initdata),
    ...hostInputs('device-path', 'host', 'the host can read and change the devices at')(initdata),
  ],
  logs: ({ rules }) => {
    const names = containersOf(rules).flatMap(([name, { logs }]) => (logs ? [name] : []));
    return when(names.length > 0, 'host', `the host reads the output of ${names.join(', ')}`);
  },
  contents: (initdata) => {
    const names = Object.keys(fieldsOf(initdata.settings['contents']));
    const text = `the contents of these volumes are measured: ${names.join(', ')}`;
    return [
      ...missingFor(unmetIn(initdata)?.contents, 'a measured volume is not enforced'),
      ...when(names.length > 0 && isInPlace(initdata, 'contents'), 'ok', text),
    ];
  },
};

/** The encrypted volumes in a guest's settings. */
export function claimsIn({ settings }: Initdata): readonly Readonly<Record<string, unknown>>[] {
  return objectsIn(fieldsOf(settings['volumes'])['claims']);
}

/** Writable copies from the host that the pod specification, which nothing enforces, hides. */
function undeclaredWrites(initdata: Initdata): readonly string[] {
  const { spec } = initdata;
  const lost = new Set(lostWritesOf(spec).map(({ volume }) => volume));
  const isDeclared = (name: unknown): boolean => {
    const { name: _name, ...sources } =
      objectsIn(spec['volumes']).find((one) => one['name'] === name) ?? {};
    const isReadOnly = objectsIn(Object.values(sources)).some(({ readOnly }) => readOnly === true);
    return lost.has(String(name)) || isReadOnly || 'ephemeral' in sources;
  };
  return Object.entries(currentPod(initdata)?.containers ?? {}).flatMap(([container, { mounts }]) =>
    Object.entries(mounts)
      .filter(([, { copied, optional }]) => copied !== undefined && optional !== true)
      .filter(([, { options }]) => options.some((list) => list.endsWith('rw')))
      .filter(([path]) => !isDeclared(mountIn(spec, container, path)?.['name']))
      .map(([path]) => `container ${container} writes to the host’s copy at ${path}`),
  );
}

function objectsIn(...lists: readonly unknown[]): readonly Readonly<Record<string, unknown>>[] {
  return lists.flat().filter(isObject);
}

function containersOf(rules: Initdata['rules']) {
  return Object.entries(rules?.pod?.containers ?? {});
}

/** The name in `NAME=value`, if the value can be one of Kata's sealed secrets. */
function sealedVariableIn(entry: string | readonly unknown[]): readonly string[] {
  // The other parts are variables, which the host can leave empty.
  const parts = [entry].flat().filter((part) => typeof part === 'string');
  return /^([^=]*)=sealed\./.exec(parts.join(''))?.slice(1) ?? [];
}

/** One statement for each container that has inputs of this kind. */
function hostInputs(kind: HostInput['kind'], level: Level, text: string) {
  return ({ rules, spec }: Initdata): readonly Statement[] => {
    const all = rules?.pod === undefined ? [] : hostInputsOf(rules.pod);
    const inputs = all.filter((one) => one.kind === kind);
    return [...Map.groupBy(inputs, ({ container }) => container)].map(([container, same]) => {
      const names = same.map(({ name }) => `${name}${volumeOf(spec, container, name)}`);
      return [level, `container ${container}: ${text} ${names.join(', ')}`];
    });
  };
}

/** Names the volume at a path, where the pod declares one. */
function volumeOf(spec: Initdata['spec'], container: string, path: string): string {
  const mount = mountIn(spec, container, path);
  return mount === undefined ? '' : ` (volume ${String(mount['name'])})`;
}

function mountIn(spec: Initdata['spec'], container: string, path: string) {
  const { volumeMounts, volumeDevices } = fieldsOf(
    objectsIn(spec['initContainers'], spec['containers']).find(({ name }) => name === container),
  );
  return objectsIn(volumeMounts, volumeDevices).find(
    ({ mountPath, devicePath }) => posix.resolve('/', String(mountPath ?? devicePath)) === path,
  );
}
