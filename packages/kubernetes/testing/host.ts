/**
 * An honest host: what Kata's runtime asks a guest from a pod's start to its end, in the form of
 * requests that were recorded on one. recorded-host.ts compares it with such recordings. It leaves
 * out requests for output, which a policy may refuse.
 */
import { createHash } from 'node:crypto';
import { basename } from 'node:path';
import { containerRequest, copiesOf } from './host/container.ts';
import { expanded, hostnameOf } from './host/environment.ts';
import { idOf } from './host/ids.ts';
import type { HostContainer, HostedPod } from './host/types.ts';

/** A request with the name of its message. */
export interface Asked {
  readonly kind: string;
  readonly request: Readonly<Record<string, unknown>>;
  /** For people who read a refusal. */
  readonly about: string;
}

const SHM = {
  driver: 'ephemeral',
  driver_options: [],
  source: 'shm',
  fstype: 'tmpfs',
  options: ['noexec', 'nosuid', 'nodev', 'mode=1777', 'size=67108864'],
  mount_point: '/run/kata-containers/sandbox/shm',
  fs_group: null,
  shared: false,
};

/** Every request, from the first to the last. */
export function lifeOf(pod: HostedPod): readonly Asked[] {
  const { spec } = pod;
  const sandbox: HostContainer = { name: 'SANDBOX', image: 'pause' };
  const first = spec.initContainers ?? [];
  const sidecars = first.filter(({ restartPolicy }) => restartPolicy === 'Always');
  return [
    ...setUp(pod),
    ...start(pod, sandbox),
    ...first.flatMap((one) => [
      ...start(pod, one),
      ...(sidecars.includes(one) ? [] : end(pod, one)),
    ]),
    ...spec.containers.flatMap((one) => start(pod, one)),
    ...[...sidecars, ...spec.containers].flatMap((one) => commands(pod, one)),
    ...spec.containers.flatMap((one) => stop(pod, one)),
    ...sidecars.toReversed().flatMap((one) => stop(pod, one)),
    ...signal(pod, sandbox, 9),
    ...end(pod, sandbox),
    asked('DestroySandboxRequest', {}, 'end of the pod'),
  ];
}

function asked(kind: string, request: Asked['request'], about: string): Asked {
  return { kind, request, about };
}

function setUp(pod: HostedPod): readonly Asked[] {
  const address = { family: 0, address: '10.244.0.14', mask: '24' };
  const link = { device: 'eth0', name: 'eth0', IPAddresses: [address], mtu: 1500 };
  const hardware = { hwAddr: '66:74:9f:6a:96:01', devicePath: '', type_: 'virtual', raw_flags: 0 };
  const route = { dest: '0.0.0.0/0', gateway: '10.244.0.1', device: 'eth0', source: '', scope: 0 };
  const sandbox = {
    hostname: hostnameOf(pod),
    dns: ['nameserver 10.0.0.10'],
    storages: [SHM],
    sandbox_pidns: false,
    sandbox_id: idOf(pod, 'SANDBOX'),
    guest_hook_path: '',
    kernel_modules: [],
  };
  const routes = { Routes: [{ ...route, family: 0, flags: 0, mtu: 0 }] };
  return [
    asked('UpdateInterfaceRequest', { interface: { ...link, ...hardware } }, 'network'),
    asked('UpdateRoutesRequest', { routes }, 'network'),
    asked('CreateSandboxRequest', sandbox, 'sandbox'),
    asked('GuestDetailsRequest', { mem_block_size: true, mem_hotplug_probe: true }, 'sandbox'),
    asked('GetOOMEventRequest', {}, 'sandbox'),
  ];
}

function start(pod: HostedPod, container: HostContainer): readonly Asked[] {
  const { name } = container;
  const container_id = idOf(pod, name);
  return [
    ...copiesOf(pod, container).map((path) => {
      const times = { symlink_target: null, file_size: 10, file_mode: 0o100644, dir_mode: 0o750 };
      const file = { path, file_type: 'Regular', ...times, uid: 0, gid: 0, offset: 0 };
      return asked('CopyFileRequest', file, `${name}: ${basename(path)}`);
    }),
    asked('CreateContainerRequest', containerRequest(pod, container), name),
    asked('StartContainerRequest', { container_id }, name),
    asked('StatsContainerRequest', { container_id }, name),
  ];
}

function wait(pod: HostedPod, { name }: HostContainer): readonly Asked[] {
  const id = idOf(pod, name);
  return [asked('WaitProcessRequest', { container_id: id, exec_id: id }, name)];
}

function signal(pod: HostedPod, { name }: HostContainer, number: number): readonly Asked[] {
  const request = { container_id: idOf(pod, name), exec_id: '', signal: number };
  return [asked('SignalProcessRequest', request, name)];
}

/** Once a container's process has exited, the runtime kills what is left of it. */
function end(pod: HostedPod, container: HostContainer): readonly Asked[] {
  const { name } = container;
  const container_id = idOf(pod, name);
  return [
    ...wait(pod, container),
    ...signal(pod, container, 9),
    ...wait(pod, container),
    asked('RemoveContainerRequest', { container_id, timeout: 0 }, name),
    asked('RemoveStaleVirtiofsShareMountsRequest', {}, name),
  ];
}

function stop(pod: HostedPod, container: HostContainer): readonly Asked[] {
  return [...signal(pod, container, 15), ...end(pod, container)];
}

const PROBES = 3;

function withValues(text: string, { env = [] }: HostContainer): string {
  return expanded(text, Object.fromEntries(env.map(({ name, value = '' }) => [name, value])));
}

/** Probes and hooks run with what the container itself has. */
function commands(pod: HostedPod, container: HostContainer): readonly Asked[] {
  const { OCI } = containerRequest(pod, container) as { OCI: { Process: object } };
  const { startupProbe, readinessProbe, livenessProbe, lifecycle } = container;
  const actions = [startupProbe, readinessProbe, livenessProbe, lifecycle?.postStart];
  return [...actions, lifecycle?.preStop].flatMap((action, index) => {
    const command = action?.exec?.command;
    if (command === undefined) return [];
    // Of hooks nothing is replaced; of probes, variables of `env`, by their `value` alone.
    const Args = index < PROBES ? command.map((text) => withValues(text, container)) : command;
    const exec_id = createHash('md5').update(`${index}`).digest('hex');
    const ports = { stdin_port: 0, stdout_port: 0, stderr_port: 0 };
    const process = {
      ...OCI.Process,
      Args,
      Capabilities: null,
      Terminal: false,
      NoNewPrivileges: false,
    };
    const request = {
      container_id: idOf(pod, container.name),
      exec_id,
      string_user: null,
      process,
    };
    return [asked('ExecProcessRequest', { ...request, ...ports }, `${container.name}: ${Args[0]}`)];
  });
}
