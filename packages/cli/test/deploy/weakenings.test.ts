/** Rollbacks, records of 0.3.0 and `witan helm leave` drop nothing that no option names (I16). */
import { fromUtf8, utf8 } from '@witan/core';
import { certificateSecrets } from '@witan/manifest';
import { beforeAll, describe, expect, it } from 'vitest';
import { partOf } from '../../src/applications/parts.ts';
import type { Reader } from '../../src/approvals/read-values.ts';
import type { GenerateResult } from '../../src/generator/generate.ts';
import { refuseHiddenOptions } from '../../src/commands/helm/hidden-options.ts';
import { refuseLosses } from '../../src/commands/helm/leave-checks.ts';
import { migrateLatest, type SignedRecord } from '../../src/commands/helm/migration.ts';
import type { ReleaseJob } from '../../src/commands/helm/release.ts';
import type { CliError } from '../../src/errors.ts';
import { objectsIn } from '../../src/kubernetes/objects.ts';
import { parseStored } from '../../src/manifests/manifest-file.ts';
import { Revisions, type NewRevision } from '../../src/revisions/store.ts';
import { StoredValues } from '../../src/revisions/stored-values.ts';
import { revisionOfPart } from '../../src/rollout/recorded.ts';
import { restoreRevision, type RestoreOptions } from '../../src/rollout/rollback.ts';
import { unprotectedIn } from '../../src/rollout/weakening.ts';
import { deployment, GenerateFixture, IMAGE } from '../support/generate-fixture.ts';

const KEY = 'default/db/key';
const SECRET = '---\napiVersion: v1\nkind: Secret\nmetadata: { name: db }\ndata: { key: "" }\n';

let generated: GenerateResult;
/** With a Secret and a volume that the host reads and fills. */
let exposed: GenerateResult;
beforeAll(async () => {
  const fixture = await GenerateFixture.open();
  generated = await fixture.forRollout(deployment('web') + deployment('db'));
  const volumes = [{ name: 'extra', configMap: { name: 'absent' } }];
  const volumeMounts = [{ name: 'extra', mountPath: '/extra' }];
  exposed = await fixture.forRollout(
    deployment('web', { volumes, containers: [{ name: 'app', image: IMAGE, volumeMounts }] }) +
      SECRET.replace('""', btoa('new')),
  );
  await fixture.desk.close();
}, 60_000);

/** The application `shop`, with more fields in the entries of its workloads. */
function shop(web: object = {}, db: object = {}, mesh?: object) {
  const json = JSON.parse(fromUtf8(generated.merged.bytes)) as {
    workloads: Record<string, object>;
  };
  const workloads = {
    web: { ...json.workloads['web'], ...web },
    db: { ...json.workloads['db'], ...db },
  };
  const manifest = parseStored(utf8(JSON.stringify({ ...json, workloads, ...(mesh && { mesh }) })));
  const revisions = new Revisions('shop', { deployment: { manifest } } as Reader);
  const first = revisionOfPart(revisions, partOf(manifest, 'shop'), generated.documents);
  const session = { active: { manifest }, steps: { live: () => Promise.resolve([]) } };
  const job = { session, helm: {}, options: {} } as unknown as ReleaseJob;
  return { revisions, stored: new StoredValues(revisions, []), first, job };
}

/** The IDs for `--allow-weaker` that a stop asks for, or else its code. */
function stopOf(result: Promise<unknown>): Promise<string> {
  return result.then(
    () => '',
    ({ fields, code }: CliError) =>
      String(fields['option'] ?? code).replaceAll('--allow-weaker ', ''),
  );
}

