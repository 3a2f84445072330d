/** Pods for which kubelet, containerd or Kata send something that their files do not show. */
import { describe, expect, it } from 'vitest';
import { describePolicy } from '../../src/policy/describe.ts';
import { readPolicyRego } from '../../src/policy/rego.ts';
import { inRuntimeRs } from '../../testing/host-rust.ts';
import type { ImageConfig } from '../../testing/host/types.ts';
import { lifeOf, type Asked } from '../../testing/host.ts';
import { guestsOf, refusalsOf, type Guest } from '../support/guest.ts';

const IMAGE = `registry.example.com/app@sha256:${'1'.repeat(64)}`;
const POD_IP = { valueFrom: { fieldRef: { fieldPath: 'status.podIP' } } };
const MEMORY = { volumes: [{ name: 'data', emptyDir: { medium: 'Memory' } }] };

interface Case {
  readonly container?: object;
  readonly spec?: object;
  readonly image?: ImageConfig;
  readonly kind?: string;
  readonly name?: string;
}

async function guestOf({ container, spec, image, kind, name = 'web' }: Case): Promise<Guest> {
  const containers = [{ name: 'app', image: IMAGE, ...container }];
  const pod = { spec: { runtimeClassName: 'kata-qemu-snp', containers, ...spec } };
  const body = kind === undefined ? pod : { spec: { template: pod } };
  const metadata = { name, annotations: {} };
  const object = { apiVersion: 'v1', kind: kind ?? 'Pod', metadata, ...body };
  const [guest] = await guestsOf(JSON.stringify(object), { [IMAGE]: { Cmd: ['/app'], ...image } });
  if (guest === undefined) throw new Error('no pod');
  return guest;
}

/** The life with one text of its requests replaced. */
function changed({ hosted }: Guest, from: string, to: string): readonly Asked[] {
  const text = JSON.stringify(lifeOf(hosted));
  expect(text).toContain(from);
  return JSON.parse(text.replaceAll(from, to)) as readonly Asked[];
}

const mounted = (mountPath: string, more: object = {}): object => ({
  volumeMounts: [{ name: 'data', mountPath, ...more }],
});

describe('both runtimes may run a pod with', () => {
  it.each<readonly [string, Case]>([
    ['a privileged container', { container: { securityContext: { privileged: true } } }],
    ['all capabilities', { container: { securityContext: { capabilities: { add: ['ALL'] } } } }],
    [
      'bidirectional mount propagation',
      {
        container: {
          securityContext: { privileged: true },
          ...mounted('/data', { mountPropagation: 'Bidirectional' }),
        },
        spec: MEMORY,
      },
    ],
    [
      'mount propagation from the host',
      { container: mounted('/data', { mountPropagation: 'HostToContainer' }), spec: MEMORY },
    ],
    [
      "the guest's /dev",
      {
        container: mounted('/dev'),
        spec: { volumes: [{ name: 'data', hostPath: { path: '/dev' } }] },
      },
    ],
    [
      'variables that replace those of its image',
      {
        image: { Env: ['PATH=/bin', 'MODE=a', 'BIND=::', 'SAME=1', 'TWICE=1', 'TWICE=2'] },
        container: {
          args: ['/app', '$(BIND)', '$(MODE)'],
          env: [
            { name: 'PATH', value: '/opt' },
            { name: 'MODE', value: 'b' },
            { name: 'SAME', value: '1' },
            { name: 'BIND', ...POD_IP },
          ],
          livenessProbe: { exec: { command: ['/alive'] } },
        },
      },
    ],
    [
      'a probe without privilege escalation',
      {
        container: {
          securityContext: { allowPrivilegeEscalation: false },
          readinessProbe: { exec: { command: ['/ready'] } },
        },
      },
    ],
    [
      'a probe that names a variable from a field',
      {
        container: {
          env: [{ name: 'IP', ...POD_IP }],
          readinessProbe: { exec: { command: ['/ready', '$(IP):80'] } },
        },
      },
    ],
    ['an image that clears its entry point', { image: { Entrypoint: [''] } }],
    ['two GPUs', { container: { resources: { limits: { 'nvidia.com/pgpu': '2' } } } }],
  ])('%s', async (_what, one) => {
    const guest = await guestOf(one);
    expect(refusalsOf(guest)).toEqual([]);
    expect(refusalsOf(guest, inRuntimeRs(lifeOf(guest.hosted)))).toEqual([]);
  });
});

