/** Stale reference values, owner lists and manifests undo no decision of the owners (I15). */
import { parseReferenceValues } from '@witan/attestation';
import { COORDINATOR, makeOwner, WORKLOAD } from '@witan/client/testing';
import { beforeEach, describe, expect, it } from 'vitest';
import { loosenedBy } from '../../src/protections/downgrades.ts';
import { useClusterDesk } from '../support/cluster-desk.ts';
import type { Said } from '../support/desk.ts';
import { deployment } from '../support/generate-fixture.ts';
import { readManifest } from '../../src/manifests/manifest-file.ts';

type Fields = Readonly<Record<string, unknown>>;

const saying = (text: string): unknown => expect.stringContaining(text);

const TCB = { bootloader: 3, tee: 0, snp: 8, microcode: 100 };
const LOWER = { ...TCB, snp: 7 };

describe('generate --keep, and then set or approve', () => {
  const test = useClusterDesk();
  const path = (...parts: readonly string[]): string => test.desk.path(...parts);
  const build = (hostData: string = COORDINATOR.hostData): Fields =>
    test.hardware.referenceValues({ ...COORDINATOR, hostData });
  const writeValues = (coordinators: readonly Fields[], changes: Fields = {}): Promise<string> => {
    const workload = {
      ...test.hardware.referenceValues(WORKLOAD),
      hostData: undefined,
      minimumTcb: TCB,
      ...changes,
    };
    return test.desk.write('values.json', { coordinators, workload, installation: {} });
  };
  const generate = async (out: string, app: string, ...more: string[]): Promise<Said> => {
    const files = ['-f', await test.desk.write('app.yaml', deployment(app)), '--out', path(out)];
    const values = ['--reference-values', path('values.json'), '--lock', path('witan.lock')];
    return await test.desk.witan(['generate', ...files, ...values, '--no-policy', ...more]);
  };
  const keep = (out: string): string[] => ['--keep', path(out, 'manifest.json')];
  const set = (out: string, ...more: string[]): Promise<Said> =>
    test.set(`${out}/manifest.json`, ...more);
  const refused = { code: 2, stderr: saying('CLI_DOWNGRADE_REFUSED') };

  beforeEach(async () => {
    await test.desk.write('alice.pub.pem', test.fixture.alice.pair.publicKeyPem);
    await writeValues([build()]);
    await generate('first', 'web', '--owner', path('alice.pub.pem'), '--no-shares');
    const { code, stderr } = await set('first');
    if (code !== 0) throw new Error(stderr);
  });

  it('lists no older build and lowers no level without the option, and tells signers', async () => {
    const old = build('0d'.repeat(32));
    for (const coordinators of [[old], [build(), old]]) {
      await writeValues(coordinators);
      expect(await generate('next', 'web', ...keep('first'))).toMatchObject(refused);
    }
    await writeValues([build('1e'.repeat(32)), build()]);
    expect(await generate('next', 'web', ...keep('first'))).toMatchObject({ code: 0 });
    await writeValues([build()], { minimumTcb: LOWER });
    expect(await generate('next', 'other', ...keep('first'))).toMatchObject(refused);
    await generate('next', 'web', ...keep('first'), '--allow-downgrade');
    const stderr = saying('DOWNGRADE: web: minimumTcb is loosened from');
    expect(await set('next')).toMatchObject({ code: 0, stderr });
  });

  it('brings back no removed owner, build or guest image without the option', async () => {
    await test.desk.write('bob.pub.pem', makeOwner('bob').pair.publicKeyPem);
    const alice = ['--no-shares', '--owner', path('alice.pub.pem')];
    const both = [...alice, '--owner', path('bob.pub.pem')];
    const builds = [build('1e'.repeat(32)), build()];
    await writeValues(builds);
    await generate('added', 'web', ...keep('first'), ...both);
    expect(await set('added')).toMatchObject({ code: 0 });
    await writeValues([build()], { measurement: ['cd'.repeat(48)] });
    await generate('removed', 'api', ...keep('added'), ...alice);
    const removed = JSON.parse(await test.desk.read('removed', 'manifest.json')) as Fields;
    await test.desk.write('removed/manifest.json', { ...removed, coordinators: [build()] });
    await test.fixture.set(
      test.fixture.client(),
      await readManifest(path('removed', 'manifest.json')),
    );
    await writeValues(builds);
    await generate('back', 'api', ...keep('removed'), ...both);
    const said = await set('back');
    expect(said).toMatchObject(refused);
    expect(said.stderr).toMatch(/owner bob \(update\) was removed.*build 1e1e.*guest image abab/s);
    await generate('back', 'api', ...keep('removed'), ...both, '--allow-downgrade');
    const stderr = saying('DOWNGRADE: owner bob (update) was removed');
    expect(await set('back')).toMatchObject({ code: 0, stderr });
  });

  it('is a conflict if the kept manifest is not active, unless --previous is given', async () => {
    await generate('mine', 'mine', ...keep('first'));
    // A draft that is generated twice is still built on the active manifest.
    await generate('theirs', 'draft', ...keep('first'));
    await generate('theirs', 'theirs', ...keep('theirs'));
    expect(await set('theirs')).toMatchObject({ code: 0 });
    expect(await set('theirs')).toMatchObject({ code: 0 });
    const conflict = { code: 4, stderr: saying('CLI_TRANSITION_STALE') };
    expect(await set('mine')).toMatchObject(conflict);
    const manifest = ['--manifest', path('mine', 'manifest.json'), ...test.endpoints()];
    const key = ['--key', path('alice.key.pem')];
    expect(await test.desk.witan(['approve', ...manifest, ...key])).toMatchObject(conflict);
    expect(test.fixture.cluster.manifests).toHaveLength(2);
    // After a rollback, the manifest that was rolled back is no base either.
    await generate('later', 'later', ...keep('theirs'));
    expect(await set('first')).toMatchObject({ code: 0 });
    expect(await set('later')).toMatchObject(conflict);
    expect(await set('mine', '--dry-run')).toMatchObject({ code: 0 });
    expect(await set('later', '--previous', test.fixture.cluster.head)).toMatchObject({ code: 0 });
  });
});

