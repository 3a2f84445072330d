/** `witan install` and `witan generate` for peer pods. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Desk, type Said } from '../support/desk.ts';

const GUEST = {
  tee: 'snp',
  products: ['Genoa'],
  minimumTcb: { bootloader: 1, tee: 0, snp: 1, microcode: 1 },
  measurement: ['cd'.repeat(48)],
};
const AZURE = {
  tee: 'az-snp',
  hardware: { ...GUEST, hostData: '00'.repeat(32) },
  pcrs: Object.fromEntries([4, 9, 11, 12].map((pcr) => [pcr, [pcr.toString(16).repeat(64)]])),
  secureBoot: false,
};
const IMAGE = `registry.example.com/app@sha256:${'7'.repeat(64)}`;
const pod = (name: string, runtimeClass: string): string => `---
apiVersion: v1
kind: Pod
metadata: { name: ${name} }
spec: { runtimeClassName: ${runtimeClass}, containers: [{ name: app, image: "${IMAGE}" }] }
`;
const [CLOUD, METAL] = [pod('cloud', 'kata-remote'), pod('metal', 'kata-qemu-snp')];

let desk: Desk;
let [common, azure, metal]: [string[], string[], string[]] = [[], [], []];

beforeEach(async () => {
  desk = await Desk.open();
  await desk.witan(['owner', 'create', '--name', 'alice', '--out', desk.directory]);
  common = ['--reference-values', desk.path('values.json'), '--owner', desk.path('alice.pub.pem')];
  azure = ['--azure-values', await desk.write('azure.json', [AZURE]), '--hardened-image'];
  metal = ['--reference-values-from', await desk.write('guest.json', GUEST)];
});

afterEach(() => desk.close());

function install(tee: string, ...more: readonly string[]): Promise<Said> {
  const image = `--image=registry.example.com/witan/coordinator@sha256:${'1'.repeat(64)}`;
  return desk.witan(['install', '--tee', tee, image, ...common, ...more]);
}

async function generate(yaml: string, ...more: readonly string[]): Promise<Said> {
  const images = await desk.write('images.json', { [IMAGE]: { config: { Entrypoint: ['/app'] } } });
  return await desk.witan([
    'generate',
    `--file=${await desk.write('app.yaml', yaml)}`,
    `--image-configurations=${images}`,
    `--initializer-image=registry.example.com/witan/initializer@sha256:${'2'.repeat(64)}`,
    `--out=${desk.path('made')}`,
    '--json',
    ...common,
    ...more,
  ]);
}

/** The subjects of the protections with this id. */
function subjectsOf({ stdout }: Said, id: string, level: string): readonly string[] {
  const { protections } = JSON.parse(stdout) as {
    protections: { items: { id: string; level: string; subjects: string[] }[] };
  };
  const items = protections.items.filter((one) => one.id === id && one.level === level);
  return [...new Set(items.flatMap(({ subjects }) => subjects))];
}

it('installs without disks, schedules backups, and says what a total loss means', async () => {
  const { stdout, stderr } = await install('az-snp', ...azure);
  expect(stderr).toContain('If all replicas stop at once');
  expect(stdout).not.toMatch(/volumeDevices|volumeClaimTemplates|configfs/);
  expect(stdout).toMatch(/kind: CronJob.*example\.com\/witan\/cli.*kata-remote/s);
  const [, digest = ''] = /"initData": "(\w+)"/.exec(await desk.read('values.json')) ?? [];
  expect(stdout).toContain(`"initData":"${digest}"`);
  expect(await desk.read('coordinator-initdata', digest)).toMatch(/"aa.toml".*"cdh.toml"/s);
  expect((await install('az-snp', '--upgrade-from', desk.path('values.json'))).stdout).toBe(stdout);
  expect((await generate(METAL)).stdout).toContain('CLI_GUEST_NOT_MEASURED');
});

it("requires the owner's statement about the image (I13)", async () => {
  expect((await install('az-snp', ...azure.slice(0, 2))).stderr).toContain('--hardened-image');
  await install('az-snp', ...azure);
  const values = await desk.read('values.json');
  await desk.write('values.json', values.replace('"hardenedImage": true,', ''));
  expect((await generate(CLOUD)).stdout).toContain('peerPods.hardenedImage');
});

