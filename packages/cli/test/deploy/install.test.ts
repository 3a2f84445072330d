/** `witan install`, which needs no cluster. */
import { stat } from 'node:fs/promises';
import { gunzipSync } from 'node:zlib';
import { authority, makeP256Certificate, p256Key, pemOf } from '@witan/attestation/testing';
import { readInitdata } from '@witan/manifest';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { withAutoUnseal } from '../../src/installation/auto-unseal.ts';
import type { SimulatedTee } from '../../src/index.ts';
import { Desk, type Said } from '../support/desk.ts';

const GUEST = {
  tee: 'snp',
  products: ['Genoa'],
  minimumTcb: { bootloader: 1, tee: 0, snp: 1, microcode: 1 },
  measurement: ['cd'.repeat(48)],
};
const PLACEMENT = [
  '--toleration=tee=snp:NoSchedule',
  '--toleration=gpu',
  '--node-selector=example.com/tee=true',
  '--image-pull-secret=registry',
];
const digest = (byte: string): string => `sha256:${byte.repeat(32)}`;

/** Hardware whose root is known by its key, which is made once. */
function fakeTee(): SimulatedTee {
  let made = 0;
  return {
    create: ({ previousSecret }) => {
      made += previousSecret === undefined ? 1 : 0;
      const files = previousSecret ?? { 'root.pem': `key ${made}\n` };
      const root = Buffer.from(files['root.pem'] ?? '')
        .toString('hex')
        .padEnd(64, '0');
      const values = { ...GUEST, developmentRoots: [root] };
      return Promise.resolve({ files, coordinatorValues: [values], workloadValues: [values] });
    },
  };
}

interface Values {
  readonly coordinators: readonly { readonly hostData: string }[];
}

let desk: Desk;
let values = '';

beforeEach(async () => {
  desk = await Desk.open();
  desk.simulatedTee = fakeTee();
  values = desk.path('values.json');
  const entry = (name: string, byte: string): object => ({
    name: `localhost/witan/${name}`,
    digest: digest(byte),
  });
  await desk.write('images.json', {
    node: 'v26.10.0',
    images: {
      coordinator: entry('coordinator', '11'),
      'simulated-coordinator': entry('simulated-coordinator', '22'),
    },
  });
});

afterEach(async () => {
  await desk.close();
});

function install(...more: readonly string[]): Promise<Said> {
  const argv = ['install', '--reference-values', values, ...more];
  return desk.witan(argv, undefined, { WITAN_IMAGES: desk.path('images.json') });
}

/** The Coordinators' measured configuration in what `kubectl apply` gets. */
function measuredIn(yaml: string): unknown {
  const packed = /cc_init_data: (\S+)/.exec(yaml)?.[1] ?? '';
  const initdata = new Uint8Array(gunzipSync(Buffer.from(packed, 'base64')));
  return JSON.parse(readInitdata(initdata).get('witan.json') ?? '');
}

async function hostDataIn(path: string): Promise<readonly string[]> {
  const { coordinators } = JSON.parse(await desk.read(path)) as Values;
  return coordinators.map(({ hostData }) => hostData);
}

describe('install --auto-unseal', () => {
  const onSnp = async (...more: readonly string[]): Promise<Said> => {
    const from = await desk.write('guest.json', { coordinators: [GUEST] });
    return await install('--tee=snp', '--reference-values-from', from, ...more);
  };

  it('is off by default, says what a power cut means, and stays on in upgrades (I13)', async () => {
    const isOn = async (...more: readonly string[]): Promise<boolean> => {
      const { stdout, stderr } = await onSnp('--allow-host-readable-login', ...more);
      const isMeasured = JSON.stringify(measuredIn(stdout)).includes('snp-derived-key');
      expect(stdout.includes('path: /dev/sev-guest')).toBe(isMeasured);
      expect(stderr.includes('the host can unseal old copies')).toBe(isMeasured);
      expect(stderr.includes('no pod starts until owners')).toBe(!isMeasured);
      return isMeasured;
    };
    const upgrade = `--upgrade-from=${values}`;
    expect(await isOn()).toBe(false);
    expect(await isOn(upgrade, '--auto-unseal')).toBe(true);
    expect(await isOn(upgrade, '--replicas=5')).toBe(true);
    expect(await isOn(upgrade, '--settings', await desk.write('settings.json', {}))).toBe(true);
    expect(await isOn(upgrade, '--no-auto-unseal')).toBe(false);
  });

  it('stops unless the owner accepts that the host may derive the key (I13)', async () => {
    const file = await desk.write('settings.json', { sealing: { provider: 'snp-derived-key' } });
    for (const option of ['--auto-unseal', `--settings=${file}`]) {
      const stderr = expect.stringContaining('--allow-host-readable-login') as string;
      expect(await onSnp(option)).toMatchObject({ code: 2, stdout: '', stderr });
    }
  });

  it.each(['tdx', 'az-snp'])('is refused on %s', async (tee) => {
    const { code, stderr } = await install(`--tee=${tee}`, '--auto-unseal');
    expect([code, stderr]).toEqual([2, expect.stringContaining('for other hardware')]);
  });

  it.each([true, false])('never replaces Vault: %s', (isWanted) => {
    const vault = { sealing: { provider: 'vault-transit' } };
    expect(() => withAutoUnseal(isWanted, 'snp', vault, vault)).toThrow(
      expect.objectContaining({ code: 'CLI_USAGE' }) as Error,
    );
  });
});

