/**
 * What each release left on disk opens, whole, in this build (docs/operate/upgrade.md):
 * directly, where owners approve this build together with their shares, and by an upgrade in place
 * from the release itself. The upgrade in place needs the git history.
 */
import { execFile } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeEach, describe, expect, it } from 'vitest';
import { fromUtf8 } from '@witan/core';
import {
  clientOf,
  prepareUpgrade,
  upCluster,
  waitForStatuses,
  waitUntilServing,
  type DevCluster,
} from '@witan/devcluster';
import { PROGRAMS, type ProgramSpec } from '@witan/tee-sim';
import { skipUnless, testData } from '@witan/testkit/needs';
import { readValues, type Reader } from '../../../packages/cli/src/approvals/read-values.ts';
import type { CommandContext } from '../../../packages/cli/src/context.ts';
import { openSigners } from '../../../packages/cli/src/owner-keys/signer.ts';
import { Revisions } from '../../../packages/cli/src/revisions/store.ts';
import { runWitan } from '../../support/deployment.ts';
import { hasCommit, releasedCoordinator, type RecordedState } from '../../support/release.ts';

const run = promisify(execFile);

/** A recording of the files that a release's cluster and owners stored. */
interface Release extends RecordedState {
  readonly commit: string;
  /** Set if `transitions` lists only the first ones. */
  readonly generation?: number;
  /** Whether its manifest lists the Coordinator as it measures when run from the sources. */
  readonly listsItsSources: boolean;
  /** The held password in each revision of the Helm release `db`, newest first. */
  readonly passwords?: readonly string[];
}

const FIRST: Release = {
  commit: 'cf8e21d',
  epoch: 1,
  transitions: ['b7493b45eac03d82', '9c7ab18a6408918c'],
  steps: [{ step: 'secret database', version: 2 }, { step: 'mesh-ca prepare' }],
  listsItsSources: true,
};
const SECOND: Release = {
  commit: '347d056',
  epoch: 2,
  transitions: [...FIRST.transitions, 'ecc59694ca854401', '06e51bc254ffb416'],
  steps: [...FIRST.steps, { step: 'secret database', version: 3 }],
  listsItsSources: false,
};
const THIRD: Release = {
  ...SECOND,
  commit: 'ebf716f9',
  epoch: 3,
  transitions: [...SECOND.transitions, '10a0d469fd1e255e'],
  hasBackup: true,
};
const FOURTH: Release = { ...THIRD, commit: '0da65d28', epoch: 4, generation: 9 };
const FIFTH: Release = {
  ...FOURTH,
  commit: '63c2cc86',
  epoch: 5,
  generation: 14,
  passwords: ['second-test-password', 'first-test-password'],
};
const ALL = [FIRST, SECOND, THIRD, FOURTH, FIFTH];

/** The repository's own recordings; see test/releases/record-main.ts. */
const OWN = globSync(join(import.meta.dirname, '../../releases/*.json')).map((file) => ({
  ...(JSON.parse(readFileSync(file, 'utf8')) as RecordedState),
  commit: basename(file, '.json'),
  listsItsSources: true,
  origin: 'own',
  archive: file.replace(/json$/, 'tar.xz'),
  needed: {},
}));
const EXTERNAL = ALL.map((release) => {
  const { path, needed } = testData(`released/${release.commit}.tar.xz`);
  return { ...release, origin: 'external', archive: path, needed };
});
const RELEASES = await Promise.all(
  [...OWN, ...EXTERNAL].map(async (release) => ({
    ...release,
    hasSources: await hasCommit(release.commit),
  })),
);
const OWNERS = ['alice', 'bob'];

/** Each release is unpacked, and so compiled, once for all its recordings. */
const SOURCES = await mkdtemp(join(tmpdir(), 'witan-releases-'));
const programs = new Map<string, ProgramSpec>();

let directory = '';
let cluster: DevCluster | undefined;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'witan-released-'));
});

afterEach(async () => {
  await cluster?.shutdown();
  cluster = undefined;
  await rm(directory, { recursive: true, force: true });
});

afterAll(() => rm(SOURCES, { recursive: true, force: true }));