it('refuses values and classes of another platform', async () => {
  expect((await install('az-snp', ...metal)).stderr).toContain('--azure-values');
  expect((await install('az-tdx', ...azure)).stderr).toContain('an entry for az-tdx');
  expect((await install('az-snp', ...azure, '--runtime-class=kata-qemu-snp')).stderr).toContain(
    'such as kata-remote',
  );
  await install('snp', ...metal);
  expect((await generate(CLOUD)).stdout).toMatch(/--azure-values.*AWS and GCP/);
});

it.each([
  ['snp', ['cloud']],
  ['az-snp', ['Coordinators', 'cloud']],
])('spans both platforms with Coordinators on %s', async (tee, onAzure) => {
  await install(tee, ...azure, ...metal);
  const said = await generate(CLOUD + METAL);
  expect(said.code, said.stdout).toBe(0);
  expect(JSON.parse(await desk.read('made', 'manifest.json'))).toMatchObject({
    workloads: { cloud: { referenceValues: [AZURE] }, metal: { referenceValues: [GUEST] } },
  });
  expect(subjectsOf(said, 'pod-image', 'host')).toEqual(onAzure);
  expect(subjectsOf(said, 'peer-pod', 'host')).toEqual([]);
  expect(subjectsOf(said, 'redirected-pulls', 'host')).toEqual(['metal']);
  for (const id of ['peer-pod', 'own-containers', 'start-gate'])
    expect(subjectsOf(said, id, 'missing')).toEqual([]);
});

it('keeps the guests on bare metal in an upgrade on Azure', async () => {
  await install('az-snp', ...azure, ...metal);
  const upgrade = ['--upgrade-from', desk.path('values.json'), '--runtime-class=kata-remote-b'];
  expect((await install('az-snp', ...upgrade)).stdout).toContain('kata-remote-b');
  const said = await generate(CLOUD + METAL);
  expect(said.code, said.stdout).toBe(0);
});

it('refuses a single replica, whose every restart would be a total loss (I14)', async () => {
  expect((await install('az-snp', ...azure, '--replicas=1')).stderr).toMatch(/CLI_USAGE.*memory/);
});

it('reports initdata for bare metal that a manifest accepts on Azure', async () => {
  await desk.write('guest.json', { coordinators: GUEST, workload: AZURE });
  await install('snp', ...metal);
  expect(subjectsOf(await generate(METAL), 'peer-pod', 'missing')).toEqual(['metal']);
});

it('carries the container runtime from install to upgrades and workloads (I13)', async () => {
  const onCriO = (said: Said) => subjectsOf(said, 'container-runtime', 'host');
  const { stdout } = await install('az-snp', ...azure, '--container-runtime=cri-o');
  const upgrade = ['--upgrade-from', desk.path('values.json')];
  expect((await install('az-snp', ...upgrade)).stdout).toBe(stdout);
  const said = await generate(CLOUD);
  expect(onCriO(said)).toEqual(['Coordinators', 'cloud']);
  expect(subjectsOf(said, 'own-containers', 'missing')).toEqual([]);
  expect(onCriO(await generate(CLOUD, '--container-runtime=containerd'))).toEqual(['Coordinators']);
  const back = await install('az-snp', ...upgrade, '--container-runtime=containerd');
  expect(back.stderr).toContain('Changed --container-runtime from cri-o to containerd');
});

it('takes only a known container runtime, also from the configuration file', async () => {
  const configured = async (name: string): Promise<Said> => {
    const config = await desk.write('witan.yaml', `options: { container-runtime: ${name} }\n`);
    return await generate(CLOUD, '--config', config);
  };
  await install('az-snp', ...azure);
  const values = await desk.read('values.json');
  await desk.write('values.json', values.replace(/,\s*"containerRuntime": "containerd"/, ''));
  expect(subjectsOf(await generate(CLOUD), 'container-runtime', 'host')).toEqual([]);
  expect(subjectsOf(await configured('cri-o'), 'container-runtime', 'host')).toEqual(['cloud']);
  expect((await configured('crio')).stdout).toContain('containerd or cri-o');
  expect((await generate(CLOUD, '--container-runtime=crio')).code).toBe(2);
  await desk.write('values.json', values.replace('"containerd"', '"crio"'));
  expect((await generate(CLOUD)).stdout).toContain('installation.containerRuntime');
});
