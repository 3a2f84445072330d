/** The cluster that a deployment trusts when its directory comes from another machine (I12). */
import { appendFile, lstat, mkdir, symlink } from 'node:fs/promises';
import { clusterId } from '@witan/core';
import { expect, it, vi } from 'vitest';
import { NO_PART } from '../../src/applications/parts.ts';
import { openSession } from '../../src/rollout/open-session.ts';
import { refuseLosses } from '../../src/commands/helm/leave-checks.ts';
import type { ReleaseJob } from '../../src/commands/helm/release.ts';
import { removeRelease } from '../../src/commands/helm/uninstall.ts';
import { CliError } from '../../src/errors.ts';
import { Steps } from '../../src/kubernetes/steps.ts';
import { clusterIn, clusterLine } from '../../src/owner-keys/cluster-line.ts';
import { rollOut, type ApplySteps, type ManifestSteps } from '../../src/rollout/rollout.ts';
import type { Session } from '../../src/rollout/session.ts';
import * as firstContact from '../../src/workspace/first-contact.ts';
import type { Workspace } from '../../src/workspace/workspace.ts';
import { useClusterDesk } from '../support/cluster-desk.ts';
import { surroundings } from '../support/surroundings.ts';

const test = useClusterDesk();
const [OWN, OTHER] = [clusterId('1'.repeat(64)), clusterId('2'.repeat(64))];

function withoutKubernetes(): Steps {
  const steps = new Steps(surroundings({}).context, 0);
  steps.query = () => Promise.resolve({ ok: false, stdout: '', errors: [], warnings: [] });
  return steps;
}

it('accepts no other cluster on the connection after the first', async () => {
  const { desk } = test;
  await test.set();
  await appendFile(desk.path('alice.key.pem'), clusterLine(OWN));
  const cluster = {
    endpoint: test.fixture.replicas.map(({ address }) => address),
    configDir: desk.path('new'),
  };
  const workspace = { directory: desk.path('out'), cluster, installed: {} } as unknown as Workspace;
  const options = { keep: desk.path('manifest.json'), ownerKey: [desk.path('alice.key.pem')] };
  const open = () => openSession(withoutKubernetes(), workspace, options, { namespace: 'shop' });
  using first = vi.spyOn(firstContact, 'meetCluster');
  first.mockResolvedValue(undefined);
  await expect(open()).rejects.toMatchObject({ code: 'CLIENT_NO_MANIFEST' });
  first.mockRejectedValue(new CliError('CLI_CLUSTER_NOT_OWNED'));
  await expect(open()).rejects.toMatchObject({ code: 'CLI_VERIFICATION_FAILED' });
});

it('binds a key to another cluster only with --cluster new, and keeps a link', async () => {
  const { desk } = test;
  await appendFile(desk.path('alice.key.pem'), clusterLine(OWN));
  await mkdir(desk.path('keys'));
  await symlink(desk.path('alice.key.pem'), desk.path('keys/owner.key.pem'));
  const updated = { generation: 1, manifest: { bytes: '' }, json: { clusterId: OTHER } };
  const change = { add: () => updated } as unknown as ManifestSteps;
  const apply = {
    validate: () => ({ apply: [], recreate: [] }),
    apply: () => undefined,
  } as unknown as ApplySteps;
  for (const [cluster, expected] of [
    [undefined, OWN],
    ['new', OTHER],
  ]) {
    const workspace = { directory: desk.directory, cluster: { cluster } };
    await rollOut({ steps: withoutKubernetes(), workspace } as Session, change, apply);
    expect(clusterIn(await desk.read('alice.key.pem'), '')).toBe(expected);
  }
  expect((await lstat(desk.path('keys/owner.key.pem'))).isSymbolicLink()).toBe(true);
});

/** A release in a cluster with the applications `shop` and `blog`. */
async function releaseJob(meshCaLostRecords: boolean): Promise<ReleaseJob> {
  const { desk, fixture } = test;
  const [{ referenceTexts: [text = ''] } = expect.fail()] = fixture.manifest().workloads.values();
  const workloadOf = (application: string, digit: string): object => ({
    application,
    referenceValues: [{ ...(JSON.parse(text) as object), measurement: [digit.repeat(96)] }],
  });
  const workloads = { api: workloadOf('shop', '1'), posts: workloadOf('blog', '2') };
  await desk.write('manifest.json', fixture.manifestJson({ workloads }));
  const { code, stderr } = await test.set();
  expect(code, stderr).toBe(0);
  const endpoint = fixture.replicas.map(({ address }) => address);
  const session = {
    steps: withoutKubernetes(),
    workspace: { directory: desk.directory, cluster: { endpoint, configDir: desk.path('config') } },
    keys: [desk.path('alice.key.pem')],
    active: { manifest: fixture.cluster.manifest, meshCaLostRecords },
  };
  return { session, helm: {}, options: {}, isDryRun: false } as unknown as ReleaseJob;
}

it('drops a removed release from the copy that --cluster new builds on (I15)', async () => {
  const job = await releaseJob(false);
  await test.desk.write('manifest-in-force.json', await test.desk.read('manifest.json'));
  for (const isDryRun of [true, false]) {
    await removeRelease({ ...job, isDryRun }, 'shop', false);
    const copy = JSON.parse(await test.desk.read('manifest-in-force.json')) as {
      workloads: object;
    };
    expect(Object.keys(copy.workloads)).toEqual(isDryRun ? ['api', 'posts'] : ['posts']);
  }
});

it('stops before Helm runs if the removal would lock out other applications (I16)', async () => {
  const revision = { application: 'shop', secrets: new Map(), part: NO_PART };
  await expect(refuseLosses(await releaseJob(true), revision, [])).rejects.toMatchObject({
    code: 'CLI_MESH_CA_INCOMPLETE',
    fields: { affected: 'blog' },
  });
});