describe('a rollback without objects', () => {
  const secrets = new Map([[KEY, undefined]]);

  it.each([
    ['lacked both', '', ''],
    ['had a plain Secret', SECRET, 'hold-secrets'],
    ['had a plain workload', deployment('db'), 'confidential'],
    ['does not say', undefined, 'confidential hold-secrets'],
  ])('to a revision that %s', async (_, text, expected) => {
    const { first, ...recorded } = shop();
    recorded.revisions.begin({ ...first, secrets });
    const workloads = new Map([...first.part.workloads].filter(([name]) => name === 'web'));
    const objects = text === undefined ? undefined : objectsIn([{ name: 'a', text }], 'default');
    const unprotected = objects && unprotectedIn(objects, new Map());
    const earlier = { ...first, part: { ...first.part, workloads }, unprotected };
    expect(await stopOf(restoreRevision(recorded, earlier, {}))).toBe(expected);
  });

  it.each([
    [['default/new'], ''],
    [['default/old'], 'certificates'],
    [undefined, 'certificates'],
  ])('to a revision with the public certificates %j (I15)', async (earlier, expected) => {
    const presenting = (certificates: string[] | undefined) =>
      shop(
        { importedSecrets: certificates?.flatMap(certificateSecrets) },
        {},
        { workloads: { web: { namespace: 'default', address: 1, certificates } } },
      );
    const { first, ...recorded } = presenting(['default/new']);
    recorded.revisions.begin(first);
    const target = { ...first, part: presenting(earlier).first.part, unprotected: [] };
    expect(await stopOf(restoreRevision(recorded, target, {}))).toBe(expected);
  });

  it('releases a value that another application uses only with --expose-secret', async () => {
    const { first, ...recorded } = shop({}, { application: 'blog', importedSecrets: [KEY] });
    recorded.revisions.begin({ ...first, secrets });
    const restore = (options: RestoreOptions): Promise<string> =>
      stopOf(
        restoreRevision(
          recorded,
          { ...first, unprotected: [KEY] },
          { holdSecrets: false, ...options },
        ),
      );
    expect(await restore({})).toBe('CLI_HELD_VALUE_EXPOSED');
    expect(await restore({ exposeSecret: [KEY] })).toBe('');
  });
});

it.each<readonly [string, NewRevision['options'], string]>([
  ['current', [], ''],
  ['replayed', [], 'hold-secrets strict'],
  ['replayed', ['--hold-secrets', '--strict'], ''],
  ['superseded', [], 'hold-secrets strict'],
  ['missing', ['--hold-secrets'], 'strict'],
])('follows a %s record of 0.3.0 with %j (I13)', async (state, options, expected) => {
  const { first, job, ...recorded } = shop();
  const [web = '', db = ''] = first.pods.keys();
  const record: SignedRecord = {
    release: 'shop',
    namespace: 'default',
    application: 'shop',
    generation: 1,
    revision: 1,
    previous: 1,
    pods: { web, db: state === 'current' ? db : 'retired' },
    options: [],
    hasValues: false,
  };
  const stored = state === 'missing' ? undefined : record;
  const pods = new Map(first.pods);
  if (state === 'superseded') pods.set('retired', []);
  recorded.revisions.begin(await migrateLatest(job, recorded, { ...first, pods }, stored));
  expect(await stopOf(restoreRevision(recorded, { ...first, options }, {}))).toBe(expected);
});

it.each([
  ['gives the host more', false, {}, 'hold-secrets strict'],
  ['does so on purpose', false, { holdSecrets: false, strict: false }, ''],
  ['gives the host what it has', true, {}, ''],
])('checks a first upgrade from 0.3.0 that %s (I13)', async (_, isSame, options, expected) => {
  const { first, revisions, stored } = shop();
  const helm = { release: 'shop', namespace: 'default', revision: 1, shownValues: {} };
  revisions.begin({ ...first, helm, ...(isSame && { part: exposed.part }) });
  const revision = revisions.add({ ...first, part: exposed.part });
  const documents = new Map([...generated.documents, ...exposed.documents]);
  const objects = objectsIn(exposed.files, 'default');
  const steps = { live: () => Promise.resolve(isSame ? objects : []) };
  const job = { session: { steps }, helm, options } as unknown as ReleaseJob;
  const next = { revisions, stored, revision, documents, allowed: {} };
  expect(await stopOf(refuseHiddenOptions(job, { next, generated: exposed, objects }))).toBe(
    expected,
  );
});

it.each([
  [[], ''],
  [['api-key'], 'imported-secrets'],
  [[KEY], 'CLI_SECRETS_MISSING'],
])('checks a release that leaves with the secrets %j', async (importedSecrets, expected) => {
  const { job, first } = shop(importedSecrets.length === 0 ? {} : { importedSecrets });
  expect(
    await stopOf(refuseLosses(job, { ...first, application: 'shop', secrets: new Map() }, [])),
  ).toBe(expected);
});

it('checks a release that leaves after it was uninstalled (I16)', async () => {
  const { job, first } = shop({ importedSecrets: ['api-key'] });
  const removed = { ...first, application: 'removed' };
  expect(await stopOf(refuseLosses(job, removed, []))).toBe('imported-secrets');
});

it('stops a release from leaving without the values of a failed upgrade (I16)', async () => {
  const { job, first } = shop();
  const current = { ...first, application: 'shop' };
  expect(await stopOf(refuseLosses(job, current, [KEY]))).toBe('earlier-values');
});
