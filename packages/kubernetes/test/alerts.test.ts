/**
 * The alerts, evaluated by Prometheus' own promtool: a cluster that is well raises none, and each
 * fault raises what the manual says. Skipped, visibly, where promtool is not installed.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { skipUnless } from '@witan/testkit/needs';

const MONITORING = join(import.meta.dirname, '../../../deploy/monitoring');
const isInstalled = spawnSync('promtool', ['--version']).error === undefined;
const YEAR = 365 * 86_400;

/** What each metric says, a value a minute; those of the cluster are given by all three pods. */
type Metrics = Readonly<Record<string, string | readonly [string, string, string]>>;

const WELL: Metrics = {
  witan_ready: '1x180',
  witan_members: '3x180',
  witan_members_reachable: ['3x180', '_x180', '_x180'],
  witan_epoch: '1x180',
  witan_clones_refused_total: '0x180',
  witan_zombies_refused_total: '0x180',
  witan_mesh_ca_expiry_timestamp_seconds: `${2 * YEAR}x180`,
  witan_root_ca_expiry_timestamp_seconds: `${10 * YEAR}x180`,
  witan_event_loop_delay_seconds: '0.02x180',
  witan_volume_bytes: `${2 ** 31}x180`,
  witan_volume_free_bytes: `${2 ** 30}x180`,
  witan_journal_waiting: '0x180',
  witan_memory_limit_bytes: '3x180',
  witan_memory_needed_bytes: '3x180',
  witan_backup_needed: ['1x180', '0x180', '1x180'],
  witan_backup_timestamp_seconds: '-9000x180',
  witan_endorsements_fetch_timestamp_seconds: '0x180',
  witan_endorsements_expiry_timestamp_seconds: `${YEAR}x180`,
};

const OLD_JOB: Metrics = { kube_cronjob_created: ['-20000x180', '_x180', '_x180'] };

const FAULTS: readonly (readonly [string, Metrics, string, readonly string[]])[] = [
  ['a cluster that is well', {}, '3h', []],
  ['no replica that is ready', { witan_ready: '0x180' }, '5m', ['WitanUnavailable']],
  ['a replica that is not ready', { witan_ready: ['1x180', '0x180', '1x180'] }, '9m', []],
  [
    'a replica that has not been ready for long',
    { witan_ready: ['1x180', '0x180', '1x180'] },
    '11m',
    ['WitanReplicaNotReady'],
  ],
  ['replicas that are gone', { witan_ready: '1x10' }, '30m', ['WitanUnseen']],
  [
    'two of three voters that are heard',
    { witan_members_reachable: ['2x180', '_x180', '_x180'] },
    '6m',
    ['WitanQuorumAtRisk'],
  ],
  ['a recovery', { witan_epoch: '1x60 2x120' }, '90m', ['WitanRecovered']],
  ['a recovery of long ago', { witan_epoch: '1x30 2x150' }, '2h', []],
  ['a clone', { witan_clones_refused_total: '0x60 1x120' }, '90m', ['WitanCloneRefused']],
  ['a zombie', { witan_zombies_refused_total: '0x60 1x120' }, '90m', ['WitanZombieRefused']],
  [
    'a mesh CA that ends soon',
    { witan_mesh_ca_expiry_timestamp_seconds: `${YEAR / 5}x180` },
    '2h',
    ['WitanMeshAuthorityExpires'],
  ],
  [
    'a root CA that ends soon',
    { witan_root_ca_expiry_timestamp_seconds: `${YEAR / 2}x180` },
    '2h',
    ['WitanRootAuthorityExpires'],
  ],
  [
    'a replica that stands still',
    { witan_event_loop_delay_seconds: ['0.02x180', '0.6x180', '0.02x180'] },
    '11m',
    ['WitanBlocked'],
  ],
  [
    'a volume that fills up',
    { witan_volume_free_bytes: ['500000000x180', `${2 ** 30}x180`, `${2 ** 30}x180`] },
    '11m',
    ['WitanVolumeFillsUp'],
  ],
  [
    'a resource at 79% of its limit',
    {
      witan_limit_used: ['1x180', '79x180', '1x180'],
      witan_limit_max: ['100x180', '100x180', '100x180'],
    },
    '16m',
    [],
  ],
  [
    'a resource at 80% of its limit',
    {
      witan_limit_used: ['1x180', '80x180', '1x180'],
      witan_limit_max: ['100x180', '100x180', '100x180'],
    },
    '16m',
    ['WitanLimitNear'],
  ],
  [
    'a resource at 95% of its limit',
    {
      witan_limit_used: ['1x180', '95x180', '1x180'],
      witan_limit_max: ['100x180', '100x180', '100x180'],
    },
    '16m',
    ['WitanLimitNear', 'WitanLimitReached'],
  ],
  [
    'a journal that waits for room',
    { witan_journal_waiting: ['0x180', '1x180', '0x180'] },
    '2m',
    ['WitanJournalWaits'],
  ],
  [
    'a sealing provider that does not answer',
    { witan_sealing_success_timestamp_seconds: ['-20000x180', '0+60x180', '0+60x180'] },
    '15m',
    ['WitanSealingProviderFails'],
  ],
  [
    'a token that nobody renews',
    { witan_sealing_token_expiry_timestamp_seconds: ['86400x180', '_x180', '_x180'] },
    '61m',
    ['WitanSealingTokenEnds'],
  ],
  [
    'a vendor that has been away for 15 days',
    { witan_endorsements_fetch_timestamp_seconds: ['-1296000x180', '0x180', '0x180'] },
    '61m',
    ['WitanEndorsementsStale'],
  ],
  [
    'collateral with a day left',
    { witan_endorsements_expiry_timestamp_seconds: ['86400x180', '_x180', '_x180'] },
    '61m',
    ['WitanEndorsementsExpire'],
  ],
  [
    'a state that outgrows the memory',
    { witan_memory_needed_bytes: ['4x180', '3x180', '3x180'] },
    '16m',
    ['WitanMemoryShort'],
  ],
  ['secrets without a backup', { witan_backup_needed: '1x180' }, '121m', ['WitanBackupMissing']],
  [
    'secrets that change right after each hourly backup',
    { witan_backup_needed: '1x180', witan_backup_timestamp_seconds: '0x59 3600x59 7200x60' },
    '3h',
    [],
  ],
  [
    'a job that never ran, while a stranger reports backups',
    OLD_JOB,
    '6m',
    ['WitanBackupJobFails'],
  ],
  [
    'a job that succeeds',
    { ...OLD_JOB, kube_cronjob_status_last_successful_time: ['0x180', '_x180', '_x180'] },
    '2h',
    [],
  ],
  ['a journal that waited for a moment', { witan_journal_waiting: '0x60 1x0 0x100' }, '61m', []],
];

