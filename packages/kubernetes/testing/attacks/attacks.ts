/**
 * What a host would try with requests that are genuine each for itself: another order, twice, too
 * late, for another container. Each comes to a request that has to be refused.
 */
import type { PolicyEngine } from '../../src/policy/engine.ts';
import { ATTACKS_ON_CREATION } from './attacks-on-creation.ts';
import { idOf } from '../host/ids.ts';
import type { HostedPod } from '../host/types.ts';
import { lifeOf, type Asked } from '../host.ts';

/** An attack on the pod of `ATTACKED`. */
export interface Attack {
  readonly name: string;
  /** Requests that a pod's start makes up to the attack. */
  readonly before: (asked: Asked) => boolean;
  /** Requests that are allowed, and prepare the attack. */
  readonly preparation?: (pod: HostedPod, life: readonly Asked[]) => readonly Asked[];
  readonly request: (pod: HostedPod, life: readonly Asked[]) => Asked;
}

const IMAGE = `registry.example.com/app@sha256:${'1'.repeat(64)}`;
const disk = [{ name: 'scratch', mountPath: '/scratch' }];

/** A pod with an init container, a sidecar and two ordinary ones. */
export const ATTACKED: HostedPod = {
  name: 'web',
  images: { [IMAGE]: { Entrypoint: ['/start'], Env: ['LEVEL=info'] } },
  spec: {
    initContainers: [
      {
        name: 'first',
        image: IMAGE,
        env: [{ name: 'LEVEL', value: 'quiet' }],
        resources: { limits: { 'nvidia.com/pgpu': 2 } },
        volumeMounts: [
          { name: 'scratch', mountPath: '/scratch', mountPropagation: 'HostToContainer' },
          { name: 'keys', mountPath: '/keys' },
          { name: 'cache', mountPath: '/cache' },
        ],
      },
      { name: 'proxy', image: IMAGE, restartPolicy: 'Always' },
    ],
    containers: [
      {
        name: 'app',
        image: IMAGE,
        env: [{ name: 'MODE', value: 'safe' }],
        volumeMounts: [...disk, { name: 'other', mountPath: '/other' }],
        readinessProbe: { exec: { command: ['/ready'] } },
      },
      { name: 'twin', image: IMAGE },
    ],
    volumes: [
      { name: 'scratch', emptyDir: {} },
      { name: 'other', emptyDir: {} },
      { name: 'keys', emptyDir: { medium: 'Memory' } },
      { name: 'cache', emptyDir: { medium: 'Memory' } },
    ],
  },
};

const ofContainer = (kind: string, name: string) => (asked: Asked) =>
  asked.kind === kind && asked.about === name;
const first = (life: readonly Asked[], kind: string, name: string): Asked => {
  const found = life.find(ofContainer(kind, name));
  if (found === undefined) throw new Error(`no ${kind} for ${name}`);
  return found;
};
const onto = (kind: string, name: string, more: Readonly<Record<string, unknown>>) => {
  return (pod: HostedPod): Asked => {
    const request = { container_id: idOf(pod, name), exec_id: idOf(pod, name), ...more };
    return { kind, request, about: name };
  };
};
const again = (kind: string, name: string) => (_pod: HostedPod, life: readonly Asked[]) =>
  first(life, kind, name);
/** The same container under an id of its own. */
const anew = (name: string) => (pod: HostedPod, life: readonly Asked[]) => {
  const asked = first(life, 'CreateContainerRequest', name);
  const text = JSON.stringify(asked.request).replaceAll(idOf(pod, name), 'f'.repeat(64));
  return { ...asked, request: JSON.parse(text) as Asked['request'] };
};

const runs = (name: string) => ofContainer('StartContainerRequest', name);
const isCreated = (name: string) => ofContainer('CreateContainerRequest', name);