async function coordinatorOf({ commit }: Release): Promise<ProgramSpec> {
  const program =
    programs.get(commit) ?? (await releasedCoordinator(commit, join(SOURCES, commit)));
  programs.set(commit, program);
  return program;
}

async function start(coordinator?: ProgramSpec): Promise<DevCluster> {
  cluster = await upCluster({
    directory: join(directory, 'cluster'),
    slotCount: 3,
    exitWithParent: true,
    ...(coordinator === undefined ? {} : { coordinator }),
  });
  return cluster;
}

async function witan(...argv: readonly string[]): Promise<Record<string, unknown>> {
  const endpoints = cluster?.endpoints.join(',') ?? '';
  const of = ['--endpoint', endpoints, '--config-dir', join(directory, 'config'), '--json'];
  const { stdout } = await runWitan(...argv, ...of);
  return JSON.parse(stdout) as Record<string, unknown>;
}

const keyOf = (owner: string): string => join(directory, 'owners', `${owner}.key.pem`);

/** All owners hand in their shares. @returns what the last one was told */
async function recover(...approving: readonly string[]): Promise<Record<string, unknown>> {
  const [clusterId = ''] = await readdir(join(directory, 'config', 'shares'));
  let last: Record<string, unknown> = {};
  for (const owner of OWNERS) {
    const share = join(directory, 'config', 'shares', clusterId, `${owner}.share.jwe`);
    last = await witan('recover', '--share', share, '--key', keyOf(owner), ...approving);
  }
  return last;
}

/** The newest manifest of the release with these Coordinators in it. */
async function manifestWith(name: string, coordinators: readonly object[]): Promise<string> {
  const manifest = JSON.parse(
    await readFile(join(directory, 'made', 'next.json'), 'utf8'),
  ) as object;
  const file = join(directory, name);
  await writeFile(file, JSON.stringify({ ...manifest, coordinators }));
  return file;
}

/** The same with the build that runs now. */
async function manifestOfBuild({ layout }: DevCluster): Promise<string> {
  const values = JSON.parse(await readFile(layout.referenceValues, 'utf8')) as {
    readonly coordinators: readonly object[];
  };
  return await manifestWith('approved.json', values.coordinators);
}

/** Recovers with an approved manifest that lists the build which runs now. */
async function recoverWithBuildOf(current: DevCluster): Promise<Record<string, unknown>> {
  const manifest = await manifestOfBuild(current);
  return await recover('--manifest', manifest, '--owner-key', keyOf('alice'));
}

/** The deploy key reads the revisions, and an owner their held values. */
async function heldPasswords(current: DevCluster): Promise<readonly string[] | undefined> {
  const client = await clientOf(current, undefined, 60_000);
  try {
    const deployment = await client.getDeployment();
    if (deployment.kind !== 'settled') throw new Error('the cluster has a manifest');
    const context = { env: {}, pinned: {} } as CommandContext;
    const readerOf = async (name: string): Promise<Reader> => {
      return { context, client, deployment, signers: await openSigners(context, [keyOf(name)]) };
    };
    const { all, isDeployer } = await Revisions.of('db', await readerOf('ci'));
    expect(isDeployer).toBe(true);
    const name = 'default/db/password';
    const refs = all.map(({ secrets }) => ({ name, digest: secrets.get(name)?.value }));
    const values = await readValues(await readerOf('alice'), refs, { propose: false });
    return values?.map((value) => fromUtf8(value));
  } finally {
    client.close();
  }
}

async function expectWhole(release: Release): Promise<void> {
  const { transitions } = (await witan('history')) as {
    readonly transitions: readonly { readonly transitionHash: string }[];
  };
  const hashes = transitions.map(({ transitionHash }) => transitionHash.slice(0, 16));
  expect(hashes.slice(0, release.transitions.length)).toEqual(release.transitions);
  const { records } = (await witan('rotate', 'status')) as { readonly records: readonly object[] };
  expect(records).toMatchObject(release.steps);
  expect(await witan('verify')).toMatchObject({ ok: true });
  const receipt = ['receipt', 'verify', join(directory, 'receipt.json')];
  const checked = await runWitan(...receipt, '--config-dir', join(directory, 'config'), '--json');
  expect(checked, checked.stderr).toMatchObject({ code: 0 });
  if (release.passwords === undefined) return;
  expect(cluster && (await heldPasswords(cluster))).toEqual(release.passwords);
}

