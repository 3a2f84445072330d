/** A Helm release that version 0.3.0 installed keeps its held values under this build. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { clientOf, prepareUpgrade, waitUntilServing } from '@witan/devcluster';
import { skipUnless } from '@witan/testkit/needs';
import { assert, expect, it, onTestFinished } from 'vitest';
import { buildCheckout, buildCommit, RELEASE_0_3_0, type Build } from '../../helm/builds.ts';
import { Comparison, Servers } from '../../helm/comparison.ts';
import { Installation } from '../../helm/installation.ts';
import { missingFor } from '../../helm/programs.ts';
import { CHART } from '../../helm/sequences.ts';
import { hasCommit } from '../../support/release.ts';

const missing = [
  ...missingFor(4),
  ...((await hasCommit(RELEASE_0_3_0)) ? [] : ['the git history']),
];
const needed = skipUnless(missing.length === 0, `this machine lacks ${missing.join(', ')}`);
const [FIRST, SECOND] = ['password-under-0.3.0', 'password-under-this-build'];

/** Follows "Upgrade by hand" in docs/operate/upgrade.md. */
async function upgradeCoordinators(installation: Installation, build: Build): Promise<void> {
  const { cluster } = installation;
  const client = await clientOf(cluster);
  const deployment = await client.getDeployment().finally(() => client.close());
  assert(deployment.kind !== 'founded');
  writeFileSync(installation.path('active.json'), deployment.manifest.bytes);
  const manifest = JSON.parse(
    await installation.witan('manifest', '--manifest=active.json'),
  ) as object;
  const upgrade = await prepareUpgrade(cluster, installation.path('..'), build.coordinator);
  const accept = async (coordinators: readonly object[]): Promise<void> => {
    writeFileSync(installation.path('next.json'), JSON.stringify({ ...manifest, coordinators }));
    await installation.witan('set', '--manifest=next.json', '--owner-key=alice.key.pem');
  };
  installation.build = build;
  await accept([...upgrade.before, ...upgrade.after]);
  for (const { slot, guestId } of cluster.slots) {
    await cluster.tee.signal(guestId, 'SIGTERM');
    await cluster.tee.wait(guestId);
    await cluster.startSlot(slot, { version: upgrade });
    await waitUntilServing(cluster);
  }
  await accept(upgrade.after);
  installation.updateReferenceValues({ coordinators: upgrade.after });
}

it(
  'upgrades and rolls back a release of 0.3.0 (I16)',
  { ...needed, timeout: 1_200_000 },
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'witan-helm-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const [old, current] = [
      await buildCommit(directory, RELEASE_0_3_0),
      await buildCheckout(directory),
    ];
    const installation = await Installation.start(join(directory, 'cluster'), [old, current], 3);
    onTestFinished(() => installation.cluster.shutdown());
    const servers = new Servers();
    onTestFinished(() => servers.stop());
    await servers.start();
    const templates = ['db', 'gone'].map((name) => [name, CHART, '--set=worker=true']);
    const comparison = await Comparison.begin(servers, installation, 4, {
      name: 'shop',
      templates,
    });
    const agree = async (helm: readonly string[], ...own: readonly string[]): Promise<void> => {
      const step = { name: helm.join(' '), helm, witan: [...helm, ...own], held: [FIRST, SECOND] };
      const { faults, output } = await comparison.run(step);
      expect(faults, `${step.name}\n${output}`).toEqual([]);
    };
    const upgrade = (values: string): Promise<void> =>
      agree(['upgrade', 'db', CHART, '--reuse-values', `--set=${values}`]);

    await agree(['install', 'db', CHART, `--set=password=${FIRST},worker=true`], '--hold-secrets');
    await upgrade('greeting=second,worker=false');
    await agree(['install', 'gone', CHART, `--set=password=${FIRST}`], '--hold-secrets');
    await agree(['upgrade', 'gone', CHART, '--reuse-values', '--set=greeting=second']);
    await agree(['uninstall', 'gone', '--keep-history']);
    await upgradeCoordinators(installation, current);
    await upgrade('greeting=third');
    await upgrade(`password=${SECOND}`);
    // Version 0.3.0 made this revision, so its pods have the initializer of that version.
    await agree(['rollback', 'db', '1']);
    await upgrade('greeting=last,worker=false');
    await agree(['rollback', 'db', '4']);
    await agree(['rollback', 'gone']);
  },
);
