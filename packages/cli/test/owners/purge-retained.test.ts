/** `--delete-data` spares what a rollback needs (I16). */
import { utf8 } from '@witan/core';
import { itemText } from '@witan/manifest';
import { afterEach, expect, it, vi } from 'vitest';
import { NO_PART } from '../../src/applications/parts.ts';
import * as change from '../../src/approvals/change.ts';
import { removeWithData } from '../../src/revisions/purge.ts';
import type { Updated } from '../../src/approvals/submit.ts';
import { purge } from '../../src/commands/purge/purge.ts';
import * as signer from '../../src/owner-keys/signer.ts';
import { sealRevision, type Chunks } from '../../src/revisions/revision.ts';
import { Revisions } from '../../src/revisions/store.ts';
import { revisionOfPart } from '../../src/rollout/recorded.ts';
import * as trust from '../../src/trust/trust.ts';
import { surroundings } from '../support/surroundings.ts';

const RETAINED = ['secret/api-key', 'secret/a/b/c', 'volume/db/data/1', 'transit-key/db/unseal'];
const UNUSED = ['secret/other', 'volume/db/data/2', 'volume/db/logs/0', 'transit-key/web/unseal'];
const db = {
  application: 'shop',
  referenceValues: [{}],
  importedSecrets: ['api-key'],
  brokerSecrets: ['a/b/c'],
  encryptedVolumes: ['data'],
  transitKeys: ['unseal'],
  ordinals: { count: 2 },
};
const { context } = surroundings({});
const options = { deleteData: true, ownerKey: ['alice'] };

afterEach(() => void vi.restoreAllMocks());

/** A cluster in which shop was uninstalled with its history, and blog holds two values. */
function cluster(): trust.Trusted['client'] {
  const chunks: Chunks = new Map();
  const empty = revisionOfPart(new Revisions('shop', undefined), NO_PART, new Map());
  const revisions = [NO_PART, { ...NO_PART, workloads: new Map([['db', db]]) }].map(
    (part) =>
      sealRevision({ ...empty, part, application: 'shop', salt: '', base: undefined }, chunks)
        .digest,
  );
  const applications = { shop: { current: revisions[0], revisions } };
  const manifest = {
    bytes: utf8(JSON.stringify({ workloads: {}, applications })),
    applications: new Map(Object.entries(applications)),
    workloads: new Map(),
    deployers: new Map(),
    owners: [{ fingerprint: 'alice' }],
  };
  const items = [...RETAINED, ...UNUSED].map((text) => {
    const [kind, ...name] = text.split('/');
    return { kind, name: name.join('/'), version: 1 };
  });
  const secrets = ['api-key', 'other'].map((name) => ({ name, version: 1, application: 'blog' }));
  return {
    getMembers: () => Promise.resolve({ versionInUse: 5, members: [] }),
    getDeployment: () => Promise.resolve({ kind: 'settled', manifest }),
    getDocuments: () => Promise.resolve(chunks),
    listSecrets: () => Promise.resolve({ secrets }),
    listUnused: () => Promise.resolve(items),
    close: () => undefined,
  } as unknown as trust.Trusted['client'];
}

/** @returns the items that a command is about to sign for, or else its error */
async function deletedBy(command: () => Promise<unknown>): Promise<unknown> {
  const client = cluster();
  vi.spyOn(trust, 'trusted').mockResolvedValue({ client } as trust.Trusted);
  vi.spyOn(trust, 'withClient').mockImplementation((_context, _options, use) => use(client));
  vi.spyOn(signer, 'openSigners').mockImplementation((_context, keys) =>
    Promise.resolve(keys.map((fingerprint) => ({ fingerprint }) as signer.Signer)),
  );
  const signing = vi.spyOn(change, 'purgeChange').mockImplementation(() => {
    throw new Error('about to sign');
  });
  const error = await command().catch((thrown: unknown) => thrown);
  return signing.mock.lastCall?.[1].map(itemText) ?? error;
}

it('leaves what a retained revision lists out of a pattern', async () => {
  expect(await deletedBy(() => purge(context, ['*'], options))).toEqual(UNUSED);
});

it('takes only full names without a key that can read the revisions', async () => {
  const keyless = { ...options, ownerKey: [] };
  expect(await deletedBy(() => purge(context, ['*'], keyless))).toMatchObject({
    code: 'CLI_USAGE',
  });
  expect(await deletedBy(() => purge(context, RETAINED, keyless))).toEqual(RETAINED);
});

it('keeps a value of a removed application that a revision of another one lists', async () => {
  const remove = (): Promise<Updated> => Promise.resolve({ status: 'set' } as Updated);
  expect(await deletedBy(() => removeWithData(context, 'blog', options, remove))).toEqual([
    'secret/other',
  ]);
});
