/** What `witan backup schedule` asks of kubectl. The job itself runs in test/kubernetes. */
import { afterEach, expect, it, vi } from 'vitest';
import { utf8 } from '@witan/core';
import { scheduleBackups } from '../../src/commands/backup/schedule.ts';
import { refreshSchedule } from '../../src/installation/backup-schedule.ts';
import { Steps } from '../../src/kubernetes/steps.ts';
import * as connect from '../../src/trust/connect.ts';
import * as trust from '../../src/trust/trust.ts';
import { surroundings } from '../support/surroundings.ts';

const VALUES = '{"coordinators":[{"tee":"snp"}]}';
const spec = { containers: [{ image: 'registry.test/witan/coordinator@sha256:00' }] };
const statefulset = { metadata: {}, spec: { template: { spec } } };

afterEach(() => vi.restoreAllMocks());

function cluster(objects: Readonly<Record<string, object>>, role = 'recovery', failing = '') {
  vi.spyOn(connect, 'endpointsOf').mockResolvedValue(['witan-0.witan-peers.shop.svc:7070']);
  const manifest = { bytes: utf8(VALUES), owners: [{ roles: [role] }] };
  vi.spyOn(trust, 'withVerified').mockResolvedValue(manifest);
  const applied: object[] = [];
  vi.spyOn(Steps.prototype, 'query').mockImplementation(([verb, what = ''], sent = []) => {
    applied.push(...sent);
    const stdout = JSON.stringify({ items: [objects[what.split('/')[0] ?? ''] ?? []].flat() });
    return Promise.resolve({ ok: verb !== failing, stdout, errors: [], warnings: [] });
  });
  const { context } = surroundings({});
  const result = vi.fn<() => void>();
  return { applied, result, context: { ...context, printer: { ...context.printer, result } } };
}

it('trusts the Coordinators of the manifest, and takes over a claim only if asked', async () => {
  const claim = { spec: { storageClassName: 'slow', resources: { requests: { storage: '9Gi' } } } };
  const { applied, context } = cluster({ statefulset, persistentvolumeclaim: claim });
  await expect(scheduleBackups(context, {})).rejects.toMatchObject({ code: 'CLI_USAGE' });
  await scheduleBackups(context, { reuseClaim: true });
  expect(applied).toMatchObject([
    claim,
    { data: { 'values.json': VALUES } },
    { kind: 'CronJob', metadata: { name: 'witan-backups', namespace: 'shop' } },
  ]);
  expect(JSON.stringify(applied)).toContain('"registry.test/witan/cli');
});

it.for([
  ['without recovery owners', 'update', '', 'CLI_USAGE'],
  ['if the first job does', 'recovery', 'wait', 'CLI_KUBECTL_FAILED'],
] as const)('fails %s', async ([, role, failing, code]) => {
  const { context, result } = cluster({ statefulset }, role, failing);
  await expect(scheduleBackups(context, {})).rejects.toMatchObject({ code });
  expect(result).not.toHaveBeenCalled();
});

it.for([0, 1])('refreshes %d existing schedules', async (count) => {
  const { applied, context } = cluster(count === 0 ? {} : { configmap: {} });
  await refreshSchedule(new Steps(context, 0), { name: 'witan', namespace: 'shop' }, []);
  expect(applied).toHaveLength(count);
});
