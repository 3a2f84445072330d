/** `--delete-data` deletes only what it has announced, and starts only if it can finish (I16). */
import { expect, it, onTestFinished, vi } from 'vitest';
import * as change from '../../src/approvals/change.ts';
import { removeWithData } from '../../src/revisions/purge.ts';
import type { Updated } from '../../src/approvals/submit.ts';
import * as trust from '../../src/trust/trust.ts';
import { surroundings } from '../support/surroundings.ts';

const secret = (name: string, version: number) => ({ kind: 'secret', name, version });

function removal(versionInUse: number, versions: readonly number[]) {
  const secrets = ['held', 'replaced'].map((name) => ({ name, version: 1, application: 'shop' }));
  const manifest = { workloads: new Map(), applications: new Map() };
  const members = versions.map((version) => ({ slot: `version-${version}`, version }));
  const client = {
    getMembers: () => Promise.resolve({ versionInUse, members }),
    getDeployment: () => Promise.resolve({ kind: 'settled', manifest }),
    listSecrets: () => Promise.resolve({ secrets }),
    listUnused: () => Promise.resolve([secret('held', 1), secret('replaced', 2), secret('x', 1)]),
    close: () => undefined,
  };
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(trust, 'trusted').mockResolvedValue({ client } as unknown as trust.Trusted);
  const purge = vi.spyOn(change, 'purgeChange').mockImplementation(() => {
    throw new Error('about to sign');
  });
  const remove = vi.fn<() => Promise<Updated>>(() => Promise.resolve({ status: 'set' } as Updated));
  return { purge, remove, done: removeWithData(surroundings({}).context, 'shop', {}, remove) };
}

it.each([
  [4, [5, 5]],
  [5, [5, 0]],
])('spares a value set during the removal (version %i, members %j)', async (inUse, members) => {
  const { purge, done } = removal(inUse, members);
  await expect(done).rejects.toThrow('about to sign');
  expect(purge.mock.lastCall?.[1]).toEqual([secret('held', 1)]);
});

it('removes nothing while any member is too old to purge', async () => {
  const { remove, done } = removal(4, [5, 4]);
  await expect(done).rejects.toMatchObject({ code: 'CLI_USAGE', fields: { slots: 'version-4' } });
  expect(remove).not.toHaveBeenCalled();
});