describe('install --simulated', () => {
  it('prints YAML alone, and writes what generate reads', async () => {
    const said = await install('--simulated', '--namespace', 'shop');
    expect(said.code).toBe(0);
    expect(said.stdout).toMatch(/^# SIMULATED/);
    expect(said.stdout).toContain(`image: localhost/witan/simulated-coordinator@${digest('22')}`);
    expect(said.stderr).toContain('SIMULATED TEE');
    expect(JSON.parse(await desk.read('values.json'))).toMatchObject({
      coordinatorEndpoints: ['witan.shop.svc:7070', 'witan-all.shop.svc:7070'],
      simulated: { secretName: 'witan-simulated-tee', runtimeClassName: 'kata-simulated' },
    });
    expect((await stat(desk.path('witan-simulated-tee.json'))).mode & 0o777).toBe(0o600);
  });

  it('serves the key broker only on request, and keeps it in upgrades', async () => {
    const isServed = async (...more: readonly string[]): Promise<boolean> => {
      const { stdout } = await install('--simulated', ...more);
      const address = (await desk.read('values.json')).includes(
        'witan-key-broker.default.svc:7072',
      );
      expect(stdout.includes('name: WITAN_KEY_BROKER')).toBe(address);
      expect(stdout.includes('name: witan-key-broker')).toBe(address);
      return address;
    };
    expect(await isServed()).toBe(false);
    expect(await isServed('--upgrade-from', values, '--key-broker')).toBe(true);
    expect(await isServed('--upgrade-from', values, '--replicas', '5')).toBe(true);
    expect(await isServed('--upgrade-from', values, '--no-key-broker')).toBe(false);
  });

  it('says the same when it is run again, with the keys that are there', async () => {
    const first = await install('--simulated');
    const second = await install('--simulated');
    expect(second).toMatchObject({ code: first.code, stdout: first.stdout });
    // Only the first gives the cluster a name.
    expect(first.stderr.startsWith(second.stderr)).toBe(true);
    expect(first.stderr.slice(second.stderr.length)).toMatch(/^Context witan names/);
  });

  it('replaces no installation without being told', async () => {
    await install('--simulated');
    const before = await desk.read('values.json');
    const said = await install('--simulated', '--replicas', '5');
    expect(said.code).toBe(2);
    expect(said.stdout).toBe('');
    expect(said.stderr).toContain('CLI_INSTALLED_ALREADY');
    expect(await desk.read('values.json')).toBe(before);
  });

  it('is refused by a program without simulated hardware', async () => {
    desk.simulatedTee = undefined;
    const said = await install('--simulated');
    expect(said.code).toBe(2);
    expect(said.stderr).toContain('CLI_USAGE');
  });
});

describe('install --owner', () => {
  const owner = (name: string): readonly string[] => ['--owner', desk.path(`${name}.pub.pem`)];

  beforeEach(async () => {
    for (const name of ['alice', 'bob']) {
      await desk.witan(['owner', 'create', '--name', name, '--out', desk.directory]);
    }
  });

  it('measures the first owners, and an upgrade keeps them (I12)', async () => {
    const said = await install('--simulated', ...owner('alice'), ...owner('bob'), '--threshold=2');
    const keys = [await desk.read('alice.pub.pem'), await desk.read('bob.pub.pem')].toSorted();
    expect(measuredIn(said.stdout)).toMatchObject({ firstOwners: { keys, threshold: 2 } });
    expect(said.stderr).not.toContain('without --owner');
    const upgraded = await install('--simulated', '--replicas', '5', '--upgrade-from', values);
    expect(measuredIn(upgraded.stdout)).toMatchObject({ firstOwners: { keys, threshold: 2 } });
  });

  it('warns where it is missing (I13)', async () => {
    const said = await install('--simulated');
    expect(said.stderr).toContain('without --owner');
    expect(measuredIn(said.stdout)).not.toHaveProperty('firstOwners');
  });

  it('refuses a threshold that the keys cannot meet', async () => {
    for (const keys of [[], owner('alice'), [...owner('alice'), ...owner('alice')]]) {
      const said = await install('--simulated', ...keys, '--threshold', '2');
      expect(said).toMatchObject({ code: 2, stdout: '' });
    }
  });
});

describe('install --settings', () => {
  const pem = makeP256Certificate({
    subject: 'Vault',
    issuer: 'Vault',
    organisation: 'Test',
    key: p256Key(),
    signer: p256Key(),
    serial: 1,
    notBefore: Date.UTC(2026, 0),
    notAfter: Date.UTC(2036, 0),
    extensions: authority(0),
  });
  const certificateAuthorities = Buffer.from(pemOf(pem)).toString();
  const login = { method: 'kubernetes', role: 'witan' };
  const address = 'https://vault.example.com:8200';
  const sealing = { provider: 'vault-transit', address, certificateAuthorities, key: 'witan' };
  const endpoints = ['https://etcd.example.com:2379'];
  const floorKeeper = { provider: 'etcd', endpoints, certificateAuthorities };
  const withSettings = async (settings: unknown, ...more: readonly string[]): Promise<Said> =>
    install('--simulated', '--settings', await desk.write('settings.json', settings), ...more);

  it('has them measured, and keeps them in upgrades until others are given', async () => {
    const settings = { sealing: { ...sealing, login }, floorKeeper };
    const said = await withSettings(settings);
    expect(said.code, said.stderr).toBe(0);
    expect(measuredIn(said.stdout)).toMatchObject(settings);
    expect(said.stdout).toContain('serviceAccountToken');
    expect((await withSettings(settings)).stdout).toBe(said.stdout);

    const upgrade = ['--replicas', '5', '--upgrade-from', values];
    const next = await install('--simulated', ...upgrade);
    expect(next.stderr).toContain('sealing and floorKeeper');
    expect(measuredIn(next.stdout)).toMatchObject(settings);
    expect((await install('--upgrade-done')).code).toBe(0);
    const keeperAlone = measuredIn((await withSettings({ floorKeeper }, ...upgrade)).stdout);
    expect(keeperAlone).toMatchObject({ floorKeeper });
    expect(keeperAlone).not.toHaveProperty('sealing');
    const none = measuredIn((await withSettings({}, ...upgrade)).stdout);
    expect(none).not.toHaveProperty('floorKeeper');
  });

  it('accepts port 443 in every address', async () => {
    const said = await withSettings({
      sealing: { ...sealing, address: 'https://vault.example.com:443', login },
      floorKeeper: { ...floorKeeper, endpoints: ['https://etcd.example.com:443'] },
    });
    expect(said.code, said.stderr).toBe(0);
  });

  it.each([
    ['sealing.key', { sealing: { ...sealing, key: '', login } }],
    ['sealing.tokenFile', { sealing: { ...sealing, tokenFile: '/etc/token' } }],
    ['floorKeeper.endpoints[0]', { floorKeeper: { ...floorKeeper, endpoints: ['http://a:1'] } }],
    ['aa.toml', { 'aa.toml': './aa.toml' }],
    ['aa.toml', { 'aa.toml': { url: 'a' } }],
    ['cdh.toml', { 'cdh.toml': "cert = '''a'''\n" }],
    ['floorkeeper', { floorkeeper: floorKeeper }],
    ['an object', []],
  ])('names %s and writes nothing', async (path, settings) => {
    const said = await withSettings(settings);
    expect(said.code).toBe(2);
    expect(said.stdout).toBe('');
    expect(said.stderr).toContain('CLI_USAGE');
    expect(said.stderr).toContain(path);
    await expect(desk.read('values.json')).rejects.toThrow('ENOENT');
  });

  describe('on real hardware (I13)', () => {
    const jwtUrl = 'http://127.0.0.1:8006/aa/token?token_type=kbs';
    const attested = { ...sealing, login: { method: 'jwt', role: 'witan', jwtUrl } };
    const aa = (url: string): string => `[token_configs.kbs]\nurl = "${url}"\n`;
    const onHardware = async (settings: unknown, ...more: readonly string[]): Promise<Said> => {
      const from = await desk.write('guest.json', { coordinators: [GUEST] });
      const given =
        settings === undefined ? [] : ['--settings', await desk.write('settings.json', settings)];
      const hardware = ['--tee=snp', '--registry=registry.example.com'];
      return await install(...hardware, '--reference-values-from', from, ...given, ...more);
    };

    it('measures aa.toml and cdh.toml, and keeps them in upgrades', async () => {
      const texts = {
        'aa.toml': aa('https://kbs.example.com'),
        'cdh.toml': 'kbc.name = "cc_kbc"\n',
      };
      const first = await onHardware({ sealing: attested, ...texts });
      const next = await onHardware(undefined, '--replicas', '5', '--upgrade-from', values);
      for (const { stdout, stderr } of [first, next]) {
        expect(stderr).not.toMatch(/Warning: (?!without --owner|.* lack the kernel command line)/);
        const annotation = /H4sI[\w+/=]+/.exec(stdout)?.[0] ?? '';
        const measured = readInitdata(gunzipSync(Buffer.from(annotation, 'base64')));
        expect(Object.fromEntries(measured)).toMatchObject({
          ...texts,
          'cdh.toml':
            texts['cdh.toml'] + '\n[image.image_pull_proxy]\nhttp_proxy = "http://127.0.0.1:0"\n',
        });
      }
    });

    it('refuses jwtUrl without aa.toml', async () => {
      const said = await onHardware({ sealing: attested }, '--allow-host-readable-login');
      expect(said).toMatchObject({ code: 2, stdout: '' });
      expect(said.stderr).toContain('jwtUrl needs aa.toml');
    });

    it.each([
      { sealing: { ...sealing, login } },
      { sealing: { ...sealing, tokenFile: '/run/witan/token' } },
      { sealing: { ...sealing, login: { method: 'jwt', role: 'a', jwtFile: '/run/witan/jwt' } } },
      { sealing: attested, 'aa.toml': aa('http://kbs.example.com') },
      { sealing: attested, 'aa.toml': '# url = "https://kbs.example.com"\n' },
    ])(
      'needs an option for a login that the host can read, also in upgrades: %#',
      async (settings) => {
        const refused = await onHardware(settings);
        expect(refused).toMatchObject({ code: 2, stdout: '' });
        expect(refused.stderr).toContain('--allow-host-readable-login');
        const allowed = await onHardware(settings, '--allow-host-readable-login');
        expect(allowed.code).toBe(0);
        expect(allowed.stderr).toContain('Warning: the host can read the Vault credential');
        expect((await onHardware(undefined, '--upgrade-from', values)).code).toBe(2);
      },
    );

    it('takes --allow-old-tdx-kernel for TDX only', async () => {
      expect((await onHardware({}, '--allow-old-tdx-kernel')).stderr).toContain('--tee tdx');
    });
  });

  it('refuses a file without JSON, and damaged settings in the reference values', async () => {
    await desk.write('broken.json', '{');
    const broken = await install('--simulated', '--settings', desk.path('broken.json'));
    expect(broken.stderr).toContain('CLI_FILE_UNREADABLE');
    await withSettings({ floorKeeper });
    const document = JSON.parse(await desk.read('values.json')) as object;
    await desk.write('values.json', { ...document, settings: { floorKeeper: {} } });
    const said = await install('--simulated', '--upgrade-from', values);
    expect(said.stderr).toContain('CLI_REFERENCE_VALUES_INVALID');
    expect(said.stderr).toContain('settings.floorKeeper.provider');
  });
});

describe('install --upgrade-from', () => {
  it('lists new and old Coordinators, newest first, also when it is run again', async () => {
    await install('--simulated');
    const [first] = await hostDataIn('values.json');
    const upgrade = ['--simulated', '--replicas', '5', '--upgrade-from', values];
    const said = await install(...upgrade);
    expect(said.code).toBe(0);
    const [second, ...rest] = await hostDataIn('values.json');
    expect(rest).toEqual([first]);
    expect(second).not.toBe(first);
    expect((await install(...upgrade)).stdout).toBe(said.stdout);
    expect(await hostDataIn('values.json')).toEqual([second, first]);

    await install('--simulated', '--replicas', '3', '--upgrade-from', values);
    const [third, ...replaced] = await hostDataIn('values.json');
    expect(replaced).toEqual([second]);
    expect([first, second]).not.toContain(third);
  });

  it('may read a copy of what it replaces, and forgets old ones when told to', async () => {
    await install('--simulated');
    const [first] = await hostDataIn('values.json');
    const before = await desk.write('before.json', await desk.read('values.json'));
    const said = await install('--simulated', '--replicas', '5', '--upgrade-from', before);
    expect(said.stderr).toMatch(/Do not apply.*\nNext: witan upgrade --reference-values \S+\n$/);
    const [second, ...rest] = await hostDataIn('values.json');
    expect(rest).toEqual([first]);
    expect((await install('--upgrade-done')).stdout).toContain('only the new Coordinators');
    expect(await hostDataIn('values.json')).toEqual([second]);
    expect((await install('--upgrade-done')).stdout).toContain('no replaced');
  });

  it('keeps every option that it does not override', async () => {
    const kept = ['--name=vault', '--namespace=shop', '--replicas=5', '--storage=9Gi'];
    const more = ['--storage-class=fast', '--registry=example.com/w', '--kubernetes=1.20'];
    const first = await install('--simulated', ...kept, ...more, ...PLACEMENT);
    const again = await install('--simulated', '--upgrade-from', values);
    expect(again.stdout).toBe(first.stdout);
    expect(again.stderr).not.toMatch(/Changed|Assuming/);
    const cleared = await install('--simulated', '--upgrade-from', values, '--toleration', '');
    expect(cleared.stdout).not.toContain('tolerations');
    expect(cleared.stderr).toContain('Changed --toleration from tee=snp:NoSchedule,gpu to none');
    expect(measuredIn(cleared.stdout)).toEqual(measuredIn(first.stdout));
  });

  it('names the options that an older file does not record', async () => {
    await install('--simulated', '--namespace', 'shop', '--replicas', '5');
    const document = JSON.parse(await desk.read('values.json')) as object;
    await desk.write('values.json', { ...document, installation: undefined });
    const said = await install('--simulated', '--upgrade-from', values);
    expect(said.stdout).toContain('namespace: shop');
    expect(said.stderr).toContain('Assuming --replicas 3, --storage 2Gi');
  });

  it('puts cluster scale before apply, also when it is run again', async () => {
    await install('--simulated');
    for (const _run of [1, 2]) {
      const { stderr } = await install('--simulated', '--replicas=1', '--upgrade-from', values);
      expect(stderr).toMatch(/witan deploy.*witan cluster scale 1 .*kubectl apply.*witan recover/s);
    }
  });

  it('makes no new keys for running pods', async () => {
    await install('--simulated');
    const keys = ['--simulated-keys', desk.path('elsewhere.json')];
    const said = await install('--simulated', '--upgrade-from', values, ...keys);
    expect(said.code).toBe(2);
    expect(said.stderr).toContain('CLI_SIMULATED_KEYS_MISSING');
    await desk.write('elsewhere.json', '{"data": {"root.pem": "c2VjcmV0IQ="}');
    const damaged = await install('--simulated', '--upgrade-from', values, ...keys);
    expect(damaged.stderr).toContain('CLI_FILE_UNREADABLE');
    expect(damaged.stderr).not.toContain('c2VjcmV0');
  });
});

describe('install --tee', () => {
  it('takes what the guest image measures from its builder', async () => {
    const from = await desk.write('guest.json', { coordinators: [GUEST] });
    const said = await install('--tee', 'snp', '--reference-values-from', from);
    expect(said.stderr).not.toContain('SIMULATED');
    expect(said.stdout).toContain('runtimeClassName: kata-qemu-snp');
    expect(said.stdout).toContain('volumeMode: Block');
    expect(JSON.parse(await desk.read('values.json'))).toMatchObject({ workload: [GUEST] });
  });

  it('measures the reference values, so that different firmware can bootstrap (I14)', async () => {
    const from = await desk.write('guest.json', { coordinators: [GUEST] });
    const said = await install('--tee', 'snp', '--reference-values-from', from);
    expect(measuredIn(said.stdout)).toMatchObject({ peers: [GUEST] });
  });

  it('takes another guest image for an upgrade, with the old one beside it', async () => {
    const from = await desk.write('guest.json', { coordinators: [GUEST] });
    const argv = ['--tee', 'snp', '--reference-values-from', from];
    await install(...argv);
    const { coordinators: before } = JSON.parse(await desk.read('values.json')) as Values;
    await desk.write('guest.json', {
      coordinators: [{ ...GUEST, measurement: ['ef'.repeat(48)] }],
    });
    const refused = await install(...argv);
    expect(refused.code).toBe(2);
    expect(refused.stderr).toContain('CLI_INSTALLED_ALREADY');
    const upgrade = await install(...argv, '--upgrade-from', values);
    expect(upgrade.code).toBe(0);
    const { coordinators } = JSON.parse(await desk.read('values.json')) as Values;
    expect(coordinators.slice(1)).toEqual(before);
    expect((await install(...argv, '--upgrade-from', values)).stdout).toBe(upgrade.stdout);
  });

  it('goes into any namespace that Kubernetes has', async () => {
    const from = await desk.write('guest.json', { coordinators: [GUEST] });
    for (const namespace of ['2024-team', 'n'.repeat(63)]) {
      const argv = ['--tee', 'snp', '--reference-values-from', from, '--namespace', namespace];
      const said = await install(...argv, '--reference-values', desk.path(`${namespace}.json`));
      expect(said.code).toBe(0);
      expect(said.stdout).toContain(`namespace: ${namespace}\n`);
    }
  });

  it.each<[string, unknown]>([
    ['no list', { coordinators: 'x' }],
    ['another kind of hardware', { coordinators: [{ ...GUEST, tee: 'tdx' }] }],
    ['values that nothing meets', { coordinators: [{ ...GUEST, measurement: ['12'] }] }],
    ['no JSON', '{'],
  ])('is refused with %s, and nothing is written', async (_what, content) => {
    const from = await desk.write('guest.json', content);
    const said = await install('--tee', 'snp', '--reference-values-from', from);
    expect(said.code).toBe(2);
    expect(said.stdout).toBe('');
    await expect(stat(values)).rejects.toThrow('ENOENT');
  });
});

describe('install', () => {
  it('places the pods, in YAML and in the values of a chart', async () => {
    const { stdout } = await install('--simulated', ...PLACEMENT);
    await install('--simulated', ...PLACEMENT, '--helm', desk.path('chart'));
    for (const yaml of [stdout, await desk.read('chart/values.yaml')]) {
      expect(yaml.replaceAll(/\s+/g, ' ')).toContain(
        "nodeSelector: example.com/tee: 'true' tolerations: - key: tee operator: Equal " +
          'value: snp effect: NoSchedule - key: gpu operator: Exists ' +
          'imagePullSecrets: - name: registry',
      );
    }
    expect((await stat(desk.path('chart/templates/secret.yaml'))).mode & 0o777).toBe(0o600);
  });

  it('writes files for kustomize where it is asked to', async () => {
    const said = await install('--simulated', '--kustomize', desk.path('deploy'));
    expect(desk.plain(said.stdout)).toBe('kubectl apply -k DESK/deploy/overlays/simulated\n');
    const secret = desk.path('deploy/overlays/simulated/installation/secret.yaml');
    expect((await stat(secret)).mode & 0o777).toBe(0o600);
  });

  it.each([
    [['--tee', 'sgx'], '--tee'],
    [['--simulated', '--tee', 'snp'], '--tee'],
    [['--tee', 'snp'], '--reference-values-from'],
    [['--simulated', '--replicas', '4'], '--replicas'],
    [['--simulated', '--name', 'Witan'], '--name'],
    [['--simulated', '--namespace', 'a.b'], '--namespace'],
    [['--simulated', '--storage', 'big'], '--storage'],
    [['--simulated', '--kubernetes', '2'], '--kubernetes'],
    [['--simulated', '--toleration', 'a=b:Never'], '--toleration'],
    [['--simulated', '--node-selector', 'a'], '--node-selector'],
    [['--simulated', '--image-pull-secret', 'A B'], '--image-pull-secret'],
    [['--simulated', '--helm', 'a', '--kustomize', 'b'], '--helm'],
  ])('refuses %j and names the option', async (argv, option) => {
    const said = await install(...argv);
    expect(said.code).toBe(2);
    expect(said.stderr).toContain(`option=${option}`);
  });

  it('names no image that was not built', async () => {
    await desk.write('images.json', { images: {} });
    const said = await install('--simulated');
    expect(said.code).toBe(2);
    expect(said.stderr).toContain('CLI_IMAGE_UNKNOWN');
    expect(said.stderr).toContain('npm run images');
  });
});
