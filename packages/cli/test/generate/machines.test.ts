/** `witan generate`: the size of each pod's machine, and the digests for that size. */
import { gzipSync } from 'node:zlib';
import { INITDATA_ANNOTATION, writeInitdata } from '@witan/manifest';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Desk, type Said } from '../support/desk.ts';
import { digestOf, IMAGE, KataFixture, SNP_RS, TCB } from '../support/kata-fixture.ts';

const GO = 'kata-qemu-snp';
const APP = `registry.example.com/app@sha256:${'22'.repeat(32)}`;

let desk: Desk;
let kata: KataFixture;

beforeEach(async () => {
  desk = await Desk.open();
  kata = await KataFixture.on(desk);
  await kata.measure(SNP_RS, ...TCB, '--max-vcpus', '8');
  await kata.measure(GO, ...TCB, '--max-vcpus', '8', '--into', desk.path('guest.json'));
  await kata.install('snp');
  await desk.witan(['owner', 'create', '--name', 'alice', '--out', desk.path('keys')]);
});

afterEach(async () => {
  await desk.close();
});

interface Pod {
  readonly runtimeClassName?: string;
  /** One container for each. */
  readonly limits?: readonly object[];
  readonly annotations?: object;
  readonly spec?: object;
  readonly imageMiB?: number;
}

async function generate(pod: Pod, ...more: readonly string[]): Promise<Said> {
  const { runtimeClassName = SNP_RS, limits = [{}], annotations = {}, imageMiB = 1 } = pod;
  const containers = limits.map((one, at) => ({
    name: `c${at}`,
    image: APP,
    resources: { limits: one },
  }));
  const spec = { runtimeClassName, containers, ...pod.spec };
  const object = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'app', annotations }, spec };
  const images = { [APP]: { Cmd: ['/app'], Size: imageMiB * 2 ** 20 } };
  return await desk.witan([
    'generate',
    `--file=${await desk.write('pod.json', object)}`,
    `--reference-values=${desk.path('values.json')}`,
    `--image-configurations=${await desk.write('images.json', images)}`,
    `--owner=${desk.path('keys/alice.pub.pem')}`,
    `--initializer-image=${IMAGE}`,
    `--out=${desk.path('made')}`,
    ...more,
  ]);
}

async function machineOf(pod: Pod, ...more: readonly string[]): Promise<unknown> {
  const { stdout, stderr } = await generate(pod, '--json', ...more);
  const { workloads } = JSON.parse(stdout) as { workloads?: [{ machine: unknown }] };
  return workloads?.[0].machine ?? stdout + stderr;
}

async function accepted(): Promise<unknown> {
  const manifest = JSON.parse(await desk.read('made/manifest.json')) as {
    workloads: { app: { referenceValues: { measurement: unknown }[] } };
  };
  return manifest.workloads.app.referenceValues.flatMap(({ measurement }) => measurement);
}

describe('a pod’s machine', () => {
  it.each([SNP_RS, GO])('keeps the default size without limits: %s', async (runtimeClassName) => {
    expect(await machineOf({ runtimeClassName })).toEqual({
      vcpus: 1,
      memoryMiB: 2048,
      applicationVcpus: 1,
      alternative: null,
    });
  });

  it('gets the digest of its class and size, and no other', async () => {
    const limits = [{ cpu: 1, memory: '1Gi' }];
    const [rust, go] = await kata.guests();
    expect((await generate({ limits })).stdout).toContain('2 vCPUs, 1344 MiB');
    expect(await accepted()).toEqual([digestOf(rust.commandLine, 2)]);
    const { stdout, stderr } = await generate({ limits }, '--runtime-class', GO);
    expect(stdout).toContain('3 vCPUs (2 without Witan’s containers), 3264 MiB');
    expect(stderr).not.toContain('former reference values');
    expect(await accepted()).toEqual([digestOf(go?.commandLine ?? '', 3)]);
    expect(await desk.read('made/pod.json')).toMatch(/"runtimeClassName": ?"kata-qemu-snp"/);
  });

  it('gets both digests if only some containers have limits', async () => {
    const machine = await machineOf({ limits: [{ cpu: '2', memory: '1Gi' }, {}] });
    expect(machine).toMatchObject({ vcpus: 3, alternative: { vcpus: 1, memoryMiB: 2048 } });
    const [{ commandLine }] = await kata.guests();
    expect(await accepted()).toEqual([digestOf(commandLine, 3), digestOf(commandLine, 1)]);
  });

  it('counts init containers, sidecars and pod-level limits as the kubelet does', async () => {
    const init = (name: string, cpu: string, more = {}): object => {
      return { name, image: APP, resources: { limits: { cpu, memory: '1Gi' } }, ...more };
    };
    const initContainers = [init('side', '1', { restartPolicy: 'Always' }), init('once', '4')];
    const limits = [{ cpu: '1', memory: '1Gi' }];
    expect(await machineOf({ limits, spec: { initContainers } })).toMatchObject({
      vcpus: 6,
      memoryMiB: 2368,
    });
    const resources = { limits: { cpu: '0.6', memory: '1e9' } };
    expect(await machineOf({ spec: { resources } })).toMatchObject({ vcpus: 1, memoryMiB: 1082 });
  });

  it('follows the annotations for Witan’s containers', async () => {
    const annotations = {
      'witan.dev/renewer-resources': 'memory=512Mi',
      'witan.dev/initializer-resources': 'cpu=3, memory=300Mi',
    };
    const machine = await machineOf({ annotations, limits: [{ cpu: '500m', memory: '1Gi' }] });
    expect(machine).toMatchObject({ vcpus: 4, memoryMiB: 1664 });
  });

  it.each<[Pod, string]>([
    [{ limits: [{ cpu: 8 }] }, 'CLI_GUEST_NOT_MEASURED'],
    [{ runtimeClassName: 'kata-qemu-tdx' }, 'CLI_GUEST_NOT_MEASURED'],
    [
      { annotations: { 'io.katacontainers.config.hypervisor.kernel_params': 'a' } },
      'CLI_GUEST_NOT_MEASURED',
    ],
    [{ limits: [{ cpu: 'one' }] }, 'KUBERNETES_FIELD_INVALID'],
    [{ annotations: { 'witan.dev/renewer-resources': 'cpu=0' } }, 'KUBERNETES_FIELD_INVALID'],
    [{ annotations: { 'witan.dev/renewer-resources': 'gpu=1' } }, 'KUBERNETES_FIELD_INVALID'],
  ])('is refused for %j', async (pod, error) => {
    const { code, stderr } = await generate(pod);
    expect([code, stderr.includes(error)]).toEqual([2, true]);
  });
});