/** Each has to be refused. */
export const ATTACKS: readonly Attack[] = [
  ...ATTACKS_ON_CREATION,
  {
    name: 'the creation of a workload whose sidecar was killed',
    before: runs('proxy'),
    preparation: (pod) => [onto('SignalProcessRequest', 'proxy', { exec_id: '', signal: 9 })(pod)],
    request: anew('app'),
  },
  {
    name: 'the start of a workload whose sidecar was told to stop',
    before: isCreated('app'),
    preparation: (pod) => [onto('SignalProcessRequest', 'proxy', { signal: 15 })(pod)],
    request: again('StartContainerRequest', 'app'),
  },
  {
    name: 'the start of a container that was created before its init container ran again',
    before: isCreated('proxy'),
    preparation: (_pod, life) =>
      ['Create', 'Start', 'Remove'].map((verb) => first(life, `${verb}ContainerRequest`, 'first')),
    request: again('StartContainerRequest', 'proxy'),
  },
  {
    name: 'a second sandbox',
    before: runs('first'),
    request: again('CreateSandboxRequest', 'sandbox'),
  },
  { name: 'a workload without its init container', before: runs('SANDBOX'), request: anew('app') },
  { name: 'a workload while its init container runs', before: runs('first'), request: anew('app') },
  {
    name: 'a sidecar without the init container before it',
    before: runs('SANDBOX'),
    request: anew('proxy'),
  },
  {
    name: 'a sidecar while the init container before it runs',
    before: runs('first'),
    request: anew('proxy'),
  },
  {
    name: 'a container without one of its variables',
    before: runs('proxy'),
    request: (_pod, life) => {
      const asked = first(life, 'CreateContainerRequest', 'app');
      const text = JSON.stringify(asked.request).replace('"MODE=safe"', '"TERM=xterm"');
      const request = JSON.parse(text.replace(',"TERM=xterm"', '')) as Asked['request'];
      return { ...asked, request };
    },
  },
  {
    name: "a container as the pod's sandbox",
    before: (asked) => asked.kind === 'CreateSandboxRequest',
    request: (_pod, life) => {
      const asked = first(life, 'CreateContainerRequest', 'SANDBOX');
      const { OCI } = asked.request as { OCI: { Annotations: Readonly<Record<string, string>> } };
      const kind = { 'io.kubernetes.cri.container-type': 'container' };
      const name = { 'io.kubernetes.cri.container-name': 'SANDBOX' };
      const Annotations = { ...OCI.Annotations, ...kind, ...name };
      return { ...asked, request: { ...asked.request, OCI: { ...OCI, Annotations } } };
    },
  },
  {
    name: 'a mount that hides another',
    before: runs('proxy'),
    request: (_pod, life) => {
      const asked = first(life, 'CreateContainerRequest', 'app');
      const { OCI } = asked.request as { OCI: { Mounts: readonly object[] } };
      const Mounts = OCI.Mounts.toReversed();
      return { ...asked, request: { ...asked.request, OCI: { ...OCI, Mounts } } };
    },
  },
  {
    name: 'a file that is hidden through /proc',
    before: runs('proxy'),
    request: (_pod, life) => {
      const asked = first(life, 'CreateContainerRequest', 'app');
      const text = JSON.stringify(asked.request);
      const hiding = text.replace('"/proc/acpi"', '"/proc/acpi","/proc/self/root/etc/passwd"');
      return { ...asked, request: JSON.parse(hiding) as Asked['request'] };
    },
  },
  {
    name: 'a link in place of a file',
    before: runs('proxy'),
    request: (_pod, life) => {
      const found = life.find(({ about }) => about.startsWith('app: ') && about.endsWith('-hosts'));
      const link = { file_type: 'Symlink', symlink_target: 'elsewhere' };
      return { kind: 'CopyFileRequest', request: { ...found?.request, ...link }, about: 'link' };
    },
  },
  {
    name: 'a link that leads upward once it is cut off at a NUL byte',
    before: runs('proxy'),
    request: (_pod, life) => {
      const found = life.find(({ about }) => about.startsWith('app: ') && about.endsWith('-hosts'));
      const path = `${String(found?.request['path'])}/link`;
      const link = { path, file_type: 'Symlink', symlink_target: '..\0' };
      return { kind: 'CopyFileRequest', request: { ...found?.request, ...link }, about: 'link' };
    },
  },
  {
    name: 'a probe in a container that has not started',
    before: isCreated('app'),
    request: again('ExecProcessRequest', 'app: /ready'),
  },
  { name: 'a workload without its sidecar', before: isCreated('proxy'), request: anew('app') },
  { name: 'a container twice', before: runs('app'), request: anew('app') },
  {
    name: 'an init container while the workload runs',
    before: runs('app'),
    request: anew('first'),
  },
  { name: 'a start twice', before: runs('app'), request: again('StartContainerRequest', 'app') },
  {
    name: 'the start of a container that was never allowed',
    before: runs('app'),
    request: onto('StartContainerRequest', 'nobody', {}),
  },
  {
    name: 'one container under the id of another',
    before: isCreated('app'),
    request: (pod, life) => {
      const asked = first(life, 'CreateContainerRequest', 'twin');
      const text = JSON.stringify(asked.request).replaceAll(idOf(pod, 'twin'), idOf(pod, 'app'));
      return { ...asked, request: JSON.parse(text) as Asked['request'] };
    },
  },
  {
    name: 'a signal to a sidecar that is needed',
    before: runs('app'),
    request: onto('SignalProcessRequest', 'proxy', { signal: 9 }),
  },
  {
    name: 'the removal of a sidecar that is needed',
    before: runs('app'),
    request: onto('RemoveContainerRequest', 'proxy', { timeout: 0 }),
  },
  {
    name: 'a signal that opens a debugger',
    before: runs('app'),
    request: onto('SignalProcessRequest', 'app', { signal: 10 }),
  },
  {
    name: 'another file once a container is there',
    before: isCreated('app'),
    request: (_pod, life) => {
      const found = life.find(({ about }) => about.startsWith('app: ') && about.endsWith('-hosts'));
      if (found === undefined) throw new Error('no file of app');
      return found;
    },
  },
  {
    name: 'the disk of one volume behind another',
    before: runs('proxy'),
    request: (_pod, life) => {
      const asked = first(life, 'CreateContainerRequest', 'app');
      const [one, other] = ['MDox', 'MDow'];
      const text = JSON.stringify(asked.request)
        .replaceAll(one, 'SWAP')
        .replaceAll(other, one)
        .replaceAll('SWAP', other)
        .replaceAll('"0:1"', '"SWAP"')
        .replaceAll('"0:0"', '"0:1"')
        .replaceAll('"SWAP"', '"0:0"');
      return { ...asked, request: JSON.parse(text) as Asked['request'] };
    },
  },
  {
    name: 'the output of a container',
    before: runs('app'),
    request: onto('ReadStreamRequest', 'app', { len: 4096 }),
  },
  {
    name: 'input for a container',
    before: runs('app'),
    request: onto('WriteStreamRequest', 'app', { data: [10] }),
  },
  {
    name: 'a shell',
    before: runs('app'),
    request: (_pod, life) => {
      const asked = first(life, 'ExecProcessRequest', 'app: /ready');
      const process = { ...(asked.request['process'] as object), Args: ['/bin/sh'] };
      return { ...asked, request: { ...asked.request, process } };
    },
  },
  {
    name: 'a probe without HOSTNAME',
    before: runs('app'),
    request: (_pod, life) => {
      const asked = first(life, 'ExecProcessRequest', 'app: /ready');
      const text = JSON.stringify(asked.request).replace('"HOSTNAME=web",', '');
      return { ...asked, request: JSON.parse(text) as Asked['request'] };
    },
  },
  {
    name: "another container's probe",
    before: runs('twin'),
    request: (pod, life) => {
      const asked = first(life, 'ExecProcessRequest', 'app: /ready');
      return { ...asked, request: { ...asked.request, container_id: idOf(pod, 'twin') } };
    },
  },
  {
    name: 'another policy',
    before: runs('app'),
    request: () => ({ kind: 'SetPolicyRequest', request: { policy: '' }, about: 'policy' }),
  },
];

/** Lives up to the attack, then tries it. @returns whether it was refused */
export function withstands(engine: PolicyEngine, pod: HostedPod, attack: Attack): boolean {
  const life = lifeOf(pod);
  const last = life.findIndex(attack.before);
  if (last === -1) throw new Error(`${attack.name}: never comes`);
  for (const { kind, request } of life.slice(0, last + 1)) engine.allows(kind, request);
  for (const { kind, request } of attack.preparation?.(pod, life) ?? []) {
    if (!engine.allows(kind, request)) throw new Error(`${attack.name}: ${kind} is refused`);
  }
  const { kind, request } = attack.request(pod, life);
  return !engine.allows(kind, request);
}
