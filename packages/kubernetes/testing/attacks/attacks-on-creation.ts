/** Attacks that change several fields of one CreateContainerRequest, so that they fit together. */
import type { Attack } from './attacks.ts';

interface Mount {
  destination: string;
  source: string;
  options: string[];
}

interface Device {
  id: string;
  container_path: string;
}

/** The parts of a request that these attacks change. */
interface Creation {
  devices: Device[];
  storages: { mount_point: string; shared: boolean }[];
  OCI: {
    Annotations: Record<string, string>;
    Hooks: unknown;
    Hostname: string;
    Mounts: Mount[];
    Process: { Args: string[]; Env: string[]; User: { AdditionalGids: number[] } };
    Linux: {
      MaskedPaths: string[];
      Namespaces: object[];
      RootfsPropagation: string;
      Resources: { HugepageLimits: object[] };
    };
  };
}

/** Changes the request for the init container `first`. */
function changing(name: string, change: (request: Creation) => void): Attack {
  return {
    name,
    before: ({ kind, about }) => kind === 'StartContainerRequest' && about === 'SANDBOX',
    request: (_pod, life) => {
      const asked = life.find(
        (one) => one.kind === 'CreateContainerRequest' && one.about === 'first',
      );
      if (asked === undefined) throw new Error('no container first');
      const request = JSON.parse(JSON.stringify(asked.request)) as Creation;
      change(request);
      return { ...asked, request: { ...request } };
    },
  };
}

function mountAt({ OCI }: Creation, place: string): Mount {
  const found = OCI.Mounts.find(({ destination }) => destination === place);
  if (found === undefined) throw new Error(`no mount at ${place}`);
  return found;
}

const USUAL = '/proc /dev /dev/pts /dev/mqueue /dev/shm /sys /sys/fs/cgroup';
const FILES = '/etc/hosts /etc/hostname /etc/resolv.conf';

/** Each has to be refused. */
export const ATTACKS_ON_CREATION: readonly Attack[] = [
  changing('/dev mounted over the mounts below it', ({ OCI }) => {
    const at = OCI.Mounts.findIndex(({ destination }) => destination === '/dev');
    OCI.Mounts.push(...OCI.Mounts.splice(at, 1));
  }),
  ...`${USUAL} ${FILES}`.split(' ').map((place) =>
    changing(`a container without ${place}`, (request) => {
      const mount = mountAt(request, place);
      request.OCI.Mounts = request.OCI.Mounts.filter((one) => one !== mount);
    }),
  ),
  changing('a container without one of its volumes', (request) => {
    const { source } = mountAt(request, '/keys');
    request.OCI.Mounts = request.OCI.Mounts.filter((one) => one.source !== source);
    request.storages = request.storages.filter((one) => one.mount_point !== source);
  }),
  changing('a mask over the TDX measurement registers', ({ OCI }) => {
    OCI.Linux.MaskedPaths.push('/sys/devices/virtual/misc/tdx_guest');
  }),
  changing('a cgroup path that leads upward', ({ OCI }) => {
    Object.assign(OCI.Linux, { CgroupsPath: 'kubepods:..:system.slice' });
  }),
  changing('options that are joined into one', (request) => {
    mountAt(request, '/sys').options = ['nodev', 'noexec', 'nosuid ro'];
  }),
  changing('a process without its primary group among its groups', ({ OCI }) => {
    OCI.Process.User.AdditionalGids = [];
  }),
  changing('rw after ro', (request) => {
    mountAt(request, '/sys').options.push('rw');
  }),
  changing('a volume after a deeper one, which a link in the image can lead into', (request) => {
    const keys = mountAt(request, '/keys');
    request.OCI.Mounts = [...request.OCI.Mounts.filter((one) => one !== keys), keys];
  }),
  changing('a disk that is formatted again for the next container', (request) => {
    const { source } = mountAt(request, '/scratch');
    for (const one of request.storages) one.shared &&= one.mount_point !== source;
  }),
  changing('a path as the size of huge pages', ({ OCI }) => {
    OCI.Linux.Resources.HugepageLimits = [{ Pagesize: '2MB/../pids', Limit: 1 }];
  }),
  changing('a private mount where propagation is declared', (request) => {
    mountAt(request, '/scratch').options = ['rbind', 'rprivate', 'rw'];
  }),
  changing('another file as termination message', ({ OCI }) => {
    OCI.Annotations['io.kubernetes.container.terminationMessagePath'] = '/etc/hosts';
  }),
  changing("the image's value of a variable after the pod's", ({ OCI }) => {
    OCI.Process.Env.reverse();
  }),
  changing("the image's value of a variable before and after the pod's", ({ OCI }) => {
    OCI.Process.Env.push('LEVEL=info');
  }),
  changing('a variable twice, with values of the declared form', ({ OCI }) => {
    OCI.Process.Env.push('HOSTNAME=other');
  }),
  changing("an undeclared value of a variable before the pod's", ({ OCI }) => {
    OCI.Process.Env.unshift('LEVEL=trace');
  }),
  changing("another hostname than the sandbox's", ({ OCI }) => {
    OCI.Hostname = 'other';
  }),
  changing('a container without HOSTNAME', ({ OCI }) => {
    OCI.Process.Env = OCI.Process.Env.filter((entry) => !entry.startsWith('HOSTNAME='));
  }),
  changing('a hook', ({ OCI }) => {
    const none = {
      Prestart: [],
      CreateRuntime: [],
      CreateContainer: [],
      Poststart: [],
      Poststop: [],
    };
    OCI.Hooks = { ...none, StartContainer: [{ Path: '/bin/sh', Args: [], Env: [], Timeout: 0 }] };
  }),
  changing('a network namespace', ({ OCI }) => {
    OCI.Linux.Namespaces.push({ Type: 'network', Path: '' });
  }),
  changing('one GPU more than the limit', ({ OCI, devices }) => {
    OCI.Annotations['cdi.k8s.io/vfio9'] = 'nvidia.com/gpu=9';
    devices.push({ ...devices[0], id: 'vfio9', container_path: '/dev/vfio/devices/vfio9' });
  }),
  changing('one GPU more by annotation alone', ({ OCI }) => {
    OCI.Annotations['cdi.k8s.io/vfio9'] = 'nvidia.com/gpu=0';
  }),
  changing('one GPU less than the limit', ({ OCI, devices }) => {
    delete OCI.Annotations['cdi.k8s.io/vfio5'];
    devices.pop();
  }),
  changing('one GPU as two', ({ OCI }) => {
    OCI.Annotations['cdi.k8s.io/vfio5'] = 'nvidia.com/gpu=0';
  }),
  changing('one device as two GPUs', ({ devices }) => {
    devices.copyWithin(1, 0, 1);
  }),
  changing('a device without its annotation', ({ devices }) => {
    devices[1] = { ...devices[1], id: 'vfio9', container_path: '/dev/vfio/devices/vfio9' };
  }),
  changing('all GPUs', ({ OCI }) => {
    OCI.Annotations['cdi.k8s.io/vfio5'] = 'nvidia.com/gpu=all';
  }),
];
