/** Defines `witan helm`. */
import { UPDATE_CODES, VERIFY_CODES } from '../../exit-codes.ts';
import {
  command,
  group,
  repeatable,
  type Definition,
  type Flags,
  type RunContext,
} from '../define.ts';
import { CONFIG_DIR, INSTALLATION, RESTORING, SHOW_LOGS, WEAKENING } from '../flags.ts';
import { configuredOptions, WORKLOAD_SETTINGS } from '../workload-flags.ts';
import type { HelmOptions, Invocation } from './release.ts';

const RELEASE: Flags = {
  ...INSTALLATION,
  '-n, --namespace <name>': 'namespace of the release (default: as for Helm)',
  '--kube-context <name>': 'kubeconfig context (default: that of the context)',
  '--kubeconfig <file>': 'kubeconfig file for Helm and kubectl',
  '--timeout <duration>': { help: 'timeout of each step, such as 90s or 10m', default: '5m' },
};

const ROLLOUT: Flags = {
  '--dry-run': 'show what would change in the manifest, and change nothing',
  '--no-wait': 'do not wait until the pods are ready',
  '--recreate': 'delete and recreate Pods and Jobs that cannot be updated in place',
  ...SHOW_LOGS,
};

const CHART: Flags = {
  ...RELEASE,
  ...ROLLOUT,
  '--owner <file>': repeatable('public key of an owner'),
  // For Helm, -l means --labels.
  '--selector <labels>': 'also make the pods with these labels confidential',
  ...WORKLOAD_SETTINGS,
  ...WEAKENING,
  '--upgrade-done': 'stop accepting the previous guest image or minimum TCB for unchanged pods',
  '--trust-lookup': 'sign what the chart reads from the cluster, which the host chooses',
};

const HELM_NOTES = `
  All other flags go to Helm, such as --set, --values, --version and --wait.`;

export const HELM_COMMANDS: readonly Definition[] = [
  group('helm', 'install, upgrade, roll back, test and uninstall Helm charts as applications'),
  command('helm install', {
    description: 'install a chart with confidential pods',
    flags: CHART,
    notes: HELM_NOTES,
    passThrough: '<release> <chart>',
    example: 'witan helm install shop ./shop --mesh',
    exitCodes: UPDATE_CODES,
    run: async (context) =>
      (await import('./upgrade.ts')).helmUpgrade(context, await invocationOf(context)),
  }),
  command('helm upgrade', {
    description: 'upgrade a release, and retire its old pods',
    flags: CHART,
    notes: HELM_NOTES,
    passThrough: '<release> <chart>',
    example: 'witan helm upgrade --install shop ./shop',
    exitCodes: UPDATE_CODES,
    run: async (context) =>
      (await import('./upgrade.ts')).helmUpgrade(context, await invocationOf(context)),
  }),
  command('helm rollback', {
    description: 'return a release and its application to an earlier revision',
    flags: {
      ...RELEASE,
      ...ROLLOUT,
      '--allow-downgrade': 'allow a retired or weaker guest, or looser platform requirements',
      '--share-secret <name>': repeatable('secret that another application also uses'),
      '--upgrade-done': 'stop accepting the previous guest image or minimum TCB for unchanged pods',
      ...RESTORING,
      ...CONFIG_DIR,
    },
    notes: HELM_NOTES,
    passThrough: '<release> [revision]',
    example: 'witan helm rollback shop',
    exitCodes: UPDATE_CODES,
    run: async (context) =>
      (await import('./rollback.ts')).helmRollback(context, await invocationOf(context)),
  }),
  command('helm uninstall', {
    description: 'uninstall a release, and remove its application from the manifest',
    flags: {
      ...RELEASE,
      '--application <name>': 'application to remove (default: that of the release)',
      '--delete-data': 'also delete its held values, encrypted volumes and transit keys',
      '--dry-run': 'show what would change in the manifest, and change nothing',
      ...CONFIG_DIR,
    },
    notes: HELM_NOTES,
    passThrough: '<release...>',
    example: 'witan helm uninstall shop',
    exitCodes: UPDATE_CODES,
    run: async (context) => {
      for (const one of (await import('./releases.ts')).byRelease(await invocationOf(context)))
        await (await import('./uninstall.ts')).helmUninstall(context, one);
    },
  }),
  command('helm leave', {
    description: 'hand a release back to plain Helm, which gives its held values to the host',
    flags: {
      ...RELEASE,
      ...ROLLOUT,
      '--expose-secret <name>': repeatable('held value that another application uses too'),
      '--allow-weaker <id>': repeatable('kind of data or key that the release may lose'),
      ...CONFIG_DIR,
    },
    notes: HELM_NOTES,
    passThrough: '<release>',
    example: 'witan helm leave shop',
    exitCodes: UPDATE_CODES,
    run: async (context) =>
      (await import('./leave.ts')).helmLeave(context, await invocationOf(context)),
  }),
  command('helm test', {
    description: 'run the tests of a release',
    flags: { ...RELEASE, ...CONFIG_DIR },
    notes: HELM_NOTES,
    passThrough: '<release>',
    example: 'witan helm test shop',
    exitCodes: VERIFY_CODES,
    run: async (context) =>
      (await import('./uninstall.ts')).helmTest(context, await invocationOf(context)),
  }),
];

async function invocationOf(context: RunContext): Promise<Invocation> {
  const { parsed } = context;
  const options = { ...parsed.opts<HelmOptions>(), ...(await configuredOptions(context)) };
  return { verb: parsed.name(), argv: parsed.args, options };
}