describe('a rule of the reference values', () => {
  const [short, long] = ['11'.repeat(32), '22'.repeat(48)];
  const snp = {
    tee: 'snp',
    measurement: [long],
    hostData: short,
    products: ['Milan'],
    minimumTcb: TCB,
  };
  const registers = { rtmr0: [long], rtmr1: [long], rtmr2: [long], rtmr3: [long] };
  const tdx = { tee: 'tdx', mrTd: [long], mrConfigId: long, ...registers };

  it.each<readonly [string, Fields, Fields, Fields]>([
    ['minimumTcb', snp, { minimumTcb: { Milan: TCB } }, { minimumTcb: LOWER }],
    ['minimumLaunchTcb', snp, { minimumLaunchTcb: TCB }, {}],
    ['debug', snp, {}, { debug: true }],
    ['policy.smt', snp, { policy: { smt: false } }, {}],
    ['policy.singleSocket', snp, { policy: { singleSocket: true } }, {}],
    [
      'policy.abiMinimum',
      snp,
      { policy: { abiMinimum: '1.10' } },
      { policy: { abiMinimum: '1.9' } },
    ],
    ['chipIds', snp, { chipIds: [short + short] }, {}],
    ['signers', snp, { signers: ['VCEK'] }, {}],
    ['mitigationMask', snp, { mitigationMask: '0x3' }, { mitigationMask: '0x1' }],
    ['developmentRoots', snp, {}, { developmentRoots: [short] }],
    ['rtmr1', tdx, {}, { rtmr1: 'any' }],
    ['tcbStatuses', tdx, {}, { tcbStatuses: ['UpToDate', 'SWHardeningNeeded'] }],
    ['minimumTcbEvaluationDataNumber', tdx, { minimumTcbEvaluationDataNumber: 18 }, {}],
  ])('%s is loosened in one direction only', (name, common, strict, loose) => {
    const guests = (changes: Fields) => ({
      coordinators: [parseReferenceValues({ ...common, ...changes }, 'values')],
      workloads: new Map(),
    });
    const text = saying(`Coordinators: ${name} is loosened`);
    expect(loosenedBy(guests(strict), guests(loose))).toEqual([text]);
    expect(loosenedBy(guests(loose), guests(strict))).toEqual([]);
  });
});