it('tells of a minimum TCB of zeros', async () => {
  const zeros = ['--minimum-tcb', 'Genoa:bootloader=0,tee=0,snp=0,microcode=0'];
  await kata.measure(
    SNP_RS,
    ...zeros,
    '--into',
    desk.path('values.json'),
    '--out',
    desk.path('values.json'),
  );
  const { stdout, stderr } = await generate({});
  expect(stdout + stderr).toContain('minimum TCB is zero');
});

it('blocks plain HTTP in the pulls of a closed guest, and says where it cannot', async () => {
  const warningsOf = async (annotations: object): Promise<string> =>
    (await generate({ runtimeClassName: GO, annotations })).stderr;
  expect(await warningsOf({})).not.toContain('plain HTTP');
  expect(await desk.read('made/initdata/app.toml')).toContain('http_proxy = "http://127.0.0.1:0"');
  expect(await warningsOf({ 'witan.dev/registry-no-proxy': '.lan' })).toContain('plain HTTP for');
  const own = gzipSync(writeInitdata({ 'cdh.toml': 'kbc.name = "cc_kbc"\n' })).toString('base64');
  expect(await warningsOf({ [INITDATA_ANNOTATION]: own })).toContain('plain HTTP without');
});

describe('a pod’s memory', () => {
  const limits = [{ memory: '1Gi' }];
  const volumes = [{ name: 'cache', emptyDir: { medium: 'Memory', sizeLimit: '1200Mi' } }];

  it.each<[Pod, string]>([
    [{ imageMiB: 900 }, '2048 MiB, at most 971 for images, and its images need at least 1056'],
    [{ limits: [...limits, {}], imageMiB: 600 }, 'its images need at least 756'],
    [{ limits, spec: { volumes } }, 'up to 1216 MiB of memory volumes; raise its memory limit'],
    [{ limits: [{ cpu: 1 }] }, 'at least 157 MiB; set a memory limit'],
  ])('gets a warning for %j', async (pod, warning) => {
    const { code, stderr } = await generate(pod);
    expect(stderr).toContain(warning);
    expect(code).toBe(0);
  });

  it('is refused if the images cannot fit, unless they go to a disk', async () => {
    const { code, stderr } = await generate({ limits, imageMiB: 600 });
    expect(stderr).toMatch(/CLI_GUEST_TOO_SMALL.*756 MiB.*at most 626/s);
    expect(code).toBe(2);
    const volumeDevices = [{ name: 'disk', devicePath: '/dev/trusted_store' }];
    const spec = {
      containers: [{ name: 'app', image: APP, resources: { limits: limits[0] }, volumeDevices }],
      volumes: [{ name: 'disk', persistentVolumeClaim: { claimName: 'disk' } }],
    };
    expect(await generate({ spec, imageMiB: 600 })).toMatchObject({ code: 0 });
  });

  it('holds images outside the small /run of runtime-rs', async () => {
    const isMoved = async (pod: Pod): Promise<boolean> => {
      expect((await generate(pod)).code).toBe(0);
      return (await desk.read('made/initdata/app.toml')).includes('work_dir = "/dev/shm/');
    };
    expect([await isMoved({}), await isMoved({ runtimeClassName: GO })]).toEqual([true, false]);
  });

  it('follows the pod’s own cdh.toml, which has to be usable', async () => {
    const withOwn = async (text: string): Promise<string> => {
      const packed = gzipSync(writeInitdata({ 'cdh.toml': text })).toString('base64');
      const annotations = { [INITDATA_ANNOTATION]: packed };
      return (await generate({ limits, imageMiB: 100, annotations })).stderr;
    };
    expect(await withOwn('kbc.name = "cc_kbc"\n')).toContain('at most 250 for images');
    expect(await withOwn('[image]\n')).toContain('CLI_GUEST_CONFIG_INVALID');
  });

  it('gets none if everything fits', async () => {
    const { code, stderr } = await generate({ limits, imageMiB: 450 });
    expect([code, stderr.includes('MiB')]).toEqual([0, false]);
  });
});
