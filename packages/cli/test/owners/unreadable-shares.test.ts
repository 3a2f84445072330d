/** No command lets a signing command take a share that a recovery needs. */
import { chmod } from 'node:fs/promises';
import { makeOwner } from '@witan/client/testing';
import { beforeEach, expect, it } from 'vitest';
import { submit } from '../../src/approvals/submit.ts';
import { readManifestFile } from '../../src/manifests/manifest-file.ts';
import { useClusterDesk } from '../support/cluster-desk.ts';
import { IMAGE } from '../support/generate-fixture.ts';
import { surroundings } from '../support/surroundings.ts';

/** A cluster whose StatefulSet appears once it is applied. */
const KUBECTL = `#!/bin/sh
case " $* " in
*" apply "*) cat > "$0.applied" ;;
*" get statefulset/witan "*) [ ! -e "$0.applied" ] ||
echo '{"apiVersion":"apps/v1","kind":"StatefulSet","metadata":{"name":"witan","namespace":"shop"}}'
esac
`;

const test = useClusterDesk();
const env = { PATH: process.env['PATH'] ?? '' };
const code = 'CLI_KEY_ONLY_SIGNS';
let [key, holder] = ['', ''];

async function errorOf(...argv: string[]): Promise<string> {
  const flags = ['--manifest', holder, '--owner-key', key, ...test.endpoints()];
  return (await test.desk.witan([...argv, ...flags], {}, env)).stderr;
}

beforeEach(async () => {
  const { desk, fixture } = test;
  const publicKey = fixture.alice.pair.publicKeyPem;
  key = `exec:sh -c "cat ${await desk.write('alice.pub.pem', publicKey)}"`;
  const owners = [{ name: 'alice', publicKey, roles: ['update', 'recovery'] }];
  holder = await desk.write('holder.json', fixture.manifestJson({ owners, recoveryThreshold: 1 }));
});

it.each(['set', 'approve'])('stops %s of a first manifest and of an update', async (command) => {
  const out = command === 'approve' ? ['--out', test.desk.path('approval')] : [];
  expect(await errorOf(command, ...out)).toContain(code);
  expect(await test.set()).toMatchObject({ code: 0 });
  expect(await errorOf(command, ...out)).toContain(code);
});

it('stops a command with a plan of its own, as deploy has', async () => {
  const context = { ...surroundings(env).context, givenKeys: [key] };
  const file = await readManifestFile(holder);
  const endpoint = test.fixture.replicas.map(({ address }) => address);
  const options = { endpoint, ownerKey: [key], configDir: test.desk.path('config') };
  const sent = submit(context, options, file, () => Promise.resolve({ ...file, advice: [] }));
  await expect(sent).rejects.toMatchObject({ code });
});

it('lets install --apply give the shares to other keys', async () => {
  const { desk, fixture } = test;
  const safe = await desk.write('safe.pub.pem', makeOwner('safe').pair.publicKeyPem);
  const flags = ['--no-shares', `--recovery-owner=${safe}`];
  // No pod starts, so the command fails after it has written the first manifest.
  await chmod(await desk.write('kubectl', KUBECTL), 0o755);
  const { coordinators } = fixture.manifestJson();
  const argv = [
    ['install', '--apply', '--tee=snp', '-n', 'shop', '--timeout=3', '--image', IMAGE],
    ['--reference-values-from', await desk.write('guest.json', { coordinators })],
    ['--owner', desk.path('alice.pub.pem'), '--owner-key', key, ...flags],
  ].flat();
  const { stderr } = await desk.witan(argv, {}, { PATH: `${desk.directory}:${env.PATH}` });
  const text = await desk.read('config/installations/shop/first-manifest.json').catch(() => '{}');
  expect(JSON.parse(text), stderr).toMatchObject({
    owners: [
      { name: 'alice', roles: ['update'] },
      { name: 'safe', roles: ['recovery'] },
    ],
  });
  for (const flag of flags)
    expect((await desk.witan(['install', flag])).stderr).toMatch(/expected\W+--apply/);
});
