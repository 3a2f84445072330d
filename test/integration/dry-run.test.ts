/** `set --dry-run` fails as `set` does, and `doctor` explains what a real cluster refuses. */
import { randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { runInitializer } from '@witan/devcluster';
import { useDeployment } from '../support/deployment.ts';
import { createOwner, ownerEntry, witanAt, writeManifest, type Answer } from '../support/owners.ts';

type Document = Record<string, unknown>;
type Workloads = Record<string, { readonly referenceValues: readonly object[] }>;

const test = useDeployment({ slotCount: 1 });
const witan = (...argv: readonly string[]): Promise<Answer> => witanAt(test, 0, ...argv);
const LARGE = ['a', 'b', 'c', 'd', 'e'];
let bob = '';
const alice = (): string[] => ['--owner-key', test.current.ownerKeyFile];
const both = (): string[] => [...alice(), '--owner-key', bob];

/** A manifest that needs both owners. @param orders further fields of that workload */
async function manifestWith(name: string, orders: object = {}, more: Document = {}) {
  const entry = await ownerEntry(test, 'bob', 'update');
  return await writeManifest(test, name, (document) => {
    const workloads = document['workloads'] as Workloads;
    return {
      ...document,
      owners: [...(document['owners'] as object[]), entry],
      updateThreshold: 2,
      workloads: { ...workloads, orders: { ...workloads['orders'], ...orders } },
      ...more,
    };
  });
}

/** The real command follows the dry run. */
async function expectBothFail(code: string, ...argv: readonly string[]): Promise<void> {
  const dry = await witan('set', '--dry-run', '--manifest', ...argv);
  const real = await witan('set', '--manifest', ...argv);
  for (const { stderr } of [dry, real]) expect(stderr).toContain(code);
  expect(dry.code).toBe(real.code);
}

beforeAll(async () => {
  bob = await createOwner(test, 'bob', 'p256');
  const { code, stderr } = await witan('set', '--manifest', await manifestWith('two'), ...alice());
  if (code !== 0) throw new Error(stderr);
});

describe('set --dry-run', () => {
  it('passes a good manifest, with and without keys, and changes nothing', async () => {
    const next = await manifestWith('good', { secrets: ['other'] });
    for (const keys of [[], both()]) {
      const { json, stderr } = await witan('set', '--dry-run', '--manifest', next, ...keys);
      expect(json).toMatchObject({ ok: true, dryRun: true });
      expect(stderr).not.toContain('could not check');
    }
    expect((await witan('verify')).json).toMatchObject({ generation: 2 });
  });

  it('fails for a manifest that does not list the Coordinators', async () => {
    const next = await writeManifest(test, 'unlisted', (document) => ({
      ...document,
      coordinators: (document['coordinators'] as object[]).map((one) => ({
        ...one,
        hostData: '1'.repeat(64),
      })),
    }));
    await expectBothFail('CLIENT_COORDINATOR_UNLISTED', next, ...both());
  });

  it('fails for too few keys, an approval of another change, and a withdrawn one', async () => {
    const next = await manifestWith('next', { secrets: ['next'] });
    const other = await manifestWith('other', { secrets: ['other'] });
    await expectBothFail('CLI_THRESHOLD_NOT_MET', next, ...alice());
    const file = join(test.directory, 'bob.jws');
    await witan('approve', '--manifest', next, '--key', bob, '--out', file);
    await expectBothFail('APPROVAL_SIGNATURE_INVALID', other, ...alice(), '--approval', file);
    await witan('approve', '--manifest', next, '--key', bob, '--revoke');
    await expectBothFail('APPROVAL_WITHDRAWN', next, ...alice(), '--approval', file);
  });

  it('fails, without any key, for secrets that are too large for one workload', async () => {
    const file = join(test.directory, 'value');
    await writeFile(file, randomBytes(900_000));
    for (const name of LARGE) await witan('secret', 'set', name, '--from-file', file, ...both());
    const next = await manifestWith('large', { importedSecrets: LARGE });
    const code = 'SECRETS_OF_WORKLOAD_TOO_LARGE';
    await expectBothFail(code, next, ...both());
    expect((await witan('set', '--dry-run', '--manifest', next)).stderr).toContain(code);
  });

  it('fails if new recovery shares could not be written', async () => {
    const owners = [await ownerEntry(test, 'bob', 'update', 'recovery')];
    const next = await manifestWith(
      'shares',
      {},
      { owners, updateThreshold: 1, recoveryThreshold: 1 },
    );
    const { stderr } = await witan('set', '--dry-run', '--manifest', next, '--shares', `${bob}/x`);
    expect(stderr).toContain('CLI_FILE_NOT_WRITTEN');
  });
});

it('doctor names a refused pod’s generation, an empty secret, and a proposal', async () => {
  const { cluster } = test.current;
  const initdata = await test.current.initdata('orders');
  const document = JSON.parse(await readFile(test.current.manifestFile, 'utf8')) as Document;
  const workloads = document['workloads'] as Workloads;
  const referenceValues = workloads['orders']?.referenceValues.map((one) => ({
    ...one,
    hostData: '2'.repeat(64),
  }));
  const orders = { referenceValues, importedSecrets: ['api-key'] };
  await witan('set', '--manifest', await manifestWith('newer', orders), ...both());
  await witan(
    'approve',
    '--manifest',
    await manifestWith('waiting', { ...orders, secrets: ['x'] }),
    '--key',
    bob,
  );
  const pod = { name: 'old', initdata, endpoints: cluster.endpoints, args: ['--once'] };
  await runInitializer(cluster, { ...pod, output: join(test.directory, 'old') });
  const { code, json } = await witan('doctor');
  const findings = json['findings'] as readonly Record<
    'check' | 'state' | 'found' | 'next',
    string
  >[];
  // The replicas' volumes are this machine's disk.
  const warnings = findings.filter(({ check, state }) => state !== 'ok' && check !== 'volume');
  expect(warnings.map(({ found, next }) => `${found}; ${next}`)).toEqual([
    expect.stringContaining('witan backup schedule'),
    expect.stringContaining('orders of generation 1, retired in generation 3'),
    expect.stringMatching(/new pods of orders cannot start .*; witan secret set api-key/),
    expect.stringMatching(/has 1 of 2 approvals; ask \w+ to run witan approve --proposal \w{64}$/),
  ]);
  expect(code).toBe(0);
});