async function expectReplacedBuildNamed(endpoints: readonly string[]): Promise<void> {
  const of = ['--endpoint', endpoints.join(), '--config-dir', join(directory, 'config')];
  // Without a key, the rotation stops after its checks.
  for (const command of [['verify'], ['rotate', 'seed', 'prepare']]) {
    const { stderr } = await runWitan(...command, ...of);
    expect(stderr).toMatch(/trusts the retired Coordinators on snp with initdata [0-9a-f]{64}/);
  }
}

it('has a recording of each release', () => {
  expect(OWN.map(({ commit }) => commit)).toEqual(
    expect.arrayContaining(ALL.map(({ commit }) => commit)),
  );
});

for (const release of RELEASES) {
  describe(`the ${release.origin} recording of release ${release.commit}`, release.needed, () => {
    testRecording(release);
  });
}

function testRecording(release: (typeof RELEASES)[number]): void {
  const { archive, hasSources } = release;
  const epoch = release.epoch + 1;
  const { generation = release.transitions.length }: Release = release;

  beforeEach(async () => {
    await run('tar', ['xJf', archive, '-C', directory]);
  });

  it('opens with its owners’ approval of this build, and is whole (I3, I7)', async () => {
    const opened = await recoverWithBuildOf(await start());
    expect(opened).toMatchObject({ open: true, epoch, generation: generation + 1 });
    await expectWhole(release);
  });

  // No row for a release without backups.
  it.for(release.hasBackup === true ? ['a backup'] : [])(
    'has %s that is verified and restored (I7, I13)',
    async () => {
      const backup = join(directory, 'cluster.backup');
      const config = ['--config-dir', join(directory, 'config')];
      expect(await runWitan('backup', 'verify', backup, ...config)).toMatchObject({ code: 0 });
      for (const slot of await readdir(join(directory, 'cluster', 'slots'))) {
        await rm(join(directory, 'cluster', 'slots', slot, 'data'), { recursive: true });
      }
      const current = await start();
      await waitForStatuses(current, 'all are founded', (all) =>
        current.slots.every((_, at) => all[at]?.phase === 'founded'),
      );
      const keys = OWNERS.flatMap((owner) => ['--key', keyOf(owner)]);
      const manifest = ['--manifest', await manifestOfBuild(current)];
      const approved = [...manifest, '--owner-key', keyOf('alice')];
      const restored = await witan(
        'backup',
        'restore',
        backup,
        '--accept-loss',
        ...keys,
        ...approved,
      );
      expect(restored).toMatchObject({ open: true, epoch, generation: generation + 1 });
      await expectWhole(release);
    },
  );

  const needsHistory = skipUnless(hasSources, 'this clone lacks the release commit');
  it('is upgraded in place from the release itself (I1, I3)', needsHistory, async () => {
    const current = await start(await coordinatorOf(release));
    const opened = await (release.listsItsSources ? recover() : recoverWithBuildOf(current));
    expect(opened).toMatchObject({ open: true, epoch });
    const present = PROGRAMS.find(({ name }) => name === 'coordinator');
    if (present === undefined) throw new Error('the Coordinator is a program');
    const upgrade = await prepareUpgrade(current, directory, present);
    const both = await manifestWith('both.json', [...upgrade.before, ...upgrade.after]);
    const set = (file: string) => witan('set', '--manifest', file, '--owner-key', keyOf('alice'));
    expect(await set(both)).toMatchObject({ ok: true });
    for (const { slot, guestId } of current.slots) {
      await current.tee.signal(guestId, 'SIGTERM');
      await current.tee.wait(guestId);
      await current.startSlot(slot, { version: upgrade });
      await waitUntilServing(current);
    }
    expect(await set(await manifestWith('after.json', upgrade.after))).toMatchObject({ ok: true });
    await expectReplacedBuildNamed(current.endpoints);
    await expectWhole(release);
  });
}