interface Rules {
  readonly groups: readonly { readonly rules: readonly { readonly alert: string }[] }[];
}

const { spec } = parse(readFileSync(join(MONITORING, 'alerts.yaml'), 'utf8')) as { spec: Rules };
const alerts = spec.groups.flatMap(({ rules }) => rules.map(({ alert }) => alert));

const cronJobOf = (name: string): string =>
  name.startsWith('kube_') ? ',cronjob="witan-backups"' : '';

function seriesOf(metrics: Metrics): readonly object[] {
  return Object.entries(metrics).flatMap(([name, values]) =>
    [0, 1, 2].map((pod) => ({
      series: `${name}{namespace="shop",job="witan",pod="witan-${pod}"${cronJobOf(name)}}`,
      values: typeof values === 'string' ? values : values[pod],
    })),
  );
}

const needsPromtool = skipUnless(isInstalled, 'promtool is not installed');

describe('alerts in Prometheus', needsPromtool, () => {
  let directory = '';

  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'witan-alerts-'));
    writeFileSync(join(directory, 'rules.json'), JSON.stringify(spec));
  });

  afterAll(() => {
    rmSync(directory, { recursive: true });
  });

  /** @returns what promtool found wrong; empty where exactly those alerts fire */
  function faultsOf(metrics: Metrics, time: string, firing: readonly string[]): string {
    const test = {
      rule_files: ['rules.json'],
      evaluation_interval: '1m',
      tests: [
        {
          interval: '1m',
          input_series: seriesOf({ ...WELL, ...metrics }),
          promql_expr_test: [
            {
              expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
              eval_time: time,
              exp_samples: firing.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
            },
          ],
        },
      ],
    };
    const file = join(directory, 'test.json');
    writeFileSync(file, JSON.stringify(test));
    const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file]);
    return status === 0 ? '' : `${stdout.toString()}${stderr.toString()}`;
  }

  it.each(FAULTS)('%s', (_, metrics, time, firing) => {
    expect(faultsOf(metrics, time, firing)).toBe('');
  });

  it('are all tried, and one that does not fire is noticed', () => {
    expect(new Set(FAULTS.flatMap(([, , , firing]) => firing))).toEqual(new Set(alerts));
    expect(faultsOf({}, '3h', ['WitanRecovered'])).toContain('WitanRecovered');
  });

  it('and panels ask what Prometheus understands', () => {
    const text = readFileSync(join(MONITORING, 'dashboard.json'), 'utf8');
    const { panels } = JSON.parse(text) as {
      panels: readonly { readonly targets: readonly { readonly expr: string }[] }[];
    };
    const queries = panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));
    expect(queries.length).toBeGreaterThan(10);
    const rules = queries.map((query, at) => ({
      record: `panel_${at}`,
      expr: query.replaceAll('$__rate_interval', '5m'),
    }));
    const file = join(directory, 'panels.json');
    writeFileSync(file, JSON.stringify({ groups: [{ name: 'panels', rules }] }));
    execFileSync('promtool', ['check', 'rules', file], { stdio: 'pipe' });
  });
});