describe('a guest allows', () => {
  const none = '"Prestart":[],"CreateRuntime":[],"CreateContainer":[],"StartContainer":[]';

  it.each([
    ['cgroup options of the node', '"relatime","rw"', '"relatime","rw","memory_recursiveprot"'],
    ['empty hooks', '"Hooks":null', `"Hooks":{${none},"Poststart":[],"Poststop":[]}`],
    ['masks for each CPU', '"/proc/interrupts"', '"/sys/devices/system/cpu/cpu9/thermal_throttle"'],
  ])('%s', async (_what, from, to) => {
    const guest = await guestOf({ container: { securityContext: { privileged: true } } });
    expect(refusalsOf(guest, changed(guest, from, to))).toEqual([]);
  });

  it('a privileged container to lack only capabilities that its node may lack', async () => {
    const guest = await guestOf({ container: { securityContext: { privileged: true } } });
    expect(refusalsOf(guest, changed(guest, '"CAP_SYS_RESOURCE",', ''))).toEqual([]);
    expect(refusalsOf(guest, changed(guest, '"CAP_SYS_ADMIN",', ''))[0]).toBe(
      'CreateContainerRequest app: capabilities',
    );
    const plain = await guestOf({
      container: { securityContext: { capabilities: { add: ['BPF'] } } },
    });
    expect(refusalsOf(plain, changed(plain, ',"CAP_BPF"', ''))).not.toEqual([]);
  });

  it('no writable /sys in the sandbox of a pod without a privileged container', async () => {
    const guest = await guestOf({});
    const [first] = refusalsOf(guest, changed(guest, '"nodev","ro"', '"nodev","rw"'));
    expect(first).toBe('CreateContainerRequest SANDBOX: mounts');
  });

  it('GPUs that were plugged in before it booted', async () => {
    const guest = await guestOf({ container: { resources: { limits: { 'nvidia.com/pgpu': 1 } } } });
    const life = lifeOf(guest.hosted).map((one) => {
      return 'devices' in one.request ? { ...one, request: { ...one.request, devices: [] } } : one;
    });
    expect(refusalsOf(guest, life)).toEqual([]);
    expect(describePolicy(guest.policy)).toContain('  GPUs: 1, passed through by the host');
  });

  it('a kernel setting whose name the pod writes with slashes', async () => {
    const sysctls = [{ name: 'net/ipv4/conf/eth0.5/rp_filter', value: '1' }];
    const guest = await guestOf({ spec: { securityContext: { sysctls } } });
    const life = changed(guest, 'net/ipv4/conf/eth0.5/rp_filter', 'net.ipv4.conf.eth0/5.rp_filter');
    expect(refusalsOf(guest, life)).toEqual([]);
  });

  const LONG = 'production-europe-payments-reconciliation-background-workers';

  it.each([
    ['Deployment', LONG, `${LONG.slice(0, 58)}x2x4z`],
    ['DaemonSet', LONG.slice(0, 58), `${LONG.slice(0, 58)}x2x4z`],
    ['Deployment', LONG.slice(0, 55), `${LONG.slice(0, 55)}-7dx2x4z`],
    ['Job', LONG.slice(0, 56), `${LONG.slice(0, 53)}-100-x2x4z`],
  ])('the name that Kubernetes cuts for a %s %s', async (kind, name, podName) => {
    const env = [{ name: 'POD', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }];
    const { policy, hosted } = await guestOf({ kind, name, container: { env } });
    expect(refusalsOf({ policy, hosted: { ...hosted, name: podName } })).toEqual([]);
    expect(refusalsOf({ policy, hosted: { ...hosted, name: 'other-x2x4z' } })[0]).toBe(
      'CreateContainerRequest app: environment',
    );
  });
});

describe('no policy is made for a pod that could never start:', () => {
  const capabilities = (changes: object): Case => ({
    container: { securityContext: { capabilities: changes } },
  });

  it.each<readonly [string, Case]>([
    ['capabilities.add[0]', capabilities({ add: ['CAP_NET_ADMIN'] })],
    ['capabilities.drop[0]', capabilities({ drop: ['CAP_NET_RAW'] })],
    ['capabilities.add[1]', capabilities({ add: ['net_admin', 'NETADMIN'] })],
    ['hostNetwork', { spec: { hostNetwork: true } }],
    ['hostPID', { spec: { hostPID: true } }],
    ['hostIPC', { spec: { hostIPC: true } }],
    ['hostUsers', { spec: { hostUsers: false } }],
    ['mountPath', { container: mounted('/srv//data'), spec: MEMORY }],
    [
      'volumeMounts[0]',
      { container: mounted('/dev/shm'), spec: { volumes: [{ name: 'data', emptyDir: {} }] } },
    ],
    ['nvidia.com/pgpu', { container: { resources: { limits: { 'nvidia.com/pgpu': '500m' } } } }],
  ])('%s', async (path, one) => {
    await expect(guestOf(one)).rejects.toMatchObject({
      code: 'KUBERNETES_FIELD_INVALID',
      fields: { path: expect.stringContaining(path) as string },
    });
  });
});

it('a policy of an earlier version is read with defaults for the fields it lacks', async () => {
  const { rego } = await guestOf({});
  const earlier = rego.replaceAll(/^ *"(gpus|rootPropagation)": .*\n/gm, '');
  expect(earlier).not.toBe(rego);
  expect(readPolicyRego(earlier)?.pod).toEqual(readPolicyRego(rego)?.pod);
});
