/** State version 6 ends the way back to 0.4.0, so only a cluster that needs it activates it. */
import { nodeCrypto } from '@witan/keys';
import { testKey } from '@witan/manifest/testing';
import { contentOf } from '@witan/state-machine';
import { applicationsOf, revisionOf } from '@witan/state-machine/testing';
import { assert, expect, it } from 'vitest';
import { LeaderState } from './support/state.ts';

const revision = revisionOf('shop', { secrets: { password: [1, 'value'] } });
const shop = { application: 'shop', importedSecrets: ['password'] };
const top = {
  applications: applicationsOf([revision]),
  deployers: { shop: { keys: [{ name: 'ci', publicKey: testKey().pem }], threshold: 1 } },
};

/** Installs under version 5, and then lets all members support version 6. */
async function upgraded(workloads: Readonly<Record<string, object>>): Promise<LeaderState> {
  const state = new LeaderState();
  state.supported = 5;
  await state.must('manifest-set', state.set(workloads, top, revision));
  state.supported = 6;
  return state;
}

it.for([
  ['password', 6],
  ['other', 5],
] as const)(
  'with another user of the secret %s, an update uses version %i',
  async ([name, version]) => {
    const workloads = { shop, blog: { importedSecrets: [name] } };
    const state = await upgraded(workloads);
    await state.must('manifest-set', state.set({ ...workloads, more: {} }, top));
    expect(state.machine.versions.inUse).toBe(version);
  },
);

it('is activated by an approval to read', async () => {
  const state = await upgraded({ shop });
  const { machine } = state;
  const reader = machine.manifest?.owners[0]?.fingerprint;
  assert(reader);
  const action = { kind: 'read', reader, number: 0, values: [{ name: 'password' }] } as const;
  const approval = state.approve(contentOf(machine, action, nodeCrypto));
  const request = { requestKey: state.newKey(), previousTransition: machine.head };
  await state.must('read-granted', state.run({ kind: 'approve', ...request, action, approval }));
  expect(machine.versions.inUse).toBe(6);
});
